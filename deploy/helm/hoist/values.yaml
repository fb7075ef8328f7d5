image:
  repository: hoist            # your registry; RELEASING.md shows how to push the image
  tag: ""                      # default: the chart's appVersion
  digest: ""                   # pins the image, for example sha256:4f1c…
  pullPolicy: IfNotPresent
  pullSecrets: []

# 3 servers tolerate one failure, 5 tolerate two. Read docs/operations/kubernetes.md#scaling-the-cluster before you scale down.
replicas: 3

# How long a terminating pod keeps serving while it fails its readiness probe. Use twice the time that your slowest load balancer needs
# to deregister a pod. The termination grace period is 60 seconds longer. Set 0 for an image that has no drain_time setting.
# Older Kubernetes releases ignore the servers' minReadySeconds, so with 0 they restart the next server as soon as one is ready.
drainSeconds: 15

# "helm upgrade" does not restart the servers or the edges while one of them is not ready. To repair them with such an upgrade, set the
# number of the new revision, which the error states. A number applies once, even with --reuse-values; true disables the check.
forceRestart: false

# The configuration file of "hoist server", for example log_level: debug.
settings: {}

# Environment variables, in the format of a container's env and envFrom: S3 credentials, OTEL_*, HTTPS_PROXY, a webhook's secret_env.
# An entry of extraEnv replaces the chart's variable of the same name. For example, to write backups to S3:
#
#   settings: {backup_s3: "https://s3.eu-west-1.amazonaws.com/my-bucket/hoist"}
#   extraEnv: [{name: AWS_REGION, value: eu-west-1}]
#   envFrom: [{secretRef: {name: hoist-s3}}]    # AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; not needed with web identity
extraEnv: []
envFrom: []

serviceAccount:
  create: false
  # Default: the name of the StatefulSet if create is true, otherwise the namespace's default service account.
  name: ""
  # For web identity, for example eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/hoist. Requires create: true.
  annotations: {}

# Private CAs to trust for outgoing connections (OIDC issuer, S3, webhooks, metrics), in addition to the public CAs.
# Set the name of a ConfigMap or of a Secret, and the key that holds the PEM bundle.
caBundle:
  configMap: ""
  secret: ""
  key: ca.crt

tls:
  enabled: true                # false sets behind_proxy, for a service mesh that encrypts the traffic
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. If empty, the chart generates a CA and a certificate that are
  # valid for ten years. The certificate must cover 127.0.0.1, the Service, and the servers: *.NAME-servers.NAMESPACE.svc
  existingSecret: ""
  # Additional DNS names for the generated certificate, such as that of an Ingress. They apply at the first installation. To change
  # them, delete the Secret before the upgrade and distribute the new ca.crt to clients.
  names: []
  # Required with settings.tls_client_ca_file (mutual TLS): a Secret with a client certificate in tls.crt and tls.key. The probes, the
  # ServiceMonitor and commands in the container present it.
  clientSecret: ""

gossip:
  # A Secret with the gossip encryption key, 64 hex digits, in "key". If empty, the chart generates a key.
  existingSecret: ""

# The content of workloads_file: the pipelines and pods that sign in without a secret; see docs/guides/workload-identity.md. Quote all IDs.
# If it is set, the servers get a token and the CA of Kubernetes in /var/run/secrets/hoist-kubernetes, for fetching its signing keys.
# To remove all bindings with --reuse-values, pass --set-json 'workloads.issuers=[]'. An empty map or null keeps the installed bindings.
workloads: {}

secretsKey:
  # A Secret with the secrets_key_file in "key": 64 hex digits per line. Notification targets require it. The chart generates none,
  # because restoring a backup needs this key: keep a copy outside the cluster.
  existingSecret: ""

storage:
  size: 10Gi                   # to change it later, follow docs/operations/runbooks.md#growing-a-disk
  className: ""                # default: the cluster's default StorageClass

resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 1Gi}

service:
  type: ClusterIP
  annotations: {}

# The port of each server and edge that serves all metrics without a token. No Service includes it; a NetworkPolicy can limit it to
# Prometheus. With 0, scrapes use the API's port, and lack the metrics with names. Set 0 for an image that has no metrics_http setting.
metricsPort: 7703

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# Volumes for backup_dir, and for files that settings refer to, such as webhooks_file.
extraVolumes: []
extraVolumeMounts: []

podAnnotations: {}
# Additional labels. The chart's own labels take precedence, because selectors depend on them.
podLabels: {}
nodeSelector: {}
tolerations: []
# Default: a preferred anti-affinity that puts each server on a different node.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

recovery:
  # Installs Jobs for each server's volume: doctor, preview and recover for a quorum loss. They are suspended CronJobs, which run
  # only when you start one. Follow docs/operations/runbooks.md.
  enabled: false

# Read-only relays: docs/operations/edge.md. Of the values above, only image, drainSeconds, forceRestart, metricsPort and
# serviceMonitor apply to them.
edge:
  enabled: false
  # Installs no servers, for edges in another Kubernetes cluster. Requires upstream.urls.
  standalone: false
  replicas: 2
  # Required. The first is the default for requests that specify none.
  environments: []
  # Required: a Secret with an edge token in "token". After you change the token, restart the edges with an upgrade that changes
  # edge.podAnnotations. "kubectl rollout restart" would stop the last edge even if the others are not ready.
  tokenSecret: ""
  upstream:
    # Servers or other edges. Default: the Service of this release, with its CA and tls.clientSecret.
    urls: []
    caSecret: ""               # a Secret with ca.crt; default for urls: the public CAs
    clientSecret: ""           # a Secret with tls.crt and tls.key, if the upstream requires mutual TLS
  # Like tls above. The edges have their own CA and certificate, so that they do not hold the servers' key.
  tls:
    enabled: true
    existingSecret: ""
    names: []
  # The volume of each edge's cache.
  storage:
    size: 1Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  service:
    type: ClusterIP
    annotations: {}
  # More options of "hoist edge", for example [--tenant=acme, --log-level=debug].
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
