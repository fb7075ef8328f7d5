# Envoy queries hoist before each request, so the rules of the flag "checkout" apply too. While hoist is down, all users get the
# stable version. Unlike nginx and Caddy, Envoy passes an authentication error on to the user: replace the token before it expires.
#
#   HOIST_TOKEN goes in below: hoist token create --kind server --env dev
#   envoy -c envoy-ext-authz.yaml

static_resources:
  listeners:
    - address: {socket_address: {address: 127.0.0.1, port_value: 8000}}
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: shop
                upgrade_configs: [{upgrade_type: websocket}]
                early_header_mutation_extensions: # what a visitor claims does not count
                  - name: mutation
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                      mutations: [{remove: hoist-variant}]
                route_config:
                  virtual_hosts:
                    - name: shop
                      domains: ["*"]
                      routes:
                        - match: {prefix: /, headers: [{name: hoist-variant, string_match: {exact: canary}}]}
                          route: {cluster: shop-v2, timeout: 0s} # by default, a response ends after 15 s
                        - match: {prefix: /}
                          route: {cluster: shop-v1, timeout: 0s}
                http_filters:
                  - name: hoist
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      failure_mode_allow: true
                      clear_route_cache: true
                      allowed_headers: {patterns: [{exact: cookie}, {exact: x-country}]}
                      http_service:
                        server_uri: {uri: "http://hoist", cluster: hoist, timeout: 0.2s}
                        path_prefix: /decision/checkout
                        authorization_request:
                          headers_to_add:
                            - {key: Authorization, value: "Bearer HOIST_TOKEN"}
                            - {key: Hoist-Attributes, value: "targetingKey=cookie:uid, country=X-Country"}
                        authorization_response:
                          allowed_upstream_headers: {patterns: [{exact: hoist-variant}]}
                  - name: router
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
    - name: hoist
      load_assignment:
        cluster_name: hoist
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 7700}}}}]}]
    - name: shop-v1
      load_assignment:
        cluster_name: shop-v1
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8001}}}}]}]
    - name: shop-v2
      load_assignment:
        cluster_name: shop-v2
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8002}}}}]}]
