{{/* Rules between values. values.schema.json checks each value alone. */}}
{{- define "muster.checkValues" }}
{{- range $kind := list "rabbitmq" "redis" "postgres" }}
  {{- include "muster.checkServer" (dict "root" $ "kind" $kind "values" (get $.Values $kind)) }}
{{- end }}
{{- if ne (empty .Values.rabbitmq.url) (empty .Values.rabbitmq.managementUrl) }}
  {{- fail "Set rabbitmq.url and rabbitmq.managementUrl together: logins are created through the management API." }}
{{- end }}
{{- if and .Values.postgres.url (not .Values.postgres.enabled) }}
  {{- fail "postgres.url is set, but postgres.enabled is false. Remove one of them." }}
{{- end }}
{{- if and (hasPrefix "http:" (.Values.blobs.endpoint | default "")) (ne (.Values.settings.MUSTER_INSECURE | default "") "allow") }}
  {{- fail "blobs.endpoint does not use TLS. Use https://, or set settings.MUSTER_INSECURE to allow on an isolated network." }}
{{- end }}
{{- if and .model.hasExternal (not .Values.settings.MUSTER_PREFIX) }}
  {{- fail "With an external server, set settings.MUSTER_PREFIX to a name that no other installation has, such as muster-staging. Installations with one prefix share their logins and data." }}
{{- end }}
{{- if and .Values.jaeger.enabled .Values.traces.endpoint }}
  {{- fail "Spans go to one place. Remove jaeger.enabled or traces.endpoint." }}
{{- end }}
{{- include "muster.checkSettings" (dict "path" "settings" "settings" .Values.settings "isShared" true) }}
{{- include "muster.checkSettings" (dict "path" "manager.settings" "settings" .Values.manager.settings) }}
{{- include "muster.checkSettings" (dict "path" "api.settings" "settings" .Values.api.settings) }}
{{- range $i, $pool := .Values.pools }}
  {{- include "muster.checkPool" (dict "path" (printf "pools[%d]" $i) "pool" $pool) }}
  {{- range $j, $other := $.Values.pools }}
    {{- if and (ne $i $j) (hasPrefix (print $pool.name "-") (print $other.name "-")) }}
      {{- fail (printf "An agent of the pool '%s' could impersonate one of the pool '%s', whose name begins with the same words. Rename one of them." $pool.name $other.name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range .Values.publishers }}
  {{- if has .name (list "manager" "agent") }}
    {{- fail (printf "The name '%s' is reserved. Rename that publisher." .name) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "muster.checkServer" }}
{{- $kind := .kind }}
{{- $admin := .values.admin | default dict }}
{{- if .values.url }}
  {{- range $field, $url := pick .values "url" "managementUrl" }}
    {{- if regexMatch "@|[?&](user|password)=" $url }}
      {{- fail (printf "%s.%s contains a login, which every pod would get. Move it to %s.admin." $kind $field $kind) }}
    {{- end }}
    {{- $hasTls := or (not $url) (regexMatch "^(amqps|rediss|https)|[?&](sslmode=[^d&]|ssl=true)" $url) }}
    {{- if not (or $hasTls (eq ($.root.Values.settings.MUSTER_INSECURE | default "") "allow")) }}
      {{- fail (printf "%s.%s does not use TLS. Use amqps://, https://, rediss:// or ?sslmode=verify-full, or set settings.MUSTER_INSECURE to allow on an isolated network." $kind $field) }}
    {{- end }}
  {{- end }}
  {{- if and .values.sharedLogin $admin }}
    {{- fail (printf "With %s.sharedLogin, no users are created. Remove it or %s.admin." $kind $kind) }}
  {{- end }}
  {{- if not (or .values.sharedLogin $admin.existingSecret (and $admin.username $admin.password)) }}
    {{- fail (printf "%s.url needs an administrator. Set %s.admin.existingSecret, or its username and password." $kind $kind) }}
  {{- end }}
{{- else if or .values.ca .values.sharedLogin .values.extraPorts $admin.username $admin.usernameKey }}
  {{- fail (printf "ca, sharedLogin, extraPorts and the administrator's name apply only to an external server. Set %s.url, or remove them." $kind) }}
{{- end }}
{{- end }}

{{- define "muster.checkPool" }}
{{- $path := .path }}
{{- with .pool }}
  {{- if eq (empty .image) (empty .sample) }}
    {{- fail (printf "%s needs either an image or a sample." $path) }}
  {{- end }}
  {{- if eq (.kind | default "sdk") "http" }}
    {{- if not .apiKey }}
      {{- fail (printf "%s connects over HTTP. Set its apiKey.existingSecret to a Secret with the key MUSTER_API_KEY." $path) }}
    {{- end }}
    {{- if or .login .sample .concurrency .autoscaling }}
      {{- fail (printf "%s connects over HTTP. Remove login, sample, concurrency and autoscaling, which apply only to SDK pools." $path) }}
    {{- end }}
  {{- else if or .apiKey (hasKey . "probes") }}
    {{- fail (printf "%s is an SDK pool. Remove apiKey and probes, or add kind: http." $path) }}
  {{- end }}
  {{- if and .autoscaling (hasKey . "replicas") }}
    {{- fail (printf "KEDA sets the size of %s. Remove its replicas or its autoscaling." $path) }}
  {{- end }}
  {{- /* Only the roster understands a prefix. API keys, releases and KEDA need names. */}}
  {{- $all := .capabilities }}
  {{- range .oldReleases }}{{ $all = concat $all (.capabilities | default list) }}{{ end }}
  {{- if contains "*" (join "," $all) }}
    {{- if eq (.kind | default "sdk") "http" }}
      {{- fail (printf "%s connects over HTTP, and its API key cannot have a prefix. List its capabilities by name." $path) }}
    {{- end }}
    {{- if and (or .release .oldReleases) (hasSuffix "*" (first .capabilities)) }}
      {{- fail (printf "The first capability of %s identifies its releases. Put a name before the prefixes." $path) }}
    {{- end }}
    {{- if and .autoscaling (not .autoscaling.capabilities) }}
      {{- fail (printf "KEDA cannot watch a prefix. Name the capabilities that scale %s in its autoscaling.capabilities." $path) }}
    {{- end }}
  {{- end }}
  {{- with .autoscaling }}
    {{- range .capabilities }}
      {{- if hasSuffix "*" . }}
        {{- fail (printf "KEDA cannot watch a prefix. Replace '%s' in %s.autoscaling.capabilities with names." . $path) }}
      {{- end }}
      {{- if not (regexMatch (printf "^(%s)$" (join "|" $.pool.capabilities | replace "*" ".*")) .) }}
        {{- fail (printf "%s cannot scale on '%s', which it does not offer. Add it to the pool's capabilities." $path .) }}
      {{- end }}
    {{- end }}
    {{- if and $.pool.subscriptions (eq (dig "minReplicas" 1 . | int) 0) }}
      {{- fail (printf "%s has subscriptions, whose events do not start a pod. Set its autoscaling.minReplicas to 1 or more." $path) }}
    {{- end }}
    {{- if gt (int .minReplicas) (int .maxReplicas) }}
      {{- fail (printf "%s.autoscaling.minReplicas exceeds maxReplicas. Lower it." $path) }}
    {{- end }}
  {{- end }}
  {{- include "muster.checkSettings" (dict "path" (print $path ".settings") "settings" .settings) }}
  {{- $releases := list (.release | default "") }}
  {{- range .oldReleases }}
    {{- $releases = append $releases (.release | default "") }}
    {{- include "muster.checkSettings" (dict "path" (print $path ".oldReleases.settings") "settings" .settings) }}
  {{- end }}
  {{- if ne (len $releases) (len (uniq $releases)) }}
    {{- fail (printf "%s repeats a release. In release and oldReleases, list each release once, and leave at most one unnamed." $path) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Helm deletes a Deployment before it waits for new ones. So one may leave a pool only if ready pods have its work. */}}
{{- define "muster.checkRemovals" }}
{{- $kept := list }}
{{- range .pool.deployments }}{{ $kept = append $kept .name }}{{ end }}
{{- $ready := list }}
{{- $removed := list }}
{{- range .live.items }}
  {{- if has .metadata.name $kept }}
    {{- if .status.readyReplicas }}{{ $ready = append $ready .metadata.name }}{{ end }}
  {{- else if and .spec.replicas (eq (dig "labels" "app.kubernetes.io/name" "" .metadata) $.pool.id) }}
    {{- $removed = append $removed . }}
  {{- end }}
{{- end }}
{{- range $removed }}
  {{- $takesNewWork := and .status.readyReplicas (eq (dig "annotations" "muster.dev/current" "" .metadata) "true") }}
  {{- if or (not $ready) (and $takesNewWork (not (has (first $kept) $ready))) }}
    {{- fail (printf "This upgrade would delete %s before %s has a ready pod. Add its image, and its release if it has one, to the oldReleases of the pool '%s'. Or set that pool's allowDowntime." .metadata.name (first $kept) $.pool.values.name) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The chart derives these settings from other values, on which logins, probes and policies depend too. */}}
{{- define "muster.checkSettings" }}
{{- $instead := dict
  "AMQP_URL" "rabbitmq.url" "MUSTER_AMQP_URL" "rabbitmq.url" "MUSTER_MANAGEMENT_URL" "rabbitmq.managementUrl"
  "REDIS_URL" "redis.url" "MUSTER_REDIS_URL" "redis.url" "MUSTER_POSTGRES_URL" "postgres.url"
  "MUSTER_USER" "login" "MUSTER_PASSWORD" "login" "PGUSER" "login" "PGPASSWORD" "login" "MUSTER_API_KEY" "apiKey"
  "MUSTER_BLOBS" "blobs.url" "MUSTER_LOKI_URL" "loki.url" "OTEL_EXPORTER_OTLP_ENDPOINT" "traces.endpoint"
  "MUSTER_DRAIN_MS" "drainSeconds" "MUSTER_RELEASE" "a pool's release" "WORKER_CONCURRENCY" "a pool's concurrency"
  "AGENT_ID" "a pool's name" "MUSTER_API_PORT" "the port 8009" "MUSTER_METRICS_PORT" "the port 9464" }}
{{- if not .isShared }}{{ $_ := set $instead "MUSTER_PREFIX" "the settings of all processes" }}{{ end }}
{{- range $name, $_ := .settings }}
  {{- with get $instead $name }}
    {{- fail (printf "The chart sets %s. Remove it from %s, and use %s." $name $.path .) }}
  {{- end }}
{{- end }}
{{- end }}
