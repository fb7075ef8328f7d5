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
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "hoist.name" .) | default dict }}
{{- $running := dig "spec" "replicas" 0 $installed | int }}
{{- $replicas := int .Values.replicas }}
{{- if and (gt $replicas 0) (lt $replicas (sub $running 1)) }}
{{- fail (printf "replicas cannot go from %d to %d in one step, because the cluster could lose its quorum: run hoist cluster remove %s-%d, set replicas=%d, and repeat that for each server" $running $replicas (include "hoist.name" .) (sub $running 1) (sub $running 1)) }}
{{- end }}
{{- if and .Values.extraEnv (not (kindIs "slice" .Values.extraEnv)) }}
{{- fail "invalid extraEnv: expected a list, such as [{name: AWS_REGION, value: eu-west-1}]" }}
{{- end }}
{{- include "hoist.checkVolumeSize" (dict "installed" $installed "value" "storage.size" "size" .Values.storage.size) }}
{{- if (.Values.edge).enabled }}
{{- $edges := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "hoist.edgeName" .) | default dict }}
{{- include "hoist.checkVolumeSize" (dict "installed" $edges "value" "edge.storage.size" "size" ((.Values.edge.storage).size | default "1Gi")) }}
{{- end }}
{{- if and (.Values.recovery).enabled (or (eq $replicas 0) (.Values.edge).standalone) }}
{{- fail "recovery.enabled requires servers, because each Job uses the volume of one: set replicas to the size of the cluster, without edge.standalone" }}
{{- end }}
{{- if (.Values.edge).standalone }}
{{- if not (and .Values.edge.enabled (.Values.edge.upstream).urls) }}
{{- fail "edge.standalone requires edge.enabled=true and edge.upstream.urls" }}
{{- end }}
{{- if $installed }}
{{- fail "edge.standalone would delete the servers of this release: install standalone edges as another release" }}
{{- end }}
{{- end }}
{{- if (.Values.edge).enabled }}{{ include "hoist.validateEdge" .Values.edge }}{{ end }}
{{- end }}

{{- define "hoist.validateEdge" -}}
{{- if not .tokenSecret }}
{{- fail "edge.enabled requires edge.tokenSecret: a Secret whose key \"token\" holds the output of hoist token create --kind edge" }}
{{- end }}
{{- if not .environments }}
{{- fail "edge.enabled requires edge.environments, such as [production]" }}
{{- end }}
{{- $extraArgs := .extraArgs | default list }}
{{- range (.upstream).urls }}
{{- if not (or (hasPrefix "https://" .) (has "--insecure-token" $extraArgs)) }}
{{- fail (printf "invalid edge.upstream.urls %q: expected https://, or --insecure-token in edge.extraArgs on a trusted network" .) }}
{{- end }}
{{- end }}
{{- range $extraArgs }}
{{- if hasPrefix "--tls-client-ca-file" . }}
{{- fail "--tls-client-ca-file in edge.extraArgs is not supported, because the probes have no client certificate: require mutual TLS at a proxy" }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Rejects another size for the volumes of an installed StatefulSet.
Sizes with different units may be equal, so those are left to the API server. */}}
{{- define "hoist.checkVolumeSize" -}}
{{- range dig "spec" "volumeClaimTemplates" list .installed }}
{{- $old := toString .spec.resources.requests.storage }}
{{- $new := include "hoist.string" $.size }}
{{- if and (ne $old $new) (eq (trimAll "0123456789" $old) (trimAll "0123456789" $new)) }}
{{- fail (printf "%s cannot go from %s to %s, because the volumes of a StatefulSet are immutable: expand each claim, run kubectl delete statefulset %s --cascade=orphan, and repeat this upgrade (docs/operations/runbooks.md#growing-a-disk)" $.value $old $new $.installed.metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
