{{- /*
Scales each Deployment of a pool on the tasks that its pods run, and on those that more of its pods would start. Requires
KEDA 2.17 or newer: older versions ignore fallback.behavior, and shrink the pool while RabbitMQ is unavailable.
*/}}

{{- /* A regular expression for any of these strings. It has no backslash, which PromQL would need doubled. */}}
{{- define "muster.anyOf" }}
{{- regexReplaceAll "[.+]" (join "|" .) "[$0]" }}
{{- end }}

{{- /* No series counts as 0 while Prometheus scrapes the managers. Otherwise it is an error, and the pool keeps its size. */}}
{{- define "muster.trigger" }}
    - type: prometheus
      name: {{ .name }}
      {{- /* The default, but KEDA 2.17.0 refuses a fallback without it. */}}
      metricType: AverageValue
      metadata:
        serverAddress: {{ toJson .root.Values.monitoring.prometheusUrl }}
        query: '{{ .query }} or 0 * max(agent_registry_size)'
        threshold: '{{ .threshold }}'
        ignoreNullValues: 'false'
{{- end }}

{{- include "muster.model" . }}
{{- $broker := .model.servers.rabbitmq }}
{{- /* KEDA runs in another namespace. */}}
{{- $host := $broker.isOwn | ternary (printf "amqp://%s.%s.svc:5672" $broker.name .Release.Namespace) (splitList "," $broker.url | first) }}
{{- range $pool := .model.workloads }}
{{- with .values.autoscaling }}
{{- $autoscaling := . }}
---
{{- /* KEDA logs in as the pool, which may count the messages of its queues. It reads these parameters only from a Secret. */}}
{{- $parameters := dict "username" $pool.login.user "tls" (empty $broker.ca | ternary "disable" "enable") }}
apiVersion: v1
kind: Secret
{{ include "muster.metadata" (dict "root" $ "name" (print $pool.id "-keda")) }}
data:
  {{- range $name, $value := $parameters }}
  {{ $name }}: {{ b64enc $value | toJson }}
  {{- end }}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
{{ include "muster.metadata" (dict "root" $ "name" $pool.id) }}
spec:
  secretTargetRef:
    {{- range $name, $_ := $parameters }}
    - { parameter: {{ $name }}, name: {{ $pool.id }}-keda, key: {{ $name }} }
    {{- end }}
    - {{ merge (dict "parameter" "password") $pool.login.password | toJson }}
    {{- with $broker.ca }}
    - {{ merge (dict "parameter" "ca") . | toJson }}
    {{- end }}
{{- range $i, $deployment := $pool.deployments }}
{{- $target := .name }}
{{- $isCurrent := eq $i 0 }}
{{- $capabilities := $autoscaling.capabilities | default .values.capabilities }}
{{- /* autoscaling.capabilities cannot name those that only an old release has. */}}
{{- range .values.capabilities }}
  {{- if not (or (hasSuffix "*" .) (has . (concat $capabilities $pool.values.capabilities))) }}{{ $capabilities = append $capabilities . }}{{ end }}
{{- end }}
{{- $min := dig "minReplicas" 1 $autoscaling }}
{{- /* A release without a ready pod would leave its new work to the others. */}}
{{- if $pool.values.oldReleases }}{{ $min = dig "replicas" (max 1 $min) .values }}{{ end }}
{{- $min = int $min }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
{{ include "muster.metadata" (dict "root" $ "name" $target "wave" 2) }}
spec:
  scaleTargetRef: { name: {{ $target }} }
  minReplicaCount: {{ $min }}
  maxReplicaCount: {{ max $min $autoscaling.maxReplicas }}
  {{- /* These apply only to scaling from and to zero. */}}
  {{- if eq $min 0 }}
  pollingInterval: 15
  cooldownPeriod: 300
  {{- /* Muster learns of a release from its first pod. */}}
  initialCooldownPeriod: 300
  {{- end }}
  fallback: { failureThreshold: 4, replicas: {{ max $min 1 }}, behavior: currentReplicasIfHigher }
  advanced:
    horizontalPodAutoscalerConfig:
      {{- /* KEDA's default name could exceed 63 characters. */}}
      name: {{ $target }}
      behavior:
        scaleUp: { stabilizationWindowSeconds: 0, policies: [{ type: Percent, value: 100, periodSeconds: 30 }] }
        scaleDown: { stabilizationWindowSeconds: 600, policies: [{ type: Pods, value: 1, periodSeconds: 60 }] }
  triggers:
    {{- if $isCurrent }}
    {{- /* These only start a first pod, for published tasks that no manager has stored yet. */}}
    {{- range $capability := $capabilities }}
    {{- range $priority := until 4 }}
    - type: rabbitmq
      authenticationRef: { name: {{ $pool.id }} }
      metadata:
        host: {{ regexMatch "://.*/" $host | ternary $host (print $host "/") | toJson }}
        protocol: amqp
        queueName: {{ printf "%s.task.%s.p%d" $.model.prefix $capability $priority }}
        mode: QueueLength
        value: '1000000000'
    {{- end }}
    {{- end }}
    {{- end }}
    {{- /* New work has no release while no pod is ready for it. */}}
    {{- $releases := list (.values.release | default "") }}
    {{- if not $pool.values.oldReleases }}{{ $releases = append $releases "" | uniq }}{{ end }}
    {{- $own := printf `capability=~"%s",release=~"%s"` (join "|" $capabilities) (include "muster.anyOf" $releases) }}
    {{- $tags := "" }}
    {{- with $autoscaling.tags }}{{ $tags = printf "((%[1]s)(,(%[1]s))*)?" (include "muster.anyOf" .) }}{{ end }}
    {{- /* Several processes may report the same series. */}}
    {{- $waiting := printf `sum(max by (capability, release, tags) (muster_backlog_startable{%s,tags=~"%s"}))` $own $tags }}
    {{- include "muster.trigger" (dict "root" $ "name" "waiting" "query" $waiting "threshold" ($autoscaling.waiting | default 8 | int)) }}
    {{- if not (hasKey $autoscaling "tags") }}
    {{- /* The pods may lack the tags, so these tasks get one pod. If it takes them, its busy slots add more. */}}
    {{- include "muster.trigger" (dict "root" $ "name" "tagged" "query" (printf `clamp_max(max(muster_backlog_startable{%s,tags!=""}), 1)` $own) "threshold" 1) }}
    {{- end }}
    {{- $agents := printf `agent=~"%s-.+"` $target }}
    {{- range $pool.deployments }}
      {{- if hasPrefix (print $target "-") .name }}{{ $agents = printf `%s,agent!~"%s-.+"` $agents .name }}{{ end }}
    {{- end }}
    {{- $running := $autoscaling.running | default (mulf ($pool.values.concurrency | default 2) 0.75) }}
    {{- include "muster.trigger" (dict "root" $ "name" "busy" "query" (printf "sum(muster_agent_busy_slots{%s})" $agents) "threshold" $running) }}
{{- end }}
{{- end }}
{{- end }}
