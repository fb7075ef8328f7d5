# For hoist edge --proxies-file, with nginx-split-clients.conf.
web-1:
  kind: nginx-split-clients
  folder: nginx
  routes: [shop]
  reload: [nginx, -p, ., -c, nginx-split-clients.conf, -e, stderr, -s, reload]
  status: 127.0.0.1:8009
