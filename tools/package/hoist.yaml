# Settings of this server. Each line is an option of "hoist server" with _ instead of -; "man hoist-server" has them all.
# See what counts:  hoist config check --config /etc/hoist/hoist.yaml
# Then:             systemctl restart hoist

# Where clients reach the API. Beyond this machine: 10.0.0.1:7700, and a certificate with that name.
http: 127.0.0.1:7700
tls_cert_file: /etc/hoist/tls/server.pem
tls_key_file: /etc/hoist/tls/server.key
# tls_client_ca_file: /etc/hoist/tls/ca.pem     # every client must show a certificate of this authority
# metrics_http: 127.0.0.1:7703                  # for Prometheus: all metrics without a token

# How many servers begin the cluster: 1, or 3 to survive the loss of one. It counts at the first start only.
bootstrap_expect: 1

# For more than one server: addresses at which the others reach this one, the others' gossip addresses, and a key that all share.
# peer: 10.0.0.1:7701
# gossip: 10.0.0.1:7702
# join: [10.0.0.2:7702, 10.0.0.3:7702]
# gossip_key_file: /etc/hoist/gossip.key        # openssl rand -hex 32, the same file on every server
# profile: wan                                  # servers far apart

# node_name: flags-1                            # default: the host name
data_dir: /var/lib/hoist
log_level: info                                 # debug, info, warn or error; read again by "systemctl reload hoist"

# Files with the webhooks and the sources of metrics that rollouts may use.
# webhooks_file: /etc/hoist/webhooks.yaml
# metrics_file: /etc/hoist/metrics.yaml
