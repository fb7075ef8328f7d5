// Package lua holds the Lua code that the scripts for HAProxy (Lua 5.3) and Envoy (LuaJIT) share.
package lua

import _ "embed"

// Cookie defines the local function cookieValue.
//
//go:embed cookie.lua
var Cookie string
