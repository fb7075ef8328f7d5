{{- include "hoist.validate" . }}
{{- $name := include "hoist.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
{{- $caBundle := or (.Values.caBundle).configMap (.Values.caBundle).secret }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "hoist.labels" . | nindent 4 }}
data:
  hoist.yaml: |
    {{- toYaml .Values.settings | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "hoist.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # bootstrapping needs all servers
  minReadySeconds: 10 # lets a restarted server catch up before a rolling update stops the next
  selector:
    matchLabels: {{- include "hoist.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "hoist.labels" . | nindent 8 }}
      annotations:
        checksum/settings: {{ toYaml .Values.settings | sha256sum }}
        {{- with .Values.podAnnotations }}{{ include "hoist.stringMap" . | nindent 8 }}{{ end }}
    spec:
      {{- with include "hoist.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false # hoist reads variables that start with HOIST_ as settings
      terminationGracePeriodSeconds: {{ add 60 (int .Values.drainSeconds) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- include "hoist.stringMap" . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "hoist.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: hoist
          image: {{ include "hoist.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server, --config, /etc/hoist/settings/hoist.yaml]
          env: {{- include "hoist.containerEnv" . | trim | nindent 12 }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: api, containerPort: 7700}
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
            {{- toYaml $live | nindent 12 }}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            {{- toYaml $live | nindent 12 }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            {{- toYaml $ready | nindent 12 }}
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/hoist}
            - {name: settings, mountPath: /etc/hoist/settings, readOnly: true}
            - {name: gossip, mountPath: /etc/hoist/gossip, readOnly: true}
            {{- if (.Values.secretsKey).existingSecret }}
            - {name: secrets-key, mountPath: /etc/hoist/secrets-key, readOnly: true}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/hoist/tls, readOnly: true}
            {{- end }}
            {{- if .Values.tls.clientSecret }}
            - {name: client-tls, mountPath: /etc/hoist/client, readOnly: true}
            {{- end }}
            {{- if $caBundle }}
            - {name: ca-bundle, mountPath: /etc/hoist/ca-bundle, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: settings, configMap: {name: {{ $name }}}}
        - {name: gossip, secret: {secretName: {{ include "hoist.gossipSecret" . }}, defaultMode: 0440}}
        {{- with (.Values.secretsKey).existingSecret }}
        - {name: secrets-key, secret: {secretName: {{ . | quote }}, defaultMode: 0440}}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - {name: tls, secret: {secretName: {{ include "hoist.tlsSecret" . }}, defaultMode: 0440}}
        {{- end }}
        {{- with .Values.tls.clientSecret }}
        - {name: client-tls, secret: {secretName: {{ . | quote }}, defaultMode: 0440}}
        {{- end }}
        {{- if $caBundle }}
        - name: ca-bundle
          {{ ternary "secret" "configMap" (empty .Values.caBundle.configMap) }}:
            {{ ternary "secretName" "name" (empty .Values.caBundle.configMap) }}: {{ $caBundle | quote }}
            items: [{key: {{ .Values.caBundle.key | default "ca.crt" | quote }}, path: ca.crt}]
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
