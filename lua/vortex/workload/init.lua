--- Workloads: the operations of a test's clients, and a check of their results. A workload is a Lua file that returns a table. It may be
--- part of the library or a user's own (`-w ./mine.lua`, docs/workloads.md). A complete one:
---
---   return {
---     generator = function()
---       return function(client, i, rand)
---         return { f = "echo", value = rand(128) }
---       end
---     end,
---     request = function(op)
---       return { type = "echo", echo = op.value }
---     end,
---     complete = function(op, body)
---       return body.echo
---     end,
---     check = function(history)
---       local asked = {}
---       for _, event in ipairs(history) do
---         if event.type == "invoke" then
---           asked[event.process] = event.value
---         elseif event.type == "ok" and event.value ~= asked[event.process] then
---           return false, "an echo was not what had been asked for"
---         end
---       end
---       return true
---     end,
---   }
---
--- The result of each function must depend only on its arguments and on `test`: no clock, no `math.random`, no order of `pairs`. Otherwise
--- a run could not be repeated from its seed.
local user_file = require "vortex.workload.user_file"
local suggest = require "vortex.suggest"

local M = {}

--- An operation before it becomes an event of the history. It may have more fields for `perform`; those that are booleans, numbers or
--- strings are restored when a scenario replays the operation.
---@class vortex.workload.Op
---@field f string
---@field value any
---@field final? true
---@field probe? true it only tells whether a node is back, and does not count as a success or a failure
---@field leaves? true the client leaves without a word, its outcome is unknown, and a new client takes its place
---@field more? true of a final operation: `final` is called again when it was served

--- The test's configuration.
---@class vortex.workload.Test
---@field nodes string[] their names; client c talks to node c % #nodes, counted from 0
---@field clients integer how many there are
---@field processes table<integer, integer> the process that each client, from 0, is now; a new one after an unknown outcome
---@field rate? number operations per second, all clients together
---@field time_limit? number how long clients are at work, in seconds
---@field latency? number the mean one of the network, in seconds
---@field faults? string[] the kinds that may happen
---@field topology? string
---@field strict? boolean warnings are errors
---@field replayed? boolean for `check`: the operations are those of a scenario, where any may be missing
---@field cut_short? boolean for `check`: the run was stopped, and what was under way has no answer
---@field failed? "dropped"|"observed"
---@field [string] any the other options, by their names

---@class vortex.workload.Result
---@field valid vortex.Validity
---@field reason string one line; "" if it is valid
---@field kind? string a short, stable name of the first anomaly, as in the literature; a failure that is made smaller keeps it
---@field events? integer[] `index`es of the operations that show the anomaly (of their invocations, or of what completed
--- them), in the order in which to read them: pictures mark them
---@field proof? string[] the sentences of the explanation that say why these operations cannot be: below a picture's headline
---@field lines string[] the explanation, for a person
---@field warnings string[] what is not as it should be but does not count
---@field set? vortex.SetResult for results.edn
---@field stable? table<string, integer> latencies in milliseconds by quantile, for the summary
---@field lags? table<string, integer> the same, of how far reads were behind
---@field summary? string[][] further lines of the summary: a name and a text each

--- `rand(n)` returns a random integer from 0 to n - 1.
---@alias vortex.workload.Rand fun(n: integer): integer

--- Returns the i-th operation of a client, both counted from 0; nil = nothing to do at this time.
---@alias vortex.workload.Generate fun(client: integer, i: integer, rand: vortex.workload.Rand): vortex.workload.Op?

--- Returns a client's final operation after all faults have ended. It is repeated until it is served. If it has `more`, the function is
--- called again; `i` counts the served ones. nil = finished; false = nothing now, but maybe later.
---@alias vortex.workload.Final fun(test: vortex.workload.Test, client: integer, i: integer): vortex.workload.Op|false|nil

--- Sends a request to the client's node and returns the reply's body. Raises an error object if the reply is an error, malformed or late.
---@alias vortex.workload.Ask fun(body: vortex.Body): vortex.Body

