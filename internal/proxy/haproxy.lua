-- Written by hoist, which replaces it when it starts. In haproxy.cfg:
--
--   global
--     lua-load-per-thread …/hoist.lua
--   frontend …
--     use_backend %[lua.hoist(ROUTE)]
--
-- It computes the same buckets as every SDK, so a user gets the same variant everywhere.

local routes = Map.new("ROUTES_MAP", Map._str)
local seen = {} -- caches the parsed split of each route

-- parse reads REVISION|EPOCH|USER|SALT IN HEX|TARGET WITHOUT USER ID|FROM,TARGET,…|ON,VALUE,TARGET,…
local function parse(text)
  local user, salt, nobody, pieces, matches = text:match("^%d+|[^|]*|([^|]*)|(%x*)|([^|]*)|([^|]*)|?(.*)$")
  if not user then return nil end
  local s = {text = text, user = user, nobody = nobody, matches = {}}
  s.salt = salt:gsub("%x%x", function(x) return string.char(tonumber(x, 16)) end)
  for from, target in pieces:gmatch("(%d+),([^,]+)") do s[#s + 1] = {tonumber(from), target} end
  for on, value, target in matches:gmatch("([^,]+),([^,]+),([^,]+)") do table.insert(s.matches, {on, value, target}) end
  return s
end

-- COOKIE_PARSER

-- valueOf returns a header, or cookie:NAME. A repeated header or cookie counts as missing.
local function valueOf(txn, name)
  local cookie = name:match("^cookie:(.*)$")
  if cookie then
    local headers = {}
    for i = 1, txn.f:req_fhdr_cnt("cookie") do headers[i] = txn.f:req_fhdr("cookie", i) or "" end
    return cookieValue(table.concat(headers, ";"), cookie)
  end
  if txn.f:req_fhdr_cnt(name) ~= 1 then return nil end
  return txn.f:req_fhdr(name)
end

local function scramble(n)
  n = n * 0xcc9e2d51 & 0xffffffff
  return (n << 15 | n >> 17) * 0x1b873593 & 0xffffffff
end

-- bucket is MurmurHash3 (32 bit) of salt and key, each prefixed with its length.
local function bucket(salt, key)
  local s, h = string.pack("<s4s4", salt, key), 0
  for i = 1, #s - 3, 4 do
    h = h ~ scramble(string.unpack("<I4", s, i))
    h = (h << 13 | h >> 19) * 5 + 0xe6546b64 & 0xffffffff
  end
  local rest = #s % 4
  if rest > 0 then h = h ~ scramble(string.unpack("<I" .. rest, s, #s - rest + 1)) end
  h = h ~ #s
  h = (h ~ h >> 16) * 0x85ebca6b & 0xffffffff
  h = (h ~ h >> 13) * 0xc2b2ae35 & 0xffffffff
  return h ~ h >> 16
end

core.register_fetches("hoist", function(txn, route)
  local text = routes:lookup(route)
  if not text then return "" end -- HAProxy takes default_backend
  local s = seen[route]
  if not s or s.text ~= text then
    s = parse(text)
    if not s then return "" end
    seen[route] = s
  end
  for _, m in ipairs(s.matches) do
    if valueOf(txn, m[1]) == m[2] then return m[3] end
  end
  local user = valueOf(txn, s.user)
  if not user or user == "" then return s.nobody end
  local hash = bucket(s.salt, user)
  for i = #s, 1, -1 do
    if s[i][1] <= hash then return s[i][2] end
  end
end)
