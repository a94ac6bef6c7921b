{{- /*
Creates the logins and the topology, and promotes releases.

Every revision has this Job, because a hook cannot wait for servers that the same
revision creates. Upgrades and rollbacks also run it as a hook, before any Deployment changes. A hook sees the previous
revision's objects, so it brings its own Secret and network policy, and uses nothing else of the chart.
*/}}
{{- define "muster.setup.secret" }}
---
apiVersion: v1
kind: Secret
{{ include "muster.metadata" . }}
data:
  {{- range $key, $password := .root.model.passwords }}
  {{ $key }}: {{ b64enc $password | toJson }}
  {{- end }}
{{- end }}

{{- define "muster.setup.spec" }}
{{- $root := .root }}
{{- $model := $root.model }}
{{- $access := dict "SETUP_ROSTER" (toJson $model.roster) "MUSTER_MANAGEMENT_URL" $model.servers.rabbitmq.managementUrl }}
{{- $args := list "access" "apply" "--agents" "/tmp/agents.yaml" }}
{{- /* Names of users are global on a server, so a login at an external one may be another installation's. */}}
{{- if or $root.Values.passwords.rotate (not $model.hasExternal) }}{{ $args = append $args "--rotate" }}{{ end }}
{{- $awaited := list }}
{{- range $kind, $server := $model.servers }}
  {{- if not .shared }}
    {{- $_ := set $access (print (upper $kind) "_ADMIN_USER") .user }}
    {{- $_ := set $access (print (upper $kind) "_ADMIN_PASSWORD") .password }}
    {{- if ne $kind "rabbitmq" }}{{ $args = append $args (print "--" $kind) }}{{ end }}
  {{- end }}
  {{- if .isOwn }}{{ $awaited = append $awaited (printf "%s:%d" .name (first .ports | int)) }}{{ end }}
{{- end }}
{{- $_ := set $access "SETUP_WAIT_FOR" (toJson $awaited) }}
{{- if $model.servers.rabbitmq.ca }}{{ $_ := set $access "NODE_EXTRA_CA_CERTS" "/etc/muster/ca/rabbitmq.pem" }}{{ end }}
{{- range $model.logins }}{{ $_ := set $access (include "muster.variable" .user) .password }}{{ end }}
{{- include "muster.connect" (dict "root" $root "env" $access) }}
{{- $topology := dict }}
{{- include "muster.connect" (dict "root" $root "env" $topology "login" $model.manager) }}
{{- $pod := dict }}
{{- include "muster.volumes" (dict "root" $root "into" $pod "connects" true) }}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: {{ mul 1800 $root.Values.probeTimeFactor }}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{ include "muster.podLabels" (dict "root" $root "id" (print $model.name "-setup") "component" "setup") }}
      annotations: {{ $root.Values.setup.podAnnotations | default dict | toJson }}
    spec:
      {{- include "muster.pod" (dict "root" $root) | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 5
      initContainers:
        - name: access
          {{- include "muster.container" (dict "root" $root "image" $model.image) | nindent 10 }}
          command: [node, -e, {{ $root.Files.Get "files/create-logins.cjs" | toJson }}, --]
          args: {{ toJson $args }}
          {{- include "muster.env" (dict "root" $root "env" $access "secret" .secret "extras" (list $root.Values)) | nindent 10 }}
          volumeMounts: {{ toJson $pod.mounts }}
      {{- if not $model.releasedPools }}
      containers:
      {{- end }}
        - name: topology
          {{- include "muster.container" (dict "root" $root "image" $model.image) | nindent 10 }}
          args: [topology, apply, --agents, /tmp/agents.yaml]
          {{- include "muster.env" (dict "root" $root "env" $topology "secret" .secret "extras" (list $root.Values)) | nindent 10 }}
          volumeMounts: {{ toJson $pod.mounts }}
      {{- with $model.releasedPools }}
      containers:
        - name: releases
          {{- include "muster.container" (dict "root" $root "image" $model.image) | nindent 10 }}
          command: [node, -e, {{ $root.Files.Get "files/promote-releases.cjs" | toJson }}]
          {{- include "muster.env" (dict "root" $root "env" (merge (dict "SETUP_POOLS" (toJson .)) $topology) "secret" $.secret "extras" (list $root.Values)) | nindent 10 }}
          volumeMounts: {{ toJson $pod.mounts }}
      {{- end }}
      volumes: {{ toJson $pod.volumes }}
{{- end }}

{{- include "muster.model" . }}
{{- $model := .model }}
{{- $labels := dict "app.kubernetes.io/component" "setup" }}
{{- if $model.passwords }}
{{- /* Kept like the servers' volumes, which are useless without it. */}}
{{- include "muster.setup.secret" (dict "root" . "name" $model.secret "annotations" (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}
{{- $spec := include "muster.setup.spec" (dict "root" .) }}
{{- /* A Job cannot be changed, so another revision or content needs another name. */}}
{{- $name := printf "%s-setup-%d-%s" $model.name .Release.Revision (sha256sum $spec | trunc 6) }}
{{- /* Flux would otherwise create the Job again after it has expired, and so undo a manual promotion. */}}
{{- $annotations := dict "argocd.argoproj.io/hook" "Sync" "helm.toolkit.fluxcd.io/driftDetection" "disabled" }}
---
apiVersion: batch/v1
kind: Job
{{ include "muster.metadata" (dict "root" . "name" $name "labels" $labels "wave" 1 "annotations" $annotations) }}
{{- $spec }}
---
{{- /* Argo CD does not compare hooks, so a change to the Job alone would start no sync. */}}
apiVersion: v1
kind: ConfigMap
{{ include "muster.metadata" (dict "root" . "name" (print $model.name "-setup")) }}
data: { checksum: {{ sha256sum $spec | toJson }} }

{{- $events := "pre-upgrade,pre-rollback" }}
{{- range $model.servers }}
  {{- if and .isOwn $.Release.IsUpgrade (not (lookup "apps/v1" "StatefulSet" $.Release.Namespace .name)) }}{{ $events = "pre-rollback" }}{{ end }}
{{- end }}
{{- /* Argo CD would run these before the first installation too. Its sync waves give the same order. */}}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "argocd.argoproj.io/hook" "Skip" }}
{{- $before := dict "root" . "name" (print $model.name "-upgrade") "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook) }}
{{- if $model.passwords }}
{{- include "muster.setup.secret" $before }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "muster.setupPolicy" $before }}
{{- end }}
{{- /*
Helm 3 cannot roll back to a revision whose Job still exists, as it does after a failed hook. A hook of the same name
replaces that Job. Other tools would take the two for one object.
*/}}
{{- $jobs := dict $events $before.name }}
{{- if $model.live }}
  {{- $jobs = dict "pre-rollback" $name }}
  {{- if contains "pre-upgrade" $events }}{{ $_ := set $jobs "pre-upgrade" $before.name }}{{ end }}
{{- end }}
{{- range $event, $job := $jobs }}
---
apiVersion: batch/v1
kind: Job
{{ include "muster.metadata" (dict "root" $ "name" $job "labels" $labels "annotations" (merge (dict "helm.sh/hook" $event) $hook)) }}
{{- include "muster.setup.spec" (dict "root" $ "secret" $before.name) }}
{{- end }}
