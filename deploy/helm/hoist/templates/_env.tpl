{{- /* The environment variables that the chart sets. A HOIST_SERVER__ variable overrides the same key in settings. */}}
{{- define "hoist.env" -}}
{{- $name := include "hoist.name" . }}
{{- $domain := printf "%s-servers.%s.svc" $name .Release.Namespace }}
{{- $join := list }}
{{- range until (int .Values.replicas) }}
{{- $join = append $join (printf "%s-%d.%s:7702" $name . $domain) }}
{{- end }}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
- {name: HOIST_SERVER__NODE_NAME, value: $(POD_NAME)}
- {name: HOIST_SERVER__DATA_DIR, value: /var/lib/hoist}
- {name: HOIST_SERVER__BOOTSTRAP_EXPECT, value: {{ .Values.replicas | quote }}}
- {name: HOIST_SERVER__JOIN, value: {{ join "," $join | quote }}}
{{- /* Both IP families work: 0.0.0.0 listens on both, and hoist also accepts an IPv4 address in brackets. */}}
- {name: HOIST_SERVER__HTTP, value: "0.0.0.0:7700"}
- {name: HOIST_SERVER__HTTP_ADVERTISE, value: "$(POD_NAME).{{ $domain }}:7700"}
{{- with include "hoist.metricsPort" . }}
- {name: HOIST_SERVER__METRICS_HTTP, value: "0.0.0.0:{{ . }}"}
{{- end }}
- {name: HOIST_SERVER__PEER, value: "[$(POD_IP)]:7701"}
- {name: HOIST_SERVER__GOSSIP, value: "[$(POD_IP)]:7702"}
- {name: HOIST_SERVER__GOSSIP_KEY_FILE, value: /etc/hoist/gossip/key}
{{- if (.Values.secretsKey).existingSecret }}
- {name: HOIST_SERVER__SECRETS_KEY_FILE, value: /etc/hoist/secrets-key/key}
{{- end }}
{{- if .Values.workloads }}
- {name: HOIST_SERVER__WORKLOADS_FILE, value: /etc/hoist/settings/workloads.yaml}
{{- end }}
{{- with int .Values.drainSeconds }}
- {name: HOIST_SERVER__DRAIN_TIME, value: {{ . }}s}
{{- end }}
{{- if or (.Values.caBundle).configMap (.Values.caBundle).secret }}
- {name: HOIST_SERVER__OUTBOUND_CA_FILE, value: /etc/hoist/ca-bundle/ca.crt}
{{- end }}
{{- if .Values.tls.enabled }}
- {name: HOIST_SERVER__TLS_CERT_FILE, value: /etc/hoist/tls/tls.crt}
- {name: HOIST_SERVER__TLS_KEY_FILE, value: /etc/hoist/tls/tls.key}
{{- else }}
- {name: HOIST_SERVER__BEHIND_PROXY, value: "true"}
{{- end }}
{{- /* For commands in the container, such as: kubectl exec flags-hoist-0 -- hoist cluster status */}}
- {name: HOIST_ADDR, value: "{{ ternary "https" "http" .Values.tls.enabled }}://127.0.0.1:7700"}
{{- if .Values.tls.enabled }}
- {name: HOIST_CA_FILE, value: /etc/hoist/tls/ca.crt}
{{- end }}
{{- if .Values.tls.clientSecret }}
- {name: HOIST_CERT_FILE, value: /etc/hoist/client/tls.crt}
- {name: HOIST_KEY_FILE, value: /etc/hoist/client/tls.key}
{{- end }}
{{- end }}

{{- /*
Renders a list of variables: the chart's, followed by extraEnv. Server-side apply rejects duplicate names, so a later entry
replaces a variable of the same name. It keeps that variable's position, because $(NAME) can only refer to an earlier variable.
*/}}
{{- define "hoist.mergeEnv" -}}
{{- $names := list }}
{{- $byName := dict }}
{{- range . }}
{{- $names = append $names (required "every entry of extraEnv needs a name" .name) }}
{{- $_ := set $byName .name . }}
{{- end }}
{{- range uniq $names }}
{{- $variable := get $byName . }}
{{- if kindIs "invalid" $variable.value }}
- {{ toJson $variable }}
{{- else }}
- {name: {{ if regexMatch "^HOIST_[A-Z_]+$" . }}{{ . }}{{ else }}{{ quote . }}{{ end }}, value: {{ include "hoist.string" $variable.value | quote }}}
{{- end }}
{{- end }}
{{- end }}
