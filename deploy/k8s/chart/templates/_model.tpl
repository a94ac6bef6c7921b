{{/*
Derives names, addresses, logins and workloads from the values, as .model. It is computed once per rendering, so that all
templates see the same generated passwords.
*/}}
{{- define "muster.model" }}
{{- if not .model }}
  {{- $name := include "muster.name" . }}
  {{- $_ := set . "model" (dict "name" $name "secret" (print $name "-passwords") "passwords" dict "keys" dict) }}
  {{- $_ := set .model "prefix" (.Values.settings.MUSTER_PREFIX | default "muster") }}
  {{- /* `helm upgrade --reuse-values` omits the defaults of new values. */}}
  {{- $_ := set .Values "probeTimeFactor" (.Values.probeTimeFactor | default 1) }}
  {{- $_ := set .model "stored" dict }}
  {{- if not .Values.passwords.existingSecret }}
    {{- include "muster.model.stored" . }}
  {{- end }}
  {{- /* Empty without a cluster, as in `helm template` and Argo CD. */}}
  {{- $_ := set .model "live" (lookup "apps/v1" "Deployment" .Release.Namespace "") }}
  {{- $_ := set .model "hasExternal" (or .Values.rabbitmq.url .Values.redis.url .Values.postgres.url | empty | not) }}
  {{- include "muster.checkValues" . }}
  {{- include "muster.model.servers" . }}
  {{- include "muster.model.workloads" . }}
  {{- /* A removed pool leaves its login, and a removed server its volume. Both need their password when they return. */}}
  {{- range $key, $stored := .model.stored }}
    {{- $isOfLogin := and (hasPrefix "MUSTER_" $key) (not (hasKey $.model.keys $key)) }}
    {{- if or $isOfLogin (has $key (list "RABBITMQ_PASSWORD" "REDIS_PASSWORD" "POSTGRES_PASSWORD")) }}
      {{- $_ := merge $.model.passwords (dict $key (b64dec $stored)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
New passwords derive from SEED, because a rollback or a failed upgrade forgets them while the servers keep their logins.
For the same reason, a Secret from before the seed must give the same seed each time.
*/}}
{{- define "muster.model.stored" }}
{{- $seed := randAlphaNum 40 }}
{{- with lookup "v1" "Secret" .Release.Namespace .model.secret }}
  {{- $_ := set $.model "stored" (.data | default dict) }}
  {{- $seed = get $.model.stored "SEED" | b64dec | default (print .metadata.uid (toJson .data) | sha256sum) }}
{{- end }}
{{- $_ := set .model.passwords "SEED" $seed }}
{{- end }}

{{/* At most 20 characters, so that a pod's name, which is the id of its agent, always begins with the id of its pool. */}}
{{- define "muster.name" }}
{{- $name := contains "muster" .Release.Name | ternary .Release.Name (print .Release.Name "-muster") }}
{{- if regexMatch "^[a-z][a-z0-9-]{0,19}$" $name }}
  {{- $name }}
{{- else }}
  {{- $start := regexReplaceAll "^[^a-z]+" $name "" | replace "." "-" | trunc 13 }}
  {{- printf "%s-%s" $start (sha256sum .Release.Name | trunc 6) }}
{{- end }}
{{- end }}

{{- define "muster.image" }}
{{- $image := .root.Values.image }}
{{- with $image.registry }}{{ trimSuffix "/" . }}/{{ end }}{{ .name }}:{{ $image.tag | default .root.Chart.AppVersion }}
{{- end }}

{{/* Sets .into.password to the Secret and key of a password. `given`: the login in the values. */}}
{{- define "muster.model.password" }}
{{- $model := .root.model }}
{{- $given := .given | default dict }}
{{- if hasKey $model.keys .key }}
  {{- fail (printf "Two logins would share the password %s. Rename one of the pools or publishers." .key) }}
{{- end }}
{{- $_ := set $model.keys .key true }}
{{- if and $given.existingSecret $given.password }}
  {{- fail (printf "The login with the password %s has both a password and an existingSecret. Remove one of them." .key) }}
{{- end }}
{{- if $given.existingSecret }}
  {{- $_ := set .into "password" (dict "name" $given.existingSecret "key" ($given.passwordKey | default "password")) }}
{{- else if and .root.Values.passwords.existingSecret (not $given.password) }}
  {{- $_ := set .into "password" (dict "name" .root.Values.passwords.existingSecret "key" .key) }}
{{- else }}
  {{- $password := $given.password | default (get $model.stored .key | b64dec) }}
  {{- if and (not $password) .claim (lookup "v1" "PersistentVolumeClaim" .root.Release.Namespace .claim) }}
    {{- fail (printf "The volume %s has data, but its password %s is not in the Secret %s. Restore the Secret, set the server's admin.password, or delete the volume." .claim .key $model.secret) }}
  {{- end }}
  {{- $_ := set $model.passwords .key ($password | default (print $model.passwords.SEED ":" .key | sha256sum | trunc 40)) }}
  {{- $_ := set .into "password" (dict "name" $model.secret "key" .key) }}
{{- end }}
{{- end }}

{{/* The ports in a URL with one or several hosts, as a JSON list. */}}
{{- define "muster.ports" }}
{{- $usual := dict "amqp" 5672 "amqps" 5671 "redis" 6379 "rediss" 6379 "postgres" 5432 "postgresql" 5432 "http" 80 "https" 443 }}
{{- $scheme := regexFind "^[a-z]+" . }}
{{- $hasSentinels := regexMatch "^[a-z]+\\+sentinel:" . }}
{{- $ports := $hasSentinels | ternary (list 6379) list }}
{{- range regexFindAll "://[^/?#]*" (replace ",amqp" "/amqp" .) -1 }}
  {{- range splitList "," . }}
    {{- $port := regexFind ":[0-9]+$" . | trimPrefix ":" | atoi }}
    {{- $ports = append $ports ($port | default ($hasSentinels | ternary 26379 (get $usual $scheme))) }}
  {{- end }}
{{- end }}
{{- uniq $ports | toJson }}
{{- end }}

{{- define "muster.model.servers" }}
{{- $servers := dict
  "rabbitmq" (dict "setting" "AMQP_URL" "caSetting" "MUSTER_AMQP_CA" "user" "muster" "ownUrl" "amqp://%s:5672")
  "redis" (dict "setting" "REDIS_URL" "caSetting" "MUSTER_REDIS_CA" "user" "default" "ownUrl" "redis://%s:6379") }}
{{- if .Values.postgres.enabled }}
  {{- $_ := set $servers "postgres" (dict "setting" "MUSTER_POSTGRES_URL" "caSetting" "MUSTER_POSTGRES_CA" "user" "muster" "ownUrl" "postgres://%s:5432/muster") }}
{{- end }}
{{- range $kind, $server := $servers }}
  {{- $values := get $.Values $kind }}
  {{- $admin := $values.admin | default dict }}
  {{- $name := printf "%s-%s" $.model.name $kind }}
  {{- $_ := set $server "name" $name }}
  {{- $_ := set $server "isOwn" (not $values.url) }}
  {{- $_ := set $server "url" ($values.url | default (printf $server.ownUrl $name)) }}
  {{- $_ := set $server "ports" (concat (include "muster.ports" $server.url | fromJsonArray) ($values.extraPorts | default list)) }}
  {{- with $values.ca }}
    {{- $_ := set $server "ca" (dict "name" .existingSecret "key" (.key | default "ca.crt")) }}
  {{- end }}
  {{- if $values.sharedLogin }}
    {{- $_ := set $server "shared" (dict "name" $values.sharedLogin.existingSecret "key" ($values.sharedLogin.key | default $server.setting)) }}
  {{- else }}
    {{- $claim := $server.isOwn | ternary (printf "data-%s-0" $name) "" }}
    {{- include "muster.model.password" (dict "root" $ "into" $server "given" $admin "key" (print (upper $kind) ($server.isOwn | ternary "_PASSWORD" "_ADMIN_PASSWORD")) "claim" $claim) }}
    {{- if not $server.isOwn }}
      {{- $_ := set $server "user" ($admin.username | default (dict "name" $admin.existingSecret "key" ($admin.usernameKey | default "username"))) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $_ := set $servers.rabbitmq "managementUrl" (.Values.rabbitmq.managementUrl | default (printf "http://%s:15672" $servers.rabbitmq.name)) }}
{{- $_ := set .model "servers" $servers }}
{{- $_ := set .model "traces" (.Values.jaeger.enabled | ternary (printf "http://%s-jaeger:4318" .model.name) .Values.traces.endpoint) }}
{{- $_ := set .model "hasVolume" (and .Values.blobs.volume.enabled (not .Values.blobs.url)) }}
{{- end }}

{{/*
A workload is a manager, an API server or a pool. `id` is its label app.kubernetes.io/name, and `deployments` has one entry
per release, the current one first.
*/}}
{{- define "muster.model.workloads" }}
{{- $model := .model }}
{{- $image := include "muster.image" (dict "root" . "name" "muster") }}
{{- $manager := dict "user" (print $model.prefix ".manager") }}
{{- include "muster.model.password" (dict "root" . "into" $manager "given" .Values.manager.login "key" "MUSTER_MANAGER_PASSWORD") }}
{{- $logins := list $manager }}
{{- $agents := list }}
{{- $users := list (merge (dict "name" "manager" "role" "manager") (pick .Values.manager "queues" "destinations")) }}
{{- $workloads := list }}
{{- $scaled := list }}
{{- $released := list }}
{{- range $component := list "manager" "api" }}
  {{- $id := printf "%s-%s" $model.name $component }}
  {{- $values := merge (dict "image" $image "args" (list $component)) (get $.Values $component) }}
  {{- $workloads = append $workloads (dict "id" $id "component" $component "login" $manager "values" $values "deployments" (list (dict "name" $id "values" $values))) }}
{{- end }}
{{- range .Values.pools }}
  {{- $pool := deepCopy . }}
  {{- $id := printf "%s-agents-%s" $model.name .name }}
  {{- with .sample }}
    {{- $_ := set $pool "image" (include "muster.image" (dict "root" $ "name" "muster-agents")) }}
    {{- $_ := set $pool "args" (list . "$(POD_NAME)") }}
  {{- end }}
  {{- if and .oldReleases (not $model.stored) $.Release.IsInstall $model.live }}
    {{- fail (printf "In a new installation, an old release of the pool '%s' could join last and become the current one. Remove its oldReleases. If they have run here before, add them with an upgrade." .name) }}
  {{- end }}
  {{- $releases := list $pool }}
  {{- $capabilities := .capabilities }}
  {{- $oldNames := list }}
  {{- range .oldReleases }}
    {{- $old := omit $pool "release" }}
    {{- range $field, $value := . }}{{ $_ := set $old $field $value }}{{ end }}
    {{- $_ := set $old "settings" (merge dict (.settings | default dict) ($pool.settings | default dict)) }}
    {{- $releases = append $releases $old }}
    {{- $capabilities = concat $capabilities $old.capabilities }}
    {{- $oldNames = append $oldNames (.release | default "") }}
  {{- end }}
  {{- if or .release .oldReleases }}
    {{- $released = append $released (dict "release" (.release | default "") "old" $oldNames "capabilities" .capabilities) }}
  {{- end }}
  {{- $deployments := list }}
  {{- range $releases }}
    {{- $name := $id }}
    {{- with .release }}
      {{- /* Short enough that a pod's name begins with the whole name of its Deployment. */}}
      {{- $suffix := regexMatch "^[a-z0-9]{1,7}$" . | ternary . (sha256sum . | trunc 8) }}
      {{- $name = printf "%s-%s" $id $suffix }}
    {{- end }}
    {{- $deployments = append $deployments (dict "name" $name "values" .) }}
  {{- end }}
  {{- $workload := dict "id" $id "component" "agents" "values" $pool "deployments" $deployments "capabilities" (uniq $capabilities) }}
  {{- if not .allowDowntime }}{{ include "muster.checkRemovals" (dict "live" $model.live "pool" $workload) }}{{ end }}
  {{- if ne (.kind | default "sdk") "http" }}
    {{- $login := dict "user" (printf "%s.pool.%s" $model.prefix $id) }}
    {{- include "muster.model.password" (dict "root" $ "into" $login "given" .login "key" (include "muster.variable" (print "muster.pool." $id))) }}
    {{- if and $model.servers.postgres (not $model.servers.postgres.shared) (gt (len $login.user) 63) }}
      {{- fail (printf "The login %s exceeds PostgreSQL's 63 bytes. Shorten the pool's name or MUSTER_PREFIX." $login.user) }}
    {{- end }}
    {{- $_ := set $workload "login" $login }}
    {{- $logins = append $logins $login }}
    {{- $agents = append $agents (merge (dict "id" $id "pool" true "capabilities" $workload.capabilities) (pick . "approvals" "events" "subscriptions" "schedules")) }}
  {{- else if or .approvals .events .subscriptions .schedules }}
    {{- fail (printf "The HTTP pool '%s' has no login at the servers: its API key decides what it may do. Remove its approvals, events, subscriptions and schedules." .name) }}
  {{- end }}
  {{- if .autoscaling }}
    {{- range concat .capabilities (.autoscaling.capabilities | default list) }}
      {{- if not (hasSuffix "*" .) }}{{ $scaled = append $scaled . }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $workloads = append $workloads $workload }}
{{- end }}
{{- $publishers := list }}
{{- range .Values.publishers }}
  {{- if and (or .subscriptions .schedules) (not .sdk) }}
    {{- fail (printf "The subscriptions and schedules of the publisher '%s' need Redis. Set sdk: true, or remove them." .name) }}
  {{- end }}
  {{- $login := dict "user" (printf "%s.%s" $model.prefix .name) }}
  {{- include "muster.model.password" (dict "root" $ "into" $login "given" .login "key" (include "muster.variable" (print "muster." .name))) }}
  {{- $publishers = append $publishers $login }}
  {{- $users = append $users (merge (dict "name" .name "role" "publisher" "instances" (.instances | default (list .name))) (pick . "approvals" "events" "subscriptions" "schedules" "replies") (.sdk | default false | ternary (dict "postgres" true) (dict "redis" false))) }}
{{- end }}
{{- $_ := set $model "image" $image }}
{{- $_ := set $model "manager" $manager }}
{{- $_ := set $model "publishers" $publishers }}
{{- $_ := set $model "logins" (concat $logins $publishers) }}
{{- $_ := set $model "roster" (dict "agents" $agents "users" $users) }}
{{- $_ := set $model "workloads" $workloads }}
{{- $_ := set $model "releasedPools" $released }}
{{- $_ := set $model "scaledCapabilities" $scaled }}
{{- end }}

{{/* The variable from which `muster access apply` reads the password of a user. */}}
{{- define "muster.variable" }}
{{- regexReplaceAll "[^A-Z0-9]" (upper .) "_" }}_PASSWORD
{{- end }}
