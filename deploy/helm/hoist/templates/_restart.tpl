{{- /*
Rejects an upgrade that changes the pod template of a StatefulSet while one of its pods is not ready. Under podManagementPolicy Parallel,
Kubernetes would stop the next pod regardless, and a PodDisruptionBudget does not apply. Takes root, name, replicas, and pod: the template.

Returns the annotation with which the next upgrade recognizes an unchanged template. The installed template itself cannot be compared,
because the API server adds defaults to it. lookup finds nothing if the chart is only rendered.
*/}}
{{- define "hoist.checkRestart" -}}
{{- $checksum := fromYaml .pod | toJson | sha256sum }}
{{- $installed := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name | default dict }}
{{- $restarts := and (hasKey $installed "status") (ne $checksum (dig "metadata" "annotations" "checksum/pod" "" $installed)) }}
{{- /* A pod that the upgrade removes need not be ready: a server exits once it is removed from the cluster. */}}
{{- $needed := min (dig "spec" "replicas" 0 $installed) .replicas }}
{{- $ready := dig "status" "readyReplicas" 0 $installed | int }}
{{- $revision := toString .root.Release.Revision }}
{{- $forced := has (include "hoist.string" .root.Values.forceRestart) (list "true" $revision) }}
{{- if and $restarts (lt $ready $needed) (not $forced) }}
{{- fail (printf "this upgrade would restart the pods of %s while only %d of %d are ready, which can stop all writes or all edges: wait until kubectl get statefulset %s shows all as ready; if this upgrade is the repair, add --set forceRestart=%s" .name $ready $needed .name $revision) }}
{{- end -}}
checksum/pod: {{ quote $checksum }}
{{- end }}
