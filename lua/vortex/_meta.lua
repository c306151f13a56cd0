---@meta vortex.core
-- Annotations for editors of the functions written in C (src/script). `require "vortex"` passes them on to scripts unchanged.
error "annotations only: this file is not meant to be loaded"

--- A message body: an object with a type.
---@class vortex.Body
---@field type? string what kind of message it is; a reply's defaults to the request's type and "_ok"
---@field msg_id? integer of a request; the node chooses it unless it is given to `send`
---@field in_reply_to? integer of a reply; the node sets it
---@field [string] any

--- A message that a handler receives.
---@class vortex.Message
---@field src string who sent it
---@field dest string this node
---@field type string
---@field body vortex.Body the same table each time it is asked for
local Message = {}

--- Replies to the message, at any time; returning a table from the handler does the same. Raises if the message was answered or forwarded
--- already, or if the body cannot be encoded.
---@param body vortex.Body
function Message:reply(body) end

--- Forwards a client's request to another member, which replies to the client directly.
---@param dest string
function Message:forward(dest) end

---@class vortex.Timer
local Timer = {}

--- Prevents further calls; a running function continues to its end.
function Timer:cancel() end

--- A Raft group of this node with its replicated state machine. Created by `vortex.raft`.
---@class vortex.Raft
local Raft = {}

--- Applies a command once on every member of the group. Returns the result of `apply` (an empty table for nil) or raises its error. Raises
--- 11 if no member will ever apply the command; 0 (timeout) if it may have been applied, or may still be. Works on any node. Yields.
---@param command any what JSON can say
---@param opts? vortex.Raft.Timeout default: 0.9 s
---@return any result
function Raft:propose(command, opts) end

--- The same, but returns nil and the error.
---@param command any
---@param opts? vortex.Raft.Timeout
---@return any result
---@return vortex.Error? err
function Raft:try_propose(command, opts) end

--- Calls `fn(state)` with this node's state and returns its results. The read is linearizable: the state includes every command whose
--- result was known anywhere when `read` was called. `fn` must not wait or change the state. Raises 11 if the read is not possible in time.
--- Works on any member. Yields.
---@param fn fun(state: any): ...
---@param opts? vortex.Raft.Timeout default: 0.9 s
---@return any ...
function Raft:read(fn, opts) end

--- The same, but returns nil and the error if the read is not possible in time. Errors of `fn` are raised.
---@param fn fun(state: any): ...
---@param opts? vortex.Raft.Timeout
---@return any ...
function Raft:try_read(fn, opts) end

--- Replaces the members of the group by these nodes. Raises 0 (timeout) if the change may still happen. Yields.
---@param members vortex.Raft.Members
---@param opts? vortex.Raft.Timeout default: 5 s
---@return true
function Raft:change(members, opts) end

--- The same, but returns nil and the error.
---@param members vortex.Raft.Members
---@param opts? vortex.Raft.Timeout
---@return true?
---@return vortex.Error? err
function Raft:try_change(members, opts) end

--- Transfers leadership to another voter. Yields.
---@param id? string default: the one whose log is longest
---@param opts? vortex.Raft.Timeout default: 5 s
---@return true
function Raft:transfer(id, opts) end

--- The same, but returns nil and the error.
---@param id? string
---@param opts? vortex.Raft.Timeout
---@return true?
---@return vortex.Error? err
function Raft:try_transfer(id, opts) end

--- Calls `fn(status)` in a task after each change of the leader or the members.
---@param fn fun(status: vortex.Raft.Status)
function Raft:on_change(fn) end

--- This node's view of the group.
---@return vortex.Raft.Status
function Raft:status() end

--- Id of the leader, as far as this node knows.
---@return string?
function Raft:leader() end

--- Whether this node considers itself the leader; another one may have been elected already.
---@return boolean
function Raft:is_leader() end

---@class vortex.Raft.Timeout
---@field timeout? number seconds

---@class vortex.Raft.Members
---@field voters string[]
---@field learners? string[] they get the log, and do not vote

