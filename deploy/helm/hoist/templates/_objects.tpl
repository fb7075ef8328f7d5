{{- /* The Secret SERVICE-tls, with a CA and a certificate that are generated once. Takes root, service, labels, and additional names. */}}
{{- define "hoist.certificate" -}}
{{- $namespace := .root.Release.Namespace }}
{{- $old := lookup "v1" "Secret" $namespace (printf "%s-tls" .service) -}}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ .service }}-tls
  labels: {{- .labels | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
{{- if $old }}
  tls.crt: {{ index $old.data "tls.crt" }}
  tls.key: {{ index $old.data "tls.key" }}
  ca.crt: {{ index $old.data "ca.crt" }}
{{- else }}
{{- $inside := printf "%s.%s.svc" .service $namespace }}
{{- $names := concat (list "localhost" .service (printf "%s.%s" .service $namespace) $inside (printf "%s.cluster.local" $inside)) .names }}
{{- $ca := genCA (printf "%s CA" .service) 3650 }}
{{- $certificate := genSignedCert .service (list "127.0.0.1") $names 3650 $ca }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
  ca.crt: {{ $ca.Cert | b64enc }}
{{- end }}
{{- end }}

{{- /* The ServiceMonitor of a Service. Takes root, service, labels, selector, tlsSecret (empty without TLS) and clientSecret. */}}
{{- define "hoist.serviceMonitor" -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .service }}
  labels:
    {{- .labels | nindent 4 }}
    {{- with .root.Values.serviceMonitor.labels }}{{ include "hoist.stringMap" . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- .selector | nindent 6 }}
  namespaceSelector: {matchNames: [{{ .root.Release.Namespace | quote }}]}
  endpoints:
    - port: {{ if .tlsSecret }}https{{ else }}http{{ end }}
      path: /metrics
      interval: {{ .root.Values.serviceMonitor.interval }}
      {{- with include "hoist.metricsPort" .root }}
      # The Service finds the pods, but must not publish their metrics port.
      relabelings:
        - {action: replace, sourceLabels: [__address__], regex: "(.+):[0-9]+", targetLabel: __address__, replacement: "${1}:{{ . }}"}
      {{- end }}
      {{- if .tlsSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ .service }}.{{ .root.Release.Namespace }}.svc
        ca: {secret: {name: {{ .tlsSecret }}, key: ca.crt}}
        {{- with .clientSecret }}
        cert: {secret: {name: {{ . | quote }}, key: tls.crt}}
        keySecret: {name: {{ . | quote }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}
