#!/usr/bin/python3
"""Broadcast by gossip from a second thread. With the argument "wrong", a message is passed on only once."""
import json, sys, threading, time

lock, seen, peers = threading.Lock(), set(), []

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

def gossip(told=frozenset()):
    while True:
        time.sleep(0.5)
        with lock:
            for peer in peers if seen - told else []:
                send(peer, type="gossip", messages=sorted(seen - told))
            if "wrong" in sys.argv:
                told |= seen

threading.Thread(target=gossip, daemon=True).start()
for line in sys.stdin:
    msg = json.loads(line)
    body, reply = msg["body"], {}
    with lock:
        if body["type"] == "init":
            me = body["node_id"]
            peers = [node for node in body["node_ids"] if node != me]
        elif body["type"] == "broadcast":
            seen.add(body["message"])
        elif body["type"] == "read":
            reply = {"messages": sorted(seen)}
        elif body["type"] == "gossip":
            seen.update(body["messages"])
            continue
        send(msg["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **reply)
