{{/* The labels that select the pods of `id`. */}}
{{- define "muster.selector" }}
{{- dict "app.kubernetes.io/name" .id "app.kubernetes.io/instance" .root.Release.Name | toJson }}
{{- end }}

{{/* `name`, and optionally `labels` and `annotations`. Argo CD applies lower values of `wave` first. */}}
{{- define "muster.metadata" -}}
{{- $labels := dict "app.kubernetes.io/instance" .root.Release.Name "app.kubernetes.io/part-of" "muster" "app.kubernetes.io/managed-by" .root.Release.Service }}
{{- $annotations := merge dict (.annotations | default dict) }}
{{- with .wave }}{{ $_ := set $annotations "argocd.argoproj.io/sync-wave" (toString .) }}{{ end -}}
metadata:
  name: {{ toJson .name }}
  namespace: {{ toJson .root.Release.Namespace }}
  labels: {{ merge $labels (.labels | default dict) | toJson }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "muster.podLabels" }}
{{- merge (include "muster.selector" . | fromJson) (dict "app.kubernetes.io/component" .component "app.kubernetes.io/part-of" "muster") (.labels | default dict) | toJson }}
{{- end }}

{{/* The fields that every pod has. `user` and `group` default to those of Muster's images. */}}
{{- define "muster.pod" -}}
{{- $values := .values | default dict -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .root.Values.platformAssignsUsers }}
  runAsUser: {{ .user | default 10001 }}
  runAsGroup: {{ .group | default 10001 }}
  fsGroup: {{ .group | default 10001 }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $values $field | default (get $.root.Values $field) }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that every container has. */}}
{{- define "muster.container" -}}
image: {{ toJson .image }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- $resources := .resources | default dict }}
{{- $limits := merge dict ($resources.limits | default dict) }}
{{- $requests := merge dict ($resources.requests | default dict) }}
{{- /* A default beside a given value could put the request above the limit. */}}
{{- if not (or $limits.memory $requests.memory) }}
  {{- $_ := set $limits "memory" "512Mi" }}
  {{- $_ := set $requests "memory" "192Mi" }}
{{- end }}
{{- if not (or $limits.cpu $requests.cpu) }}{{ $_ := set $requests "cpu" "100m" }}{{ end }}
resources: {{ dict "requests" $requests "limits" $limits | toJson }}
{{- end }}

{{/*
Adds to .env what a process needs to reach the servers, with `login` if there is one. A value is a string, or the name and
key of a Secret.
*/}}
{{- define "muster.connect" }}
{{- $env := .env }}
{{- $model := .root.model }}
{{- $_ := set $env "MUSTER_REQUIRE_SERVERS" "true" }}
{{- $_ := set $env "MUSTER_IDENTITY" "required" }}
{{- range $kind, $server := $model.servers }}
  {{- $_ := set $env .setting (.shared | default .url) }}
  {{- if .isOwn }}{{ $_ := set $env "MUSTER_INSECURE" "allow" }}{{ end }}
  {{- if .ca }}{{ $_ := set $env .caSetting (printf "/etc/muster/ca/%s.pem" $kind) }}{{ end }}
{{- end }}
{{- if $model.servers.postgres }}{{ $_ := set $env "MUSTER_DEFAULT_RETENTION_MS" "2592000000" }}{{ end }}
{{- with .login }}
  {{- $_ := set $env "MUSTER_USER" .user }}
  {{- $_ := set $env "MUSTER_PASSWORD" .password }}
  {{- if and $model.servers.postgres (not $model.servers.postgres.shared) }}
    {{- $_ := set $env "PGUSER" .user }}
    {{- $_ := set $env "PGPASSWORD" .password }}
  {{- end }}
{{- end }}
{{- range $name, $value := .root.Values.settings }}{{ $_ := set $env $name $value }}{{ end }}
{{- end }}

