{{- include "hoist.validate" . }}
{{- if not (.Values.edge).standalone }}
{{- $name := include "hoist.name" . }}
{{- $pod := include "hoist.serverPod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "hoist.labels" . | nindent 4 }}
data:
  hoist.yaml: |
    {{- toYaml .Values.settings | nindent 4 }}
  {{- with .Values.workloads }}
  workloads.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "hoist.labels" . | nindent 4 }}
  annotations: {{- include "hoist.checkRestart" (dict "root" . "name" $name "pod" $pod "replicas" .Values.replicas) | nindent 4 }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # bootstrapping needs all servers
  minReadySeconds: 10 # lets a restarted server catch up before a rolling update stops the next
  selector:
    matchLabels: {{- include "hoist.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
{{- end }}

{{- define "hoist.serverPod" -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
metadata:
  labels: {{- include "hoist.podLabels" (dict "own" (include "hoist.labels" .) "extra" .Values.podLabels) | nindent 4 }}
  annotations:
    checksum/settings: {{ toYaml .Values.settings | sha256sum }}
    {{- with .Values.workloads }}
    checksum/workloads: {{ toYaml . | sha256sum }}
    {{- end }}
    {{- with .Values.podAnnotations }}{{ include "hoist.stringMap" . | nindent 4 }}{{ end }}
spec:
  {{- with include "hoist.serviceAccount" . }}
  serviceAccountName: {{ . | quote }}
  {{- end }}
  {{- include "hoist.podSpec" (dict "root" . "placement" .Values "selector" (include "hoist.selector" .)) | nindent 2 }}
  containers:
    - name: hoist
      {{- include "hoist.serverContainer" . | nindent 6 }}
      args: [server, --config, /etc/hoist/settings/hoist.yaml]
      env: {{- include "hoist.mergeEnv" (concat (include "hoist.env" . | fromYamlArray) (.Values.extraEnv | default list)) | trim | nindent 8 }}
      ports:
        - {name: api, containerPort: 7700}
        {{- with include "hoist.metricsPort" . }}
        - {name: metrics, containerPort: {{ . }}}
        {{- end }}
        - {name: peer, containerPort: 7701}
        - {name: gossip, containerPort: 7702}
        - {name: gossip-udp, containerPort: 7702, protocol: UDP}
      # No probe depends on a leader, because servers evaluate flags without one.
      {{- $live := dict "httpGet" (dict "path" "/healthz" "port" "api" "scheme" $scheme) }}
      {{- $ready := dict "httpGet" (dict "path" "/readyz" "port" "api" "scheme" $scheme) }}
      {{- if .Values.tls.clientSecret }}
      # The kubelet cannot present a client certificate.
      {{- $live = dict "tcpSocket" (dict "port" "api") }}
      {{- $ready = dict "exec" (dict "command" (list "/usr/bin/hoist" "health")) }}
      {{- end }}
      startupProbe:
        {{- toYaml $live | nindent 8 }}
        periodSeconds: 2
        failureThreshold: 150
      livenessProbe:
        {{- toYaml $live | nindent 8 }}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        {{- toYaml $ready | nindent 8 }}
        periodSeconds: 5
        timeoutSeconds: 3
  volumes: {{- include "hoist.serverVolumes" . | nindent 4 }}
{{- end }}
