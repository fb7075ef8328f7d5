# For hoist edge --proxies-file, with envoy.yaml or grpc-bootstrap.json.
web-1:
  kind: xds
  listen: 127.0.0.1:18000
  folder: xds
  routes: [shop]
  listeners:
    shop: 127.0.0.1:8000
  timeouts:
    shop: 0 # none; by default, Envoy ends a response after 15 s
  targets:
    shop-v1: ["127.0.0.1:8001"]
    shop-v2: ["127.0.0.1:8002"]
