{{- /* The defaults of values.yaml are repeated here, because "helm upgrade --reuse-values" from a chart without edges omits them. */}}
{{- if (.Values.edge).enabled }}
{{- $edge := .Values.edge }}
{{- $name := include "hoist.edgeName" . }}
{{- $selector := include "hoist.edgeSelector" . }}
{{- $labels := printf "%s\n%s" $selector (include "hoist.versionLabels" .) }}
{{- $tlsSecret := include "hoist.edgeTLSSecret" . }}
{{- $scheme := ternary "http" "https" (empty $tlsSecret) }}
{{- $pod := include "hoist.edgePod" . }}
{{- $replicas := dig "replicas" 2 $edge }}
# A StatefulSet, because the servers recognize the replacement of a crashed edge by its host name, and the cache must outlive the pod.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{- include "hoist.checkRestart" (dict "root" . "name" $name "pod" $pod "replicas" $replicas) | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with ($edge.storage).className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ ($edge.storage).size | default "1Gi" }}}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  {{- with ($edge.service).annotations }}
  annotations: {{- include "hoist.stringMap" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ ($edge.service).type | default "ClusterIP" }}
  selector: {{- $selector | nindent 4 }}
  ports:
    - {name: {{ $scheme }}, port: 7710, targetPort: api}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- if and $tlsSecret (not ($edge.tls).existingSecret) }}
---
{{ include "hoist.certificate" (dict "root" . "service" $name "names" (($edge.tls).names | default list) "labels" $labels) }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
{{ include "hoist.serviceMonitor" (dict "root" . "service" $name "labels" $labels "selector" $selector "tlsSecret" $tlsSecret) }}
{{- end }}
{{- end }}

{{- define "hoist.edgePod" -}}
{{- $edge := .Values.edge }}
{{- $selector := include "hoist.edgeSelector" . }}
{{- $labels := printf "%s\n%s" $selector (include "hoist.versionLabels" .) }}
{{- $tlsSecret := include "hoist.edgeTLSSecret" . }}
{{- $scheme := ternary "http" "https" (empty $tlsSecret) }}
{{- $urls := ($edge.upstream).urls }}
{{- $caSecret := ($edge.upstream).caSecret }}
{{- $clientSecret := ($edge.upstream).clientSecret }}
{{- $plaintext := and (not $urls) (not .Values.tls.enabled) }}
{{- if not $urls }}
{{- $urls = list (printf "%s://%s.%s.svc:7700" (ternary "http" "https" $plaintext) (include "hoist.name" .) .Release.Namespace) }}
{{- $caSecret = $caSecret | default (ternary "" (include "hoist.tlsSecret" .) $plaintext) }}
{{- $clientSecret = $clientSecret | default .Values.tls.clientSecret }}
{{- end }}
{{- $token := dict "name" "HOIST_TOKEN" "valueFrom" (dict "secretKeyRef" (dict "name" $edge.tokenSecret "key" "token")) -}}
metadata:
  labels: {{- include "hoist.podLabels" (dict "own" $labels "extra" $edge.podLabels) | nindent 4 }}
  {{- with $edge.podAnnotations }}
  annotations: {{- include "hoist.stringMap" . | nindent 4 }}
  {{- end }}
spec:
  {{- include "hoist.podSpec" (dict "root" . "placement" $edge "selector" $selector) | nindent 2 }}
  containers:
    - name: hoist
      {{- include "hoist.container" . | nindent 6 }}
      args:
        - edge
        - --http=0.0.0.0:7710
        {{- with include "hoist.metricsPort" . }}
        - --metrics-http=0.0.0.0:{{ . }}
        {{- end }}
        - --data-dir=/var/lib/hoist
        - {{ printf "--upstream=%s" (join "," $urls) | quote }}
        - {{ printf "--env=%s" (join "," $edge.environments) | quote }}
        {{- with int .Values.drainSeconds }}
        - --drain-time={{ . }}s
        {{- end }}
        {{- if $plaintext }}
        - --insecure-token
        {{- end }}
        {{- if $caSecret }}
        - --ca-file=/etc/hoist/upstream/ca.crt
        {{- end }}
        {{- if $clientSecret }}
        - --cert-file=/etc/hoist/client/tls.crt
        - --key-file=/etc/hoist/client/tls.key
        {{- end }}
        {{- if $tlsSecret }}
        - --tls-cert-file=/etc/hoist/tls/tls.crt
        - --tls-key-file=/etc/hoist/tls/tls.key
        {{- else }}
        - --behind-proxy
        {{- end }}
        {{- range $edge.extraArgs }}
        - {{ quote . }}
        {{- end }}
      env: {{- include "hoist.mergeEnv" (prepend ($edge.extraEnv | default list) $token) | trim | nindent 8 }}
      ports:
        - {name: api, containerPort: 7710}
        {{- with include "hoist.metricsPort" . }}
        - {name: metrics, containerPort: {{ . }}}
        {{- end }}
      # No probe depends on the upstream, because an edge serves its cache without it.
      startupProbe:
        httpGet: {path: /healthz, port: api, scheme: {{ upper $scheme }}}
        periodSeconds: 2
        failureThreshold: 150
      livenessProbe:
        httpGet: {path: /healthz, port: api, scheme: {{ upper $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: api, scheme: {{ upper $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 3
      {{- $resources := dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "memory" "512Mi") }}
      resources: {{- toYaml (dig "resources" $resources $edge) | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/hoist}
        {{- if $caSecret }}
        - {name: upstream-ca, mountPath: /etc/hoist/upstream, readOnly: true}
        {{- end }}
        {{- if $clientSecret }}
        - {name: client-tls, mountPath: /etc/hoist/client, readOnly: true}
        {{- end }}
        {{- if $tlsSecret }}
        - {name: tls, mountPath: /etc/hoist/tls, readOnly: true}
        {{- end }}
        {{- with $edge.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if or $caSecret $clientSecret $tlsSecret $edge.extraVolumes }}
  volumes:
    {{- with $caSecret }}
    # Only the CA: this Secret may also hold the servers' private key.
    - {name: upstream-ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
    {{- end }}
    {{- with $clientSecret }}
    - {name: client-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
    {{- with $tlsSecret }}
    - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
    {{- with $edge.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
{{- end }}