---@class vortex.Raft.Status
---@field name string
---@field id string this node
---@field role string "leader", "follower", "candidate" …
---@field term integer
---@field leader any its id
---@field vote any whom this node has voted for in this term
---@field commit integer the last entry that is known to be committed
---@field applied integer the last one that has been applied here
---@field last integer the last one in the log here
---@field durable integer the last one that is durable here
---@field first integer the first one that is still in the log here
---@field snapshot { index: integer, term: integer, bytes: integer, taking: boolean } the last durable one; whether another is on its way
---@field voters string[]
---@field learners string[]
---@field old_voters? string[] while the members are being changed
---@field changing boolean
---@field transferring_to any
---@field peers table<string, table> of a leader: how far each member is
---@field sessions table[] whose proposals are known, and how many of their results
---@field proposals { waiting: integer, in_flight: integer } of this node
---@field log_bytes integer
---@field log_full boolean
---@field lost boolean the log was damaged here, and has not come back in full from the others
---@field digest any equal on all members that have applied as much
---@field compared integer the last entry at which the replicas of a real cluster were compared; 0 = none
---@field difference? { entry: integer, of: "state"|"results", members: string[], majority: boolean, excluded: boolean, text: string }

--- An error object. `tostring(err)` is "name (code): text".
---@class vortex.Error
---@field code integer as in Maelstrom's protocol, or from 1000 up
---@field name string e.g. "key-does-not-exist"
---@field text string one line for a person
---@field definite boolean the operation certainly did not happen
---@field remote? boolean it came from another node or a service; uncaught, it is answered with crash (13)

---@class vortex.RpcOptions
---@field timeout? number seconds; default: `--rpc-timeout`

---@class vortex.core
---@field null lightuserdata JSON's null, the same as cjson.null; true in a condition
---@field check? string what `--check` was given: a workload, or "" to infer it
---@field error_meta table the metatable of error objects
local core = {}

--- Registers a handler for one or more message types. Its result is the reply: a table is sent, nil sends nothing. Handlers start in the
--- order of arrival, and each runs at once to its first yield. A type has only one handler.
---@param type string|string[]
---@param fn fun(msg: vortex.Message): vortex.Body?
function core.on(type, fn) end

--- Registers a handler for all message types without one.
---@param fn fun(msg: vortex.Message): vortex.Body?
function core.on_default(fn) end

--- Runs a function once the node knows its cluster, and before it handles requests.
---@param fn fun()
function core.on_init(fn) end

--- Runs a function when the node shuts down normally.
---@param fn fun()
function core.on_exit(fn) end

--- Sends a message without expecting a reply. Raises if there is no such destination or the body cannot be encoded.
---@param dest string
---@param body vortex.Body
function core.send(dest, body) end

--- Sends a message to all other members.
---@param body vortex.Body
function core.broadcast(body) end

--- Sends a request and returns the reply's body. Raises the error if the reply is one, or if there is none in time. Yields.
---@param dest string
---@param body vortex.Body
---@param opts? vortex.RpcOptions
---@return vortex.Body reply
function core.rpc(dest, body, opts) end

--- Sends a request and returns the reply's body, or nil and the error. Yields.
---@param dest string
---@param body vortex.Body
---@param opts? vortex.RpcOptions
---@return vortex.Body? reply
---@return vortex.Error? err
function core.try_rpc(dest, body, opts) end

--- Runs a function in a new task, as soon as the running task yields or ends.
---@param fn fun(...)
---@param ... any
function core.spawn(fn, ...) end

--- Runs a function in a new task when the running task or state machine function has ended.
---@param fn fun()
function core.defer(fn) end

--- Pauses the task for this time, while others run. Yields.
---@param seconds number
function core.sleep(seconds) end

--- Runs a function once in a new task, after this time. If called before on_init has ended, the time counts from then.
---@param seconds number
---@param fn fun()
---@return vortex.Timer
function core.after(seconds, fn) end

