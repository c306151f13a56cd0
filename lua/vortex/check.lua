--- Checks histories: whether a single copy of the data could have given the results that clients saw.
---
---   local check = require "vortex.check"
---
---   local queue = {
---     init = {},
---     step = function(state, op)
---       if op.f == "enqueue" then
---         state[#state + 1] = op.value
---         return true
---       end
---       return op:returned(table.remove(state, 1))
---     end,
---   }
---   local result = check.linearizable(queue, history)
---   if result.valid == false then print(result.reason) end
---
--- A history is a list of events in the order in which they happened, as in Jepsen. Each operation is an "invoke" event, followed by an
--- event of the same process: "ok" (it happened), "fail" (it did not) or "info" (unknown; the process does nothing afterwards).
local core = require "vortex.check.core"

local M = {}

---@class vortex.Event
---@field index integer from 0
---@field time integer nanoseconds since the start
---@field process integer|"nemesis"
---@field type "invoke"|"ok"|"fail"|"info"
---@field f string what is asked for: "read", "write", …
---@field value any of JSON's values; nil: none
---@field error any why it failed: a name, or an array of a name and a text
---@field final? true the last operation of its client, after everything healed

---@alias vortex.Validity boolean|"unknown"

--- Sequential specification of an object: the behaviour of a single copy, one operation after the other.
---
--- `step(state, op)` returns whether the operation can have its recorded outcome in this state. `op:returned(v)` is true if the operation
--- returned v, or if its result is unknown. `step` may modify `state`, which is a copy, or return the next state, or several if the
--- operation can lead to any of them. The result must depend only on the arguments.
---@class vortex.Model
---@field init any the first state, or a function of the key that returns it; states are what JSON can say, and nil is null
---@field step fun(state: any, op: vortex.check.Op): boolean, any ...
---@field failures? boolean `step` knows what a failed operation says of the state (`op.type` is "fail"): see `failed` below
---@field read_only? table<string, true> the `f` of operations that never change the state: the search is much faster if it knows them
---@field key? fun(op: vortex.check.Op): any the object that an operation is about: each is judged by itself, which is much faster

---@class vortex.ModelOptions
---@field budget? integer how many configurations to try before the answer is "unknown"; default: 200,000, more for longer histories
---@field failed? "dropped"|"observed" a failed operation did not happen (default), or a model with `failures` is asked about it
---@field nodes? string[] with `clients`, both as in a workload's `test`: the explanation names nodes
---@field clients? integer

--- A workload's check may return this unchanged.
---@class vortex.ModelResult: vortex.workload.Result
---@field key_count integer
---@field op_count integer
---@field configurations integer how many were tried
---@field failures vortex.LinearizableFailure[]
---@field unknown any[] keys for which the budget ran out

--- Whether the history is linearizable: the model allows some order of the operations in which an operation that ended before another began
--- comes first.
---@param model vortex.Model
---@param history vortex.Event[]
---@param opts? vortex.ModelOptions
---@return vortex.ModelResult
function M.linearizable(model, history, opts)
  if type(model) ~= "table" or type(model.step) ~= "function" then
    error("linearizable: a model expected, which is a table with a function step", 2)
  end
  return require("vortex.check.model").linearizable(model, history, opts or {})
end

---@class vortex.RegisterOptions
---@field keyed? boolean values are arrays of a key and the value proper; every key is a register of its own
---@field failed? "dropped"|"observed" a failed cas did not happen (default), or shows that the value was another one, unless its
--- error gives another reason
---@field budget? integer how many configurations to try before the answer is "unknown"
---@field initial? any a register's first value; default: null
---@field infer_initial? boolean a value that was seen before anybody tried to write it is the register's first

---@class vortex.LinearizableFailure
---@field key any
---@field op integer the operation that no order can place; like all of these, the position of its invocation
---@field ops integer[] the smallest window of operations that it cannot be ordered with
---@field states any[] the values that the register, or the states that the object, may have just before it
---@field states_cut boolean there are more. If finding them would take long, `states` and `order` are empty
---@field order integer[] the longest order that there is, of operations before its end
---@field done integer how many operations the longest order holds

---@class vortex.RegisterResult
---@field initial? any a first value that was inferred
---@field valid vortex.Validity
---@field key_count integer
---@field op_count integer
---@field configurations integer how many were tried
---@field failures vortex.LinearizableFailure[]
---@field unknown any[] keys for which the budget ran out

--- Whether the history of registers is linearizable, with the operations read, write (value) and cas ([from, to]).
---@param history vortex.Event[]
---@param opts? vortex.RegisterOptions
---@return vortex.RegisterResult
function M.cas_register(history, opts)
  return core.cas_register(history, opts or {})
end

---@class vortex.SetResult
---@field valid vortex.Validity "unknown" if no element is known to have stayed
---@field attempt_count integer
---@field stable_count integer
---@field lost_count integer
---@field lost any[] up to 48 elements
---@field never_read_count integer
---@field never_read any[]
---@field stale_count integer
---@field stale any[]
---@field worst_stale table[]
---@field stable_latencies? table<string, integer> milliseconds from the answer to "everybody sees it", by quantile
---@field lost_latencies? table<string, integer>
---@field phantom_count integer read, but never added; this and the duplicates do not count for `valid`
---@field phantoms any[]
---@field duplicate_count integer
---@field duplicates any[]

--- Whether elements stay in a set after they were added, by the rules of Jepsen's set-full. `opts` names the operations.
---@param history vortex.Event[]
---@param opts? { add?: string, read?: string } default "add" and "read"
---@return vortex.SetResult
function M.set_full(history, opts)
  return core.set_full(history, { add = opts and opts.add or "add", read = opts and opts.read or "read" })
end

---@class vortex.CounterResult
---@field valid vortex.Validity "unknown" if there are too many indeterminate adds
---@field reads integer[] what the final reads saw
---@field ranges integer[][] what they may see: arrays of the least and the greatest value
---@field wrong { process: integer, value: integer }[]

--- Whether every final read of a counter equals the sum of all acknowledged adds and any subset of the indeterminate ones.
---@param history vortex.Event[]
---@return vortex.CounterResult
function M.counter(history)
  return core.counter(history)
end

---@class vortex.KafkaFinding
---@field kind string as Jepsen calls it: "lost-write", "poll-skip", …
---@field count integer
---@field cases vortex.KafkaCase[] the earliest, at most 8

--- A case of a finding. Operations are given by the positions of their invocations in the history.
---@class vortex.KafkaCase
---@field key string
---@field value any the message; of a skip, the first that was passed over
---@field other? any another message: at the same offset, or before this one
---@field offset? integer
---@field other_offset? integer of the other message; of a duplicate, its second offset
---@field op integer who polled or sent what it should not have; of lost and unseen messages, who sent them
---@field other_op? integer the sender of what was polled; the process's operation before; a poll that passed a lost message
---@field size integer how many messages were passed over, share an offset, or how many offsets a duplicate has
---@field cycle? integer[] of G1c: operations each of which depends on the one before it, and the first on the last

--- Checks histories of logs by the rules of Jepsen's Kafka checker. The first finding explains most; "int-send-skip" is not an error. The
--- operations "send", "poll" and "txn" have lists of ["send", key, [offset, message]] and ["poll", { key = [[offset, message], …] }] as
--- their values; "assign" and "subscribe" have a list of keys.
---@param history vortex.Event[]
---@return vortex.KafkaFinding[]
---@return table<string, integer>? lags in milliseconds, by quantile: how far polls were behind what was there when they began
function M.kafka(history)
  return core.kafka(history)
end

--- A transaction that takes part in an anomaly, and its relevant operation. In a cycle, each transaction precedes the next, and the last
--- one precedes the first.
---@class vortex.TransactionWitness
---@field txn integer the position of its invocation
---@field op? integer the place of the operation in the transaction
---@field next_op? integer that of the next transaction's operation, which shows it
---@field kind? "ww"|"wr"|"rw"|"process"|"realtime" why it came before the next one, in a cycle
---@field unseen? boolean the next transaction's operation is an append that no read shows
---@field inferred? true an "rw" that only `thorough` finds

---@class vortex.TransactionAnomaly
---@field name string as in the literature: "G1a", "lost-update", "G-single-realtime", …
---@field cases integer how many; of cycles, 1 is found
---@field is_cycle boolean
---@field witnesses vortex.TransactionWitness[] of the first case

---@class vortex.TransactionOptions
---@field data "lists"|"registers"
---@field atomic? boolean a transaction of unknown outcome made all of its appends if a read shows one, as Maelstrom presumes
---@field thorough? boolean beyond Maelstrom: every read of another's write counts, and the versions of registers are ordered by time

--- The anomalies in a history of transactions, the worst first. A transaction is a list of operations: ["r", key, value] reads, ["append",
--- key, element] appends to a list, ["w", key, value] writes a register. Raises if a value is written to a key twice.
---@param history vortex.Event[]
---@param opts vortex.TransactionOptions
---@return vortex.TransactionAnomaly[]
function M.transactions(history, opts)
  return core.transactions(history, opts)
end

--- Quantiles of a list of numbers, as Jepsen computes them: the element at floor(n × q) of the sorted list.
---@param numbers number[]
---@param quantiles number[] from 0 to 1
---@return number[]
function M.quantiles(numbers, quantiles)
  return core.quantiles(numbers, quantiles)
end

return M
