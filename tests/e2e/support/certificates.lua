--- Certificates made by the command openssl. Each is good for a member and for a client.
local lu = require "luaunit"

local scratch = require "support.scratch"

local M = {}

local NEW = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj /CN=%s -keyout %s.key -out %s.crt %s"

--- Makes DIR/NAME.crt and DIR/NAME.key, or renews them.
---   hosts   its subjectAltName, by default the addresses of the suites; false = none
---   days, name (in the certificate), prefix (of the command line)
function M.sign(dir, name, options)
  local o = options or {}
  local more = ("-CA ca.crt -CAkey ca.key -addext basicConstraints=critical,CA:FALSE -days %d %s"):format(
    o.days or 365, o.hosts == false and "" or ("-addext 'subjectAltName=%s'"):format(o.hosts or "IP:127.0.0.1,IP:10.77.0.1"))
  assert(os.execute(("cd %s && %s %s >/dev/null 2>&1"):format(dir, o.prefix or "", NEW:format(o.name or name, name, name, more))))
end

--- Makes the folder, with an authority.
function M.authority(dir, prefix)
  assert(os.execute(("mkdir %s && cd %s && %s %s >/dev/null 2>&1"):format(dir, dir, prefix or "", NEW:format("authority", "ca", "ca", ""))))
end

--- An authority, and what it has signed: FOLDER/NAME.crt and FOLDER/NAME.key of each name. Returns the folder.
function M.make(folder, ...)
  if not os.execute "command -v openssl >/dev/null" then
    lu.skip "the command openssl is not installed"
  end
  local dir = scratch.folder() .. "/" .. folder
  M.authority(dir)
  for _, name in ipairs { ... } do
    M.sign(dir, name)
  end
  return dir
end

--- The options of vortex-lua that use one of them.
function M.options(dir, name)
  return { "--tls-cert", dir .. "/" .. name .. ".crt", "--tls-key", dir .. "/" .. name .. ".key", "--tls-ca", dir .. "/ca.crt" }
end

return M
