// Broadcast by gossip from a goroutine. With the argument "wrong", a message is passed on only once.
package main

import (
	"encoding/json"
	"os"
	"sync"
	"time"
)

type object = map[string]any

func main() {
	var lock sync.Mutex
	var me string
	var nodes []string
	seen, all, told := map[int]bool{}, []int{}, 0
	send := func(dest string, body object) {
		json.NewEncoder(os.Stdout).Encode(object{"src": me, "dest": dest, "body": body})
	}
	go func() {
		for range time.Tick(500 * time.Millisecond) {
			lock.Lock()
			for _, node := range nodes {
				if node != me && told < len(all) {
					send(node, object{"type": "gossip", "messages": all[told:]})
				}
			}
			if os.Args[len(os.Args)-1] == "wrong" {
				told = len(all)
			}
			lock.Unlock()
		}
	}()
	for input := json.NewDecoder(os.Stdin); ; {
		var msg struct {
			Src, Dest string
			Body      struct {
				Type     string
				ID       int      `json:"msg_id"`
				Nodes    []string `json:"node_ids"`
				Message  int
				Messages []int
			}
		}
		if input.Decode(&msg) != nil {
			return
		}
		lock.Lock()
		reply := object{"type": msg.Body.Type + "_ok", "in_reply_to": msg.Body.ID}
		switch msg.Body.Type {
		case "init":
			me, nodes = msg.Dest, msg.Body.Nodes
		case "broadcast":
			msg.Body.Messages = []int{msg.Body.Message}
		case "read":
			reply["messages"] = all
		}
		for _, message := range msg.Body.Messages {
			if !seen[message] {
				seen[message], all = true, append(all, message)
			}
		}
		if msg.Body.Type != "gossip" {
			send(msg.Src, reply)
		}
		lock.Unlock()
	}
}