--- An operation with several requests has this function instead of `request` and `complete`:
---
---   perform = function(op, ask, client)
---     local seen = ask({ type = "read", key = op.value }).value
---     ask { type = "write", key = op.value, value = seen + 1 }
---     return seen + 1                         -- the value of the "ok" event
---   end
---
--- `client` is a table for data that the client keeps between operations; a new client gets an empty one. Errors of `ask` may be caught. An
--- uncaught one ends the operation, which has failed if the error is definite and no other request of the operation was answered. To report
--- a failure although one was, raise the error again with `vortex.error(err)`.
---@alias vortex.workload.Perform fun(op: vortex.workload.Op, ask: vortex.workload.Ask, client: table): any

--- A workload. After an operation with an unknown outcome, a `reusable` client continues under its name; otherwise a new one replaces it,
--- and a late reply to the old one is dropped. An error reply means "fail" if its code is definite or the operation is `idempotent`, and
--- otherwise "info"; with `crashes_on_error` always "info".
---
--- In a user's workload, `check` may also return the verdict and the reason as two values, and only `generator` and `check` are required.
---@class vortex.Workload
---@field name? string default: the file's
---@field replies? table<string, vortex.ReplySchema> by request type: another reply leaves the outcome unknown; default: any
---@field operations? table<string, true> those of its histories, by name; default: the types of the requests
---@field reusable? boolean
---@field packs? "set"|"log" stores long reads of integers packed (lab/packed_reads.lua)
---@field crashes_on_error? boolean
---@field idempotent? table<string, true> operations that certainly did nothing if they did not succeed: reads; default: none
---@field reply_timeout? number|fun(test: vortex.workload.Test): number how many seconds to wait for a reply; default: 5
---@field setup? fun(test: vortex.workload.Test, node: integer): vortex.Body? what each node, from 0, gets before the load
---@field generator fun(test: vortex.workload.Test): vortex.workload.Generate
---@field final? vortex.workload.Final when all has healed
---@field request? fun(op: vortex.workload.Op): vortex.Body default: the type is `f`, an object's fields or `value` go with it
---@field complete? fun(op: vortex.Event, body: vortex.Body): any the value of the "ok" event; default: the reply's `value`,
--- or if it has none the invocation's
---@field perform? vortex.workload.Perform instead of `request` and `complete`
---@field check fun(history: vortex.Event[], test: vortex.workload.Test): vortex.workload.Result|vortex.Validity, string?

local MODULES = {
  ["broadcast"] = "vortex.workload.broadcast",
  ["echo"] = "vortex.workload.echo",
  ["g-counter"] = "vortex.workload.g_counter",
  ["g-set"] = "vortex.workload.g_set",
  ["kafka"] = "vortex.workload.kafka",
  ["lin-kv"] = "vortex.workload.lin_kv",
  ["pn-counter"] = "vortex.workload.pn_counter",
  ["txn-list-append"] = "vortex.workload.txn_list_append",
  ["txn-rw-register"] = "vortex.workload.txn_rw_register",
  ["unique-ids"] = "vortex.workload.unique_ids",
}

--- The names of the library's workloads, the same as Maelstrom's.
---@type string[]
M.names = {
  "broadcast",
  "echo",
  "g-counter",
  "g-set",
  "kafka",
  "lin-kv",
  "pn-counter",
  "txn-list-append",
  "txn-rw-register",
  "unique-ids",
}

M.is_path = user_file.is_path

local loaded = {} -- user's workloads by path

--- Returns the workload with this name, or from this file. Raises, with a suggestion, if there is none.
---@param name string
---@return vortex.Workload
function M.find(name)
  if user_file.is_path(name) then
    loaded[name] = loaded[name] or user_file.load(name)
    return loaded[name]
  end
  local module = MODULES[name]
  if not module then
    local all = table.concat(M.names, ", ")
    local advice = suggest.advice(name, M.names)
    if advice:find("did you mean", 1, true) then
      advice = ("%s (there are %s)"):format(advice, all)
    end
    error(("no workload %q; %s"):format(name, advice), 0)
  end
  return require(module)
end

return M
