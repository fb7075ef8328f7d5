{{- /*
Each Job is the template of a CronJob that never runs by itself. A Job or a hook in the chart would run again whenever a tool applies the
same values: after --reuse-values, a rollback, or a GitOps sync.
*/}}
{{- if (.Values.recovery).enabled }}
{{- $name := include "hoist.name" . }}
{{- $labels := printf "%s\n%s" (include "hoist.recoverySelector" .) (include "hoist.versionLabels" .) }}
{{- $recover := list "cluster" "recover" "--data-dir=/var/lib/hoist" "--freeze" }}
{{- $jobs := dict
  "doctor" (list "doctor" "--data-dir=/var/lib/hoist")
  "preview" $recover
  "recover" (concat $recover (list "--force-new-cluster" "--yes")) }}
{{- range $ordinal := until (int .Values.replicas) }}
{{- $server := printf "%s-%d" $name $ordinal }}
{{- $env := concat (include "hoist.env" $ | fromYamlArray) ($.Values.extraEnv | default list) (list (dict "name" "POD_NAME" "value" $server)) }}
{{- range $job, $args := $jobs }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "hoist.recoveryName" $ }}-{{ $job }}-{{ $ordinal }}
  labels: {{- $labels | nindent 4 }}
spec:
  suspend: true
  schedule: "0 0 31 2 *" # February 31, so that resuming the CronJob starts nothing either
  jobTemplate:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels: {{- include "hoist.podLabels" (dict "own" $labels "extra" $.Values.podLabels) | nindent 12 }}
          {{- with $.Values.podAnnotations }}
          annotations: {{- include "hoist.stringMap" . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          {{- with include "hoist.serviceAccount" $ }}
          serviceAccountName: {{ . | quote }}
          {{- end }}
          {{- include "hoist.podSpec" (dict "root" $ "placement" $.Values "selector" (include "hoist.selector" $)) | nindent 10 }}
          containers:
            - name: hoist
              {{- include "hoist.serverContainer" $ | nindent 14 }}
              args: {{ toJson $args }}
              env: {{- include "hoist.mergeEnv" $env | trim | nindent 16 }}
          volumes:
            - {name: data, persistentVolumeClaim: {claimName: data-{{ $server }}}}
            {{- include "hoist.serverVolumes" $ | nindent 12 }}
{{- end }}
{{- end }}
{{- end }}
