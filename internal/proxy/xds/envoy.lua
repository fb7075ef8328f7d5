-- hoist sends this script with each split, after the definitions of `split` and `cookieValue`. It writes the target of a request to a
-- header, which the routes match. It computes the same buckets as the SDKs, so a user gets the same variant everywhere.

local xor, rotate, right, left, int32 = bit.bxor, bit.rol, bit.rshift, bit.lshift, bit.tobit

local function byte(hex) return string.char(tonumber(hex, 16)) end

-- valueOf returns a header, or cookie:NAME. A repeated header or cookie counts as missing.
local function valueOf(headers, name)
  local cookie = name:match("^cookie:(.*)$")
  if not cookie then return headers:getNumValues(name) == 1 and headers:get(name) or nil end
  local values = {}
  for i = 1, headers:getNumValues("cookie") do values[i] = headers:getAtIndex("cookie", i - 1) end
  return cookieValue(table.concat(values, ";"), cookie)
end

-- multiply works in two halves, because LuaJIT has only doubles and the product does not fit one.
local function multiply(a, b) return int32(a % 65536 * b + left(right(a, 16) * (b % 65536), 16)) end

local function scramble(a, b, c, d)
  return multiply(rotate(multiply(a + (b or 0) * 2^8 + (c or 0) * 2^16 + (d or 0) * 2^24, 0xcc9e2d51), 15), 0x1b873593)
end

local function sized(s) return string.char(#s % 256, right(#s, 8) % 256, right(#s, 16) % 256, right(#s, 24)) .. s end

local salt = sized((split.salt:gsub("%x%x", byte)))

-- bucket is MurmurHash3 (32 bit) of salt and key, each prefixed with its length.
local function bucket(key)
  local s, h = salt .. sized(key), 0
  for i = 1, #s - 3, 4 do h = int32(rotate(xor(h, scramble(s:byte(i, i + 3))), 13) * 5 + 0xe6546b64) end
  if #s % 4 > 0 then h = xor(h, scramble(s:byte(#s - #s % 4 + 1, #s))) end
  h = xor(h, #s)
  h = multiply(xor(h, right(h, 16)), 0x85ebca6b)
  h = multiply(xor(h, right(h, 13)), 0xc2b2ae35)
  return xor(h, right(h, 16)) % 2^32
end

local function target(headers)
  for _, m in ipairs(split.matches) do
    if valueOf(headers, m[1]) == m[2] then return m[3] end
  end
  local user = valueOf(headers, split.user)
  if not user or user == "" then return split.anonymous end
  local hash = bucket(user)
  for i = #split.pieces, 1, -1 do
    if split.pieces[i][1] <= hash then return split.pieces[i][2] end
  end
end

function envoy_on_request(handle)
  local headers = handle:headers()
  headers:replace(split.header, target(headers)) -- overwrites any value from the client
end
