# For hoist edge --proxies-file, with nginx-route.conf.
web-1:
  kind: nginx
  folder: nginx
