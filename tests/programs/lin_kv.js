#!/usr/bin/env node
// A proxy of the service lin-kv. With the argument "wrong", it answers reads from a cache for a second.
const waiting = new Map(), cache = new Map();
let next = 0;

require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  const send = (to, what) => console.log(JSON.stringify({ src: dest, dest: to, body: what }));
  const reply = (what) => send(src, { ...what, in_reply_to: body.msg_id });
  if (body.type === "init") return reply({ type: "init_ok" });
  if (src === "lin-kv") return waiting.get(body.in_reply_to)(body);
  if (body.type === "read" && cache.has(body.key)) return reply(cache.get(body.key));
  waiting.set(next, (answer) => {
    if (answer.type === "read_ok" && process.argv[2] === "wrong") {
      cache.set(body.key, answer);
      setTimeout(() => cache.delete(body.key), 1000);
    }
    reply(answer);
  });
  send("lin-kv", { ...body, msg_id: next++ });
});
