{{- /* `helm test`: checks the API and the servers, and runs a task if the greeter is deployed. */}}
{{- include "muster.model" . }}
{{- $model := .model }}
{{- $name := print $model.name "-test" }}
{{- $health := printf "muster health --ready --url http://%s-api:8009" $model.name }}
{{- $greet := `muster submit greet --input '{"name": "Helm"}' --wait` }}
{{- $factor := int .Values.probeTimeFactor }}
{{- if gt $factor 1 }}
  {{- $health = printf "%s --timeout %ds" $health (mul 3 $factor) }}
  {{- $greet = printf "%s --wait-timeout %dm" $greet (mul 5 $factor) }}
{{- end }}
{{- $commands := list $health "muster doctor" }}
{{- range .Values.pools }}
  {{- if eq (.sample | default "") "greeter" }}{{ $commands = append $commands $greet }}{{ end }}
{{- end }}
{{- $env := dict }}
{{- include "muster.blobs" (dict "root" . "env" $env) }}
{{- include "muster.connect" (dict "root" . "env" $env "login" $model.manager) }}
{{- $pod := dict }}
{{- include "muster.volumes" (dict "root" . "into" $pod "connects" true "mountsBlobs" $model.hasVolume) }}
{{- include "muster.placement" (dict "root" . "into" $pod "mountsBlobs" $model.hasVolume) }}
{{- $labels := include "muster.podLabels" (dict "root" . "id" $name "component" "test" "labels" $pod.labels) | fromJson }}
apiVersion: v1
kind: Pod
{{ include "muster.metadata" (dict "root" . "name" $name "labels" $labels "annotations" (merge (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation") (.Values.setup.podAnnotations | default dict))) }}
spec:
  {{- include "muster.pod" (dict "root" .) | nindent 2 }}
  serviceAccountName: {{ $model.name }}
  restartPolicy: Never
  activeDeadlineSeconds: {{ mul 240 .Values.probeTimeFactor }}
  {{- with $pod.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  containers:
    - name: test
      {{- include "muster.container" (dict "root" . "image" $model.image) | nindent 6 }}
      command: [sh, -exc, {{ uniq $commands | join "\n" | toJson }}]
      {{- include "muster.env" (dict "root" . "env" $env "extras" (list .Values)) | nindent 6 }}
      volumeMounts: {{ toJson $pod.mounts }}
  volumes: {{ toJson $pod.volumes }}
