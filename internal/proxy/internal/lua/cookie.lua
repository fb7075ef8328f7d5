-- The multi-byte sequences of UTF-8 (RFC 3629, section 4). LuaJIT has no utf8 library.
local sequences = {
  "[\194-\223][\128-\191]", "\224[\160-\191][\128-\191]", "[\225-\236\238\239][\128-\191][\128-\191]", "\237[\128-\159][\128-\191]",
  "\240[\144-\191][\128-\191][\128-\191]", "[\241-\243][\128-\191][\128-\191][\128-\191]", "\244[\128-\143][\128-\191][\128-\191]",
}

-- isText reports whether s is valid UTF-8 without U+FFFD.
local function isText(s)
  if not s:find("[\128-\255]") then return true end
  if s:find("\239\191\189", 1, true) then return false end
  for _, sequence in ipairs(sequences) do s = s:gsub(sequence, "_") end
  return not s:find("[\128-\255]")
end

-- trim removes spaces and tabs in linear time; a single pattern would backtrack quadratically.
local function trim(s)
  local first = s:find("[^ \t]")
  return first and s:match("^.*[^ \t]", first) or ""
end

-- cookieValue returns the value of a cookie from the Cookie headers joined with ";", or nil. hoist's /decision uses the same rules.
local function cookieValue(header, name)
  local value
  for pair in header:gmatch("[^;]+") do
    local equals = pair:find("=", 1, true)
    if equals and trim(pair:sub(1, equals - 1)) == name then
      if value then return nil end
      value = trim(pair:sub(equals + 1))
    end
  end
  if not value or not isText(value) then return nil end
  local unquoted = value:match('^"(.*)"$')
  if unquoted and unquoted:find("\\", 1, true) then return nil end
  value = unquoted or value
  if value:gsub("%%%x%x", ""):find("%%") then return value end
  local decoded = value:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end)
  return isText(decoded) and decoded or value
end
