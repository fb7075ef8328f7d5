{{- /* "helm upgrade --reuse-values" omits values that an earlier chart lacked, so templates read them as (.Values.a).b. */}}

{{- /* A release name may contain dots, a Service name may not. */}}
{{- define "hoist.name" -}}
{{ ternary .Release.Name (printf "%s-hoist" .Release.Name) (contains "hoist" .Release.Name) | replace "." "-" | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- /* Formats a scalar as a string. toString would print large numbers with an exponent. */}}
{{- define "hoist.string" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- /* Renders a map for labels, annotations and selectors, whose values Kubernetes accepts only as strings. */}}
{{- define "hoist.stringMap" -}}
{{- $strings := dict }}
{{- range $key, $value := . }}{{ $_ := set $strings $key (include "hoist.string" $value) }}{{ end }}
{{- toYaml $strings }}
{{- end }}

{{- /* A label value has at most 63 letters, digits, dots, hyphens and underscores, and starts and ends with a letter or digit. */}}
{{- define "hoist.labelValue" -}}
{{ regexReplaceAll "[^A-Za-z0-9._-]" . "_" | trunc 63 | trimAll "._-" | quote }}
{{- end }}

{{- define "hoist.tag" -}}
{{ include "hoist.string" (.Values.image.tag | default "") | splitList "@" | first | default .Chart.AppVersion }}
{{- end }}

{{- /* The digest is in image.digest, or follows the tag as in v1.2.3@sha256:…. */}}
{{- define "hoist.image" -}}
{{- $digests := include "hoist.string" (.Values.image.tag | default "") | splitList "@" | rest }}
{{- $digests = append $digests .Values.image.digest | compact | uniq }}
{{- if gt (len $digests) 1 }}{{ fail "image.tag and image.digest specify different digests: remove one" }}{{ end }}
{{- .Values.image.repository }}:{{ include "hoist.tag" . }}
{{- range $digests }}
{{- if not (regexMatch "^(sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$" (toString .)) }}
{{- fail (printf "invalid image.digest %q: expected sha256: and 64 hex digits" (toString .)) }}
{{- end }}@{{ . }}
{{- end }}
{{- end }}

{{- define "hoist.selector" -}}
app.kubernetes.io/name: hoist
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hoist.labels" -}}
{{ include "hoist.selector" . }}
{{ include "hoist.versionLabels" . }}
{{- end }}

{{- /* Takes the chart's labels as YAML in "own", and the value podLabels in "extra". */}}
{{- define "hoist.podLabels" -}}
{{ if .extra }}{{ include "hoist.stringMap" (merge (fromYaml .own) .extra) }}{{ else }}{{ .own }}{{ end }}
{{- end }}

{{- /* Edges and Jobs have another name label, because the servers' selector is immutable and must not match their pods. */}}
{{- define "hoist.edgeSelector" -}}
app.kubernetes.io/name: hoist-edge
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hoist.recoverySelector" -}}
app.kubernetes.io/name: hoist-recovery
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hoist.versionLabels" -}}
app.kubernetes.io/version: {{ include "hoist.labelValue" (include "hoist.tag" .) }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "hoist.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{- define "hoist.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary (include "hoist.name" .) "" (not (empty (.Values.serviceAccount).create))) }}
{{- end }}

{{- define "hoist.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "hoist.name" .)) }}
{{- end }}

{{- define "hoist.gossipSecret" -}}
{{ .Values.gossip.existingSecret | default (printf "%s-gossip" (include "hoist.name" .)) }}
{{- end }}

{{- /* The name of a StatefulSet has at most 52 characters, because it becomes part of a label of its pods. */}}
{{- define "hoist.edgeName" -}}
{{ include "hoist.name" . | trunc 47 | trimSuffix "-" }}-edge
{{- end }}

{{- /* The name of a CronJob has at most 52 characters, including a suffix such as -recover-10. */}}
{{- define "hoist.recoveryName" -}}
{{ include "hoist.name" . | trunc 41 | trimSuffix "-" }}
{{- end }}

{{- /* Empty if the edges serve without TLS. */}}
{{- define "hoist.edgeTLSSecret" -}}
{{- if dig "tls" "enabled" true .Values.edge }}
{{- (.Values.edge.tls).existingSecret | default (printf "%s-tls" (include "hoist.edgeName" .)) }}
{{- end }}
{{- end }}

{{- /* Empty if there is no metrics listener. The default is repeated here for --reuse-values. */}}
{{- define "hoist.metricsPort" -}}
{{ with int (ternary .Values.metricsPort 7703 (hasKey .Values "metricsPort")) }}{{ . }}{{ end }}
{{- end }}
