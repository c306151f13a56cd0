#!/bin/bash
# Ids from the process id and a counter. With the argument "wrong", from the second of the clock.
pattern='"src":("[^"]*"),"dest":("[^"]*").*"type":"([a-z]*)".*"msg_id":([0-9]*)'
while read -r line && [[ $line =~ $pattern ]]; do
  id=$$-$((++count))
  if [ "$1" = wrong ]; then id=$(date +%s); fi
  printf '{"dest":%s,"src":%s,"body":{"type":"%s_ok","in_reply_to":%s,"id":"%s"}}\n' "${BASH_REMATCH[@]:1}" "$id"
done
