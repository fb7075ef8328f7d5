# An edge in Kubernetes sets the weights of the HTTPRoute "shop". It expects a Gateway "web" and the Services shop-v1 and shop-v2. Set the
# image. The address and the Secret with the authority are those that "helm install flags deploy/helm/hoist" makes in the same namespace.
#
#   hoist route create shop --flag checkout --user cookie:uid --to stable=shop-v1,canary=shop-v2
#   kubectl create secret generic hoist-gateway --from-literal token=$(hoist token create --kind edge -e dev --name gateway)
#   kubectl apply -f kubernetes.yaml
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop}
spec:
  parentRefs: [{name: web}]
  rules:
    # hoist leaves a rule with one target alone.
    - matches: [{headers: [{name: X-Canary, value: always}]}]
      backendRefs: [{name: shop-v2, port: 80}]
    - backendRefs:
        - {name: shop-v1, port: 80, weight: 100}
        - {name: shop-v2, port: 80, weight: 0}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: hoist-gateway}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hoist-gateway}
rules:
  - {apiGroups: [gateway.networking.k8s.io], resources: [httproutes], resourceNames: [shop], verbs: [get, patch]}
  - {apiGroups: [""], resources: [services], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hoist-gateway}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hoist-gateway}
subjects: [{kind: ServiceAccount, name: hoist-gateway}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: hoist-gateway}
data:
  proxies.yaml: |
    web: {kind: gateway, routes: [shop]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hoist-gateway}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: hoist-gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hoist-gateway}
    spec:
      serviceAccountName: hoist-gateway
      enableServiceLinks: false # variables that begin with HOIST_ are settings
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: edge
          image: registry.example.com/hoist:v1.2.3
          args: [edge, "--upstream=https://flags-hoist:7700", --env=dev, --data-dir=/data/edge, --proxies-file=/etc/hoist/edge/proxies.yaml]
          env:
            - {name: HOIST_CA_FILE, value: /etc/hoist/tls/ca.crt}
            - {name: HOIST_TOKEN, valueFrom: {secretKeyRef: {name: hoist-gateway, key: token}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: proxies, mountPath: /etc/hoist/edge, readOnly: true}
            - {name: authority, mountPath: /etc/hoist/tls, readOnly: true}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: proxies, configMap: {name: hoist-gateway}}
        - {name: authority, secret: {secretName: flags-hoist-tls, items: [{key: ca.crt, path: ca.crt}]}}
