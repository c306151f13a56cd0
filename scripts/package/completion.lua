-- Writes completion for bash, zsh and fish from what the program's --help says: lua5.4 completion.lua PROGRAM FOLDER
local program, folder = ...

---@class option
---@field names string[] "-w", "--workload"
---@field value string? the name of its value in the help: "FILE"
---@field text string

---@class command
---@field name string "" for the program without a command
---@field words string[] the commands below it
---@field options option[]

local function quote(text)
  return "'" .. text:gsub("'", "'\\''") .. "'"
end

-- ---- reading ----

---Adds the options of a line such as "-w, --workload NAME  text", or "--tls-key FILE, --tls-ca FILE  text".
local function read_options(line, options)
  local names = {}
  local first = #options + 1
  repeat
    local name, rest = line:match "^(%-[%w-]+)%[=.-%](.*)" -- the value may be left out
    if not name then
      name, rest = line:match "^(%-[%w-]+)(.*)"
    end
    local value = rest:match "^ (%S+ | %S+)" or rest:match "^ (%S*[^,%s])"
    if value and not (value:find "^%u" or value:find "[,|]") then
      value = nil -- the first word of the text
    end
    rest = rest:sub(value and #value + 2 or 1)
    names[#names + 1] = name
    if name:find "^%-%-" then
      options[#options + 1] = { names = names, value = value }
      names = {}
    end
    for i = first, #options do
      options[i].text = rest
    end
    line = rest:match "^, (%-.*)"
  until not line
end

---@return command
local function read_command(name)
  local pipe = assert(io.popen(("%s %s --help </dev/null"):format(quote(program), name)))
  local help = pipe:read "a"
  assert(pipe:close(), ("`vortex-lua %s --help` failed"):format(name))

  local command = { name = name, words = {}, options = {} }
  local seen = {}
  for usage in help:match "^.-\n\n":gsub(" %[options%]", ""):gmatch("vortex%-lua " .. name .. " ?([^\n]*)") do
    local word = usage:match "^%l[%l-]*"
    if word and not seen[word] then
      seen[word] = true
      table.insert(command.words, word)
    end
  end

  local options = command.options
  local open = 1 -- the text of the options from this one on may go on in the next line
  for indent, line in help:gsub("\\\n", ""):gmatch "( *)([^\n]*)\n" do
    if #indent > 6 then
      for i = open, #options do
        options[i].text = options[i].text .. " " .. line
      end
    else
      open = #options + 1
      if #indent > 0 and line:find "^%-%-?%a" then
        read_options(line, options)
      end
    end
  end
  if not help:find "%-h, %-%-help" then
    read_options("--help  this text", options)
  end
  return command
end

---The first clause of an option's text.
local function summary(option)
  return (option.text:gsub("…", ""):gsub(" %b()", ""):gsub("[.;:] .*", ""):match "^%s*(.-)%s*$")
end

---The words that an option takes, if its text lists them: the first clause that is like "one, two or three".
local function choices(option)
  for clause in option.text:gsub(" %b()", ""):gsub(" or ", ", "):gmatch "[^.;:]+" do
    local rest, count = (clause .. ","):gsub("%s*%l[%w-]*,", "")
    if rest == "" and count >= 3 then
      return (clause:gsub(",", ""):match "^%s*(.*)")
    end
  end
  return nil
end

---@return "file"|"folder"|"word"|"other"|nil
local function value_kind(option)
  local value = option.value
  return value and (value:find "FILE" and "file" or value:find "DIR" and "folder" or choices(option) and "word" or "other")
end

local main = read_command ""
local commands = { main }
for _, name in ipairs(main.words) do
  table.insert(commands, #commands, read_command(name)) -- main stays last: it is the default of a `case`
end

-- ---- writing ----

local function write_bash(add)
  add "_vortex_lua() {"
  add "  local word=$2 previous=$3 command='' options words"
  add '  [[ $previous == = ]] && previous=${COMP_WORDS[COMP_CWORD - 2]}'
  add '  ((COMP_CWORD > 1)) && command=${COMP_WORDS[1]}'
  add "  COMPREPLY=()"
  add "  case $command in"
  for _, command in ipairs(commands) do
    local names = {}
    add("    %s)", command == main and "*" or command.name)
    add "      case $previous in"
    for _, option in ipairs(command.options) do
      names[#names + 1] = table.concat(option.names, " ")
      local action = ({
        file = "",
        folder = "compopt +o default -o dirnames; ",
        word = ('_vortex_lua_list "$word" "%s"; '):format(choices(option)),
        other = "compopt +o default; ",
      })[value_kind(option)]
      if action then
        add("        %s) %sreturn ;;", table.concat(option.names, " | "), action)
      end
    end
    add "      esac"
    add("      options='%s'", table.concat(names, " "))
    add("      %swords='%s' ;;", command == main and "((COMP_CWORD == 1)) && " or "", table.concat(command.words, " "))
  end
  add [=[
  esac
  if [[ $word == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$options" -- "$word")
  elif ((COMP_CWORD == 1)); then
    compopt -o filenames -o plusdirs
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word"; compgen -f -X '!*.lua' -- "$word")
  else
    mapfile -t COMPREPLY < <(compgen -W "${words:-}" -- "$word")
  fi
}
# Completes the last of several words with commas between them.
_vortex_lua_list() {
  local last=${1##*,}
  mapfile -t COMPREPLY < <(compgen -P "${1%"$last"}" -W "$2" -- "$last")
}
complete -o default -F _vortex_lua vortex-lua]=]
end

local function write_zsh(add)
  add "#compdef vortex-lua"
  add "local command"
  add "(( CURRENT > 2 )) && command=$words[2]"
  add "case $command in"
  for _, command in ipairs(commands) do
    add(command == main and "  *)" or "  " .. command.name .. ") shift words; (( CURRENT-- ))")
    add "    _arguments -S \\"
    for _, option in ipairs(command.options) do
      local action = ({
        file = "_files",
        folder = "_files -/",
        word = ("{_sequence compadd - %s || _files}"):format(choices(option)),
        other = " ",
      })[value_kind(option)]
      local value = action and (":%s:%s"):format(option.value:gsub(":", "\\:"), action) or ""
      for _, name in ipairs(option.names) do
        local equals = action and #name > 2 and "=" or ""
        add("      %s \\", quote(("*%s%s[%s]%s"):format(name, equals, summary(option):gsub("[][\\]", "\\%0"), value)))
      end
    end
    if #command.words > 0 then
      add("      '1:command:{compadd %s%s}' \\", table.concat(command.words, " "), command == main and '; _files -g "*.lua"' or "")
    end
    add "      '*:file:_files' ;;"
  end
  add "esac"
end

local function write_fish(add)
  add "# Whether the first argument is one of these commands."
  add "function __vortex_lua_is"
  add "  set -l words (commandline -opc)"
  add '  contains -- "$words[2]" $argv'
  add "end"
  for _, command in ipairs(commands) do
    local words = table.concat(command.words, " ")
    local when = command == main and "not __vortex_lua_is " .. words or "__vortex_lua_is " .. command.name
    if command == main then
      add("complete -c vortex-lua -n '__vortex_lua_is \"\"' -a '%s'", words)
    elseif words ~= "" then
      add("complete -c vortex-lua -n '%s; and not __fish_seen_subcommand_from %s' -fa '%s'", when, words, words)
    end
    for _, option in ipairs(command.options) do
      local action = ({
        file = " -r",
        folder = " -xa '(__fish_complete_directories)'",
        word = (" %s '(string match -r \"[^=]*,\" -- (commandline -ct); or echo){%s}'"):format(
          option.text:find "file" and "-ra" or "-xa", ((choices(option) or ""):gsub(" ", ","))),
        other = " -x",
      })[value_kind(option)]
      local names = table.concat(option.names, " "):gsub("^%-(%a)", "-s %1"):gsub("%-%-", "-l ")
      add("complete -c vortex-lua -n '%s' %s%s -d %s", when, names, action or "", quote(summary(option)))
    end
  end
end

for name, write in pairs { ["vortex-lua"] = write_bash, ["_vortex-lua"] = write_zsh, ["vortex-lua.fish"] = write_fish } do
  local file = assert(io.open(folder .. "/" .. name, "w"))
  write(function(line, ...)
    assert(file:write(... and line:format(...) or line, "\n"))
  end)
  assert(file:close())
end
