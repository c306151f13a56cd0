#!/usr/bin/env ruby
# Logs on one node, with a thread for each request. With the argument "wrong", two sends can get the same offset.
require "json"
$stdout.sync = true
logs, committed, lock = Hash.new { |all, key| all[key] = [] }, {}, Mutex.new

$stdin.each_line do |line|
  Thread.new(JSON.parse(line)) do |msg|
    body, reply = msg["body"], {}
    lock.synchronize do
      case body["type"]
      when "send"
        reply[:offset] = logs[body["key"]].size
        lock.sleep(0.05) if ARGV[0] == "wrong"
        logs[body["key"]][reply[:offset]] = [reply[:offset], body["msg"]]
      when "poll" then reply[:msgs] = body["offsets"].to_h { |key, from| [key, logs[key].drop(from)] }
      when "commit_offsets" then committed.merge!(body["offsets"]) { |_, old, new| [old, new].max }
      when "list_committed_offsets" then reply[:offsets] = committed.slice(*body["keys"])
      end
      puts JSON.generate(src: msg["dest"], dest: msg["src"], body: reply.merge(type: "#{body["type"]}_ok", in_reply_to: body["msg_id"]))
    end
  end
end
