# For hoist edge --proxies-file, with nginx-route.conf.
web-1:
  kind: nginx
  folder: nginx
  status: 127.0.0.1:8009