{{/* Adds the blob store to .env. AWS_REGION is declared only with a value: otherwise EKS would not inject its own. */}}
{{- define "muster.blobs" }}
{{- $blobs := .root.Values.blobs }}
{{- if .root.model.hasVolume }}{{ $_ := set .env "MUSTER_BLOBS" "file:///var/lib/muster/blobs" }}{{ end }}
{{- if $blobs.url }}
  {{- $_ := set .env "MUSTER_BLOBS" $blobs.url }}
  {{- with $blobs.region }}{{ $_ := set $.env "AWS_REGION" . }}{{ end }}
  {{- with $blobs.endpoint }}{{ $_ := set $.env "AWS_ENDPOINT_URL_S3" . }}{{ end }}
  {{- if $blobs.existingSecret }}
    {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}{{ $_ := set $.env . (dict "name" $blobs.existingSecret "key" .) }}{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Renders .env, followed by `env` and `envFrom` of each of `extras`. The last variable of a name wins. Kubernetes expands
$(NAME) in values, so each $ in .env is doubled. `secret` replaces the name of the chart's Secret.
*/}}
{{- define "muster.env" -}}
{{- $own := dict }}
{{- $order := list }}
{{- $from := list }}
{{- range .extras }}
  {{- range .env }}
    {{- $_ := set $own .name . }}
    {{- $order = append (without $order .name) .name }}
  {{- end }}
  {{- $from = concat $from (.envFrom | default list) }}
{{- end -}}
env:
{{- range $name, $value := .env }}
  {{- if hasKey $own $name }}
  {{- else if kindIs "string" $value }}
  - { name: {{ toJson $name }}, value: {{ replace "$" "$$" $value | toJson }} }
  {{- else if $value.fieldRef }}
  - { name: {{ toJson $name }}, valueFrom: {{ toJson $value }} }
  {{- else }}
  {{- $secret := and $.secret (eq $value.name $.root.model.secret) | empty | ternary $value.name $.secret }}
  - { name: {{ toJson $name }}, valueFrom: { secretKeyRef: { name: {{ toJson $secret }}, key: {{ toJson $value.key }} } } }
  {{- end }}
{{- end }}
{{- range $order }}
  - {{ get $own . | toJson }}
{{- end }}
{{- with $from }}
envFrom: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Sets .into.volumes and .into.mounts: /tmp, and if the pod `connects`, the servers' authorities. */}}
{{- define "muster.volumes" }}
{{- $values := .values | default dict }}
{{- $volumes := list (dict "name" "tmp" "emptyDir" (dict "sizeLimit" ($values.tmpSize | default "1Gi"))) }}
{{- $mounts := list (dict "name" "tmp" "mountPath" "/tmp") }}
{{- $authorities := list }}
{{- range $kind, $server := .root.model.servers }}
  {{- with .ca }}
    {{- $authorities = append $authorities (dict "secret" (dict "name" .name "items" (list (dict "key" .key "path" (print $kind ".pem"))))) }}
  {{- end }}
{{- end }}
{{- if and .connects $authorities }}
  {{- $volumes = append $volumes (dict "name" "ca" "projected" (dict "sources" $authorities)) }}
  {{- $mounts = append $mounts (dict "name" "ca" "mountPath" "/etc/muster/ca" "readOnly" true) }}
{{- end }}
{{- if .mountsBlobs }}
  {{- $volumes = append $volumes (dict "name" "blobs" "persistentVolumeClaim" (dict "claimName" (print .root.model.name "-blobs"))) }}
  {{- $mounts = append $mounts (dict "name" "blobs" "mountPath" "/var/lib/muster/blobs") }}
{{- end }}
{{- $_ := set .into "volumes" (concat $volumes ($values.volumes | default list)) }}
{{- $_ := set .into "mounts" (concat $mounts ($values.volumeMounts | default list)) }}
{{- end }}

{{/* Sets .into.labels and .into.affinity. A ReadWriteOnce volume attaches to one node, so its pods must share that node. */}}
{{- define "muster.placement" }}
{{- $affinity := deepCopy (.affinity | default dict) }}
{{- $labels := dict }}
{{- if and .mountsBlobs (eq .root.Values.blobs.volume.accessMode "ReadWriteOnce") }}
  {{- $_ := set $labels "muster.dev/volume" (print .root.model.name "-blobs") }}
  {{- $field := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $pods := $affinity.podAffinity | default dict }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (deepCopy $labels)) }}
  {{- $_ := set $affinity "podAffinity" (set $pods $field (append (get $pods $field | default list) $term)) }}
{{- end }}
{{- $_ := set .into "labels" $labels }}
{{- $_ := set .into "affinity" $affinity }}
{{- end }}
