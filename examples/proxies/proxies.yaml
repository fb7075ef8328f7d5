# For hoist edge --proxies-file: the proxies on its machine. The name is what hoist route status shows.
# Give every machine another one: routes tell proxies apart by it.
web-1:
  kind: haproxy
  socket: haproxy.sock
  folder: haproxy
