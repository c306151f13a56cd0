#!/bin/sh
# What every installation must do: main_job.sh PROGRAM EXAMPLES [ROOT]
# An echo under --check, campaigns with faults, a report with charts, and a cluster of three with TLS and HTTP that survives a kill.
# With ROOT, the two paths are in that root, and the program sees nothing else.
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need curl openssl
program=$1
examples=$2
root=${3:-}

folder=$(mktemp -d "$root/tmp/job.XXXXXX")
chmod 777 "$folder"
cd "$folder"
trap 'cat "$work"/*.pid 2>/dev/null | xargs -r kill -9 || true; wait; rm -rf "$work" "$folder"' EXIT

become_vortex() {
  exec ${root:+"$here/in_root.sh" "$root" "${folder#"$root"}"} "$program" "$@"
}

vortex() {
  (become_vortex "$@")
}

expect 0 '"echo":"installed"' vortex --check "$examples/echo.lua" <<'END'
{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
{"src":"c1","dest":"n1","body":{"type":"echo","msg_id":2,"echo":"installed"}}
END

expect 0 '^VALID' vortex test --nemesis kill,partition --seeds 4 "$examples/lin_kv.lua"
expect 0 '^VALID' vortex test --seed 1 --report run.html "$examples/bank.lua" # its workload is another installed file
grep -q 'dygraphs, which draws the charts' run.html || fail "the report has no charts"

certificate() {
  name=$1
  shift
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj "/CN=$name" \
    -keyout "$name.key" -out "$name.crt" "$@" 2>/dev/null
  chmod a+r "$name.key"
}
certificate ca
for name in n1 n2 n3 admin; do
  certificate $name -CA ca.crt -CAkey ca.key
done

# A loopback address of this process's own, so that tests side by side can use the same ports.
host=127.$((1 + $$ / 65536)).$(($$ / 256 % 256)).$(($$ % 256))

start() {
  become_vortex serve --id "n$1" --cluster "n1=$host:7101,n2=$host:7102,n3=$host:7103" --data "n$1" --client "$host:720$1" \
    --http "$host:730$1" --tls-cert "n$1.crt" --tls-key "n$1.key" --tls-ca ca.crt "$examples/lin_kv.lua" &
  echo $! >"$work/$1.pid"
}

kill_member() {
  kill -9 "$(cat "$work/$1.pid")"
  wait "$(cat "$work/$1.pid")" || true
  rm "$work/$1.pid"
}

call() {
  retry vortex call --timeout 1 --tls-cert admin.crt --tls-key admin.key --tls-ca ca.crt "$host:720$1" "$2"
}

for member in 1 2 3; do
  start $member
done
for member in 1 2 3; do
  expect 0 write_ok call $member '{"type":"write","key":0,"value":40}'
done
# Each is killed in turn, so the leader is, too. From the second turn on, the majority needs a member that came back.
for member in 1 2 3; do
  kill_member $member
  other=$((member % 3 + 1))
  expect 0 "\"value\":4$((member - 1))" call $other "{\"type\":\"read\",\"key\":$((member - 1))}"
  expect 0 write_ok call $other "{\"type\":\"write\",\"key\":$member,\"value\":4$member}"
  start $member
done
expect 0 '"value":43' retry curl -fsS --noproxy '*' --max-time 10 --json '{"type":"read","key":3}' "http://$host:7303/rpc"
echo "$program does its main job"