--- Runs a function in a new task periodically; the first time after one period. Periods vary by a tenth, and runs never overlap.
---@param seconds number
---@param fn fun()
---@return vortex.Timer
function core.every(seconds, fn) end

--- Number of the running task, to store, compare and pass to unpark. Raises outside of tasks.
---@return integer
function core.task() end

--- Raises an error about `what` if the caller cannot wait: outside of tasks, in a coroutine created by the script, below a C function.
---@param what string
function core.check_wait(what) end

--- Waits for unpark and returns its arguments, or nil and an error after a timeout. Yields.
---@param seconds? number default: for ever
---@return any ...
function core.park(seconds) end

--- Resumes a parked task. Returns false if it is not parked.
---@param task integer
---@param ... any what its park returns
---@return boolean
function core.unpark(task, ...) end

--- Seconds on the node's monotonic clock, which starts at an arbitrary value.
---@return number
function core.now() end

--- 64 random bits.
---@return integer
function core.random() end

--- Both as one text: the last step of `vortex.unique_id`. Raises in state machines.
---@param prefix string
---@param count integer
---@return string
function core.unique_id(prefix, count) end

--- Writes a line to the log.
---@param level "debug"|"info"|"warn"|"error"
---@param text string
function core.log(level, text) end

--- Raises an error object, which becomes the reply to the current request. It is given by code or name, or is a caught one, whose code is
--- kept.
---@param err integer|string|vortex.Error
---@param text? string
function core.error(err, text) end

--- Creates an error object without raising it.
---@param err integer|string
---@param text? string
---@param fields? table further fields
---@return vortex.Error
function core.error_new(err, text, fields) end

--- Whether a value is an error object.
---@param value any
---@return boolean
function core.is_error(value) end

--- JSON text of a value, with sorted keys. If a value cannot be encoded, raises with the path to it.
---@param value any
---@return string
function core.encode(value) end

--- The value of a JSON text. If it is invalid, raises with the position.
---@param text string
---@return any
function core.decode(text) end

--- Escapes characters that control a terminal or hide text, as `\x1b` or `\u{202e}`. All other text stays as it is.
---@param text string
---@param newline? string what stands for each newline; default: `\n`, so that the text stays in its line
---@return string
function core.escape(text, newline) end

--- Marks a table (default: a new one) as an array, so that it is encoded as `[]` even if it is empty. Returns it.
---@generic T: table
---@param t? T
---@return T
function core.array(t) end

--- Marks a table (default: a new one) as an object. Returns it.
---@generic T: table
---@param t? T
---@return T
function core.object(t) end

--- An ordered map for large states. `map[key]`, `#map` and `pairs(map)` work as with a table.
---@class vortex.Map
---@field [any] any
---@field range fun(self: vortex.Map, from?: any, to?: any): fun(): any, any the keys with `from <= key < to` in order, and their values
---@operator len: integer

--- Makes an ordered map, with the keys and values of `t`. A map is returned as it is.
---@param t? table|vortex.Map
---@return vortex.Map
function core.map(t) end

--- Whether a table is marked as an array. Decoded arrays are.
---@param value any
---@return boolean
function core.is_array(value) end

--- Default timeout of an RPC, in seconds.
---@return number
function core.service_timeout() end

--- Sets the table that gets id, ids and peers at init.
---@param module table
function core.set_module(module) end

--- Replaces the node's list of members. For `vortex.cluster`.
---@param ids string[]
function core.set_members(ids) end

--- Sets a function that checks every reply to a client before it is sent. If it returns a text, that is logged, and the client gets crash
--- (13).
---@param fn fun(request_type: string, request: vortex.Body, reply: vortex.Body): string?
function core.set_check(fn) end

--- Declares a Raft group. vortex.raft has checked the options.
---@param options vortex.Raft.Options
---@return vortex.Raft
function core.raft_open(options) end

--- Makes a group take a snapshot at once; its status shows when that is done. For `vortex.cluster`.
---@param group vortex.Raft
function core.raft_snapshot(group) end

return core
