# Runs "hoist operator" for the FlagSets of one namespace. Set the image. The server address and the CA Secret match
# "helm install flags deploy/helm/hoist" in the same namespace. The operator signs in with its service account, which needs a
# binding in the servers' workloads_file; see docs/guides/workload-identity.md.
apiVersion: v1
kind: ServiceAccount
metadata: {name: hoist-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hoist-operator}
rules:
  - {apiGroups: [hoistflags.github.io], resources: [flagsets], verbs: [list, watch, patch]}
  - {apiGroups: [hoistflags.github.io], resources: [flagsets/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hoist-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hoist-operator}
subjects: [{kind: ServiceAccount, name: hoist-operator}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hoist-operator}
spec:
  replicas: 1
  strategy: {type: Recreate} # two replicas would open each change request twice
  selector:
    matchLabels: {app.kubernetes.io/name: hoist-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hoist-operator}
    spec:
      serviceAccountName: hoist-operator
      enableServiceLinks: false # hoist reads variables that start with HOIST_ as settings
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: operator
          image: registry.example.com/hoist:v1.2.3
          args: [operator]
          env:
            - {name: HOIST_ADDR, value: "https://flags-hoist:7700"}
            - {name: HOIST_CA_FILE, value: /etc/hoist/tls/ca.crt}
            - {name: HOIST_ID_TOKEN_FILE, value: /var/run/secrets/hoist/token}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: authority, mountPath: /etc/hoist/tls, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/hoist, readOnly: true}
      volumes:
        - {name: authority, secret: {secretName: flags-hoist-tls, items: [{key: ca.crt, path: ca.crt}]}}
        - {name: identity, projected: {sources: [{serviceAccountToken: {path: token, audience: flags-hoist, expirationSeconds: 600}}]}}
