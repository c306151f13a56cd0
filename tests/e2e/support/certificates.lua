--- Certificates made by the command openssl. Each is good for a member and for a client.
local lu = require "luaunit"

local scratch = require "support.scratch"

local M = {}

local NEW = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=%s -keyout %s.key -out %s.crt %s"

--- An authority, and what it has signed: FOLDER/NAME.crt and FOLDER/NAME.key of each name. Returns the folder.
function M.make(folder, ...)
  if not os.execute "command -v openssl >/dev/null" then
    lu.skip "the command openssl is not installed"
  end
  local dir = scratch.folder() .. "/" .. folder
  assert(os.execute("mkdir " .. dir .. " && cd " .. dir .. " && " .. NEW:format("authority", "ca", "ca", "") .. " >/dev/null 2>&1"))
  for _, name in ipairs { ... } do
    assert(os.execute("cd " .. dir .. " && " .. NEW:format(name, name, name, "-CA ca.crt -CAkey ca.key") .. " >/dev/null 2>&1"))
  end
  return dir
end

--- The options of vortex-lua that use one of them.
function M.options(dir, name)
  return { "--tls-cert", dir .. "/" .. name .. ".crt", "--tls-key", dir .. "/" .. name .. ".key", "--tls-ca", dir .. "/ca.crt" }
end

return M
