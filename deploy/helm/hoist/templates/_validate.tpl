{{- /* Rejects values that would be ignored, or would produce pods that never become ready. */}}
{{- define "hoist.validate" -}}
{{- $drain := include "hoist.string" (.Values.drainSeconds | default 0) }}
{{- if not (regexMatch "^(0|[1-9][0-9]*)$" $drain) }}
{{- fail (printf "invalid drainSeconds %q: expected a whole number of seconds, such as 15" $drain) }}
{{- end }}
{{- if (.Values.settings).drain_time }}
{{- fail "settings.drain_time is not supported: set drainSeconds, which also extends the termination grace period" }}
{{- end }}
{{- if and (.Values.settings).tls_client_ca_file (not .Values.tls.clientSecret) }}
{{- fail "settings.tls_client_ca_file requires tls.clientSecret: the probes need a client certificate" }}
{{- end }}
{{- if and .Values.tls.clientSecret (not .Values.tls.enabled) }}
{{- fail "tls.clientSecret requires tls.enabled=true" }}
{{- end }}
{{- if and (.Values.caBundle).configMap (.Values.caBundle).secret }}
{{- fail "caBundle.configMap and caBundle.secret are mutually exclusive: put all CAs in one bundle" }}
{{- end }}
{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations requires serviceAccount.create=true; annotate an existing service account with kubectl" }}
{{- end }}
{{- /* lookup finds nothing if the chart is only rendered. Stopping all servers is allowed, because they remain members. */}}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "hoist.name" .) | default dict) | int }}
{{- $replicas := int .Values.replicas }}
{{- if and (gt $replicas 0) (lt $replicas (sub $running 1)) }}
{{- fail (printf "replicas cannot go from %d to %d in one step, because the cluster could lose its quorum: run hoist cluster remove %s-%d, set replicas=%d, and repeat that for each server" $running $replicas (include "hoist.name" .) (sub $running 1) (sub $running 1)) }}
{{- end }}
{{- if and .Values.extraEnv (not (kindIs "slice" .Values.extraEnv)) }}
{{- fail "invalid extraEnv: expected a list, such as [{name: AWS_REGION, value: eu-west-1}]" }}
{{- end }}
{{- end }}
