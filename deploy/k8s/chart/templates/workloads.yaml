{{- /* Managers, API servers and pools. */}}
{{- include "muster.model" . }}
{{- $model := .model }}
{{- range $workload := $model.workloads }}
{{- $isApi := eq .component "api" }}
{{- $connects := hasKey . "login" }}
{{- $selector := include "muster.selector" (dict "root" $ "id" .id) | fromJson }}
{{- range $i, $_ := .deployments }}
{{- $values := .values }}
{{- $drain := hasKey $values "drainSeconds" | ternary $values.drainSeconds 30 | int }}
{{- $podName := dict "fieldRef" (dict "fieldPath" "metadata.name") }}
{{- $env := dict "POD_NAME" $podName "MUSTER_DRAIN_MS" (mul $drain 1000 | toString) }}
{{- $hasProbes := or $connects $values.probes }}
{{- if $hasProbes }}{{ $_ := merge $env (dict "MUSTER_METRICS_HOST" "0.0.0.0" "MUSTER_METRICS_PORT" "9464") }}{{ end }}
{{- if $connects }}
  {{- with $model.traces }}{{ $_ := set $env "OTEL_EXPORTER_OTLP_ENDPOINT" . }}{{ end }}
  {{- with $.Values.loki.url }}{{ $_ := set $env "MUSTER_LOKI_URL" . }}{{ end }}
  {{- with $.Values.loki.tenant }}{{ $_ := set $env "MUSTER_LOKI_TENANT" . }}{{ end }}
  {{- if $isApi }}
    {{- /* A sidecar's requests come from loopback, and must not be exempt from authentication. */}}
    {{- $_ := merge $env (dict "MUSTER_API_HOST" "0.0.0.0" "MUSTER_API_PORT" "8009" "MUSTER_API_TLS" "elsewhere" "MUSTER_AUTH" "required") }}
  {{- else if eq $workload.component "manager" }}
    {{- with $.Values.ingress.host }}{{ $_ := set $env "MUSTER_DASHBOARD_URL" (printf "https://%s/ui" .) }}{{ end }}
  {{- else }}
    {{- $_ := merge $env (dict "AGENT_ID" $podName "MUSTER_TOPOLOGY" "check") }}
    {{- /* KEDA's target assumes the same number. */}}
    {{- with $values.concurrency | default (and $values.autoscaling 2) }}{{ $_ := set $env "WORKER_CONCURRENCY" (int . | toString) }}{{ end }}
  {{- end }}
  {{- include "muster.blobs" (dict "root" $ "env" $env) }}
  {{- include "muster.connect" (dict "root" $ "env" $env "login" $workload.login) }}
{{- else }}
  {{- /* An API key belongs to one agent, so the pods are replicas of that agent. */}}
  {{- $_ := set $env "AGENT_ID" $workload.id }}
  {{- $_ := set $env "MUSTER_API_URL" (printf "http://%s-api:8009" $model.name) }}
  {{- $_ := set $env "MUSTER_API_KEY" (dict "name" $values.apiKey.existingSecret "key" ($values.apiKey.key | default "MUSTER_API_KEY")) }}
  {{- $_ := merge $env (pick $.Values.settings "MUSTER_STARTUP" "MUSTER_LOG_FORMAT") }}
{{- end }}
{{- with $values.release }}{{ $_ := set $env "MUSTER_RELEASE" . }}{{ end }}
{{- range $name, $value := $values.settings }}{{ $_ := set $env $name $value }}{{ end }}
{{- if and (eq $workload.component "manager") $model.scaledCapabilities (ne ($env.MUSTER_KEEP_QUEUES | default "") "*") }}
  {{- $_ := set $env "MUSTER_KEEP_QUEUES" (concat (splitList "," ($env.MUSTER_KEEP_QUEUES | default "")) $model.scaledCapabilities | compact | uniq | join ",") }}
{{- end }}
{{- $extras := $connects | ternary (list $.Values $values) (list $values) }}
{{- with get (dict "manager" "notifications" "api" "webhooks") $workload.component }}
  {{- $extras = append $extras (dict "envFrom" (list (dict "secretRef" (dict "name" (printf "%s-%s" $model.name .) "optional" true)))) }}
{{- end }}
{{- $pod := dict }}
{{- $mountsBlobs := and $connects $model.hasVolume }}
{{- include "muster.volumes" (dict "root" $ "into" $pod "values" $values "connects" $connects "mountsBlobs" $mountsBlobs) }}
{{- include "muster.placement" (dict "root" $ "into" $pod "affinity" $values.affinity "mountsBlobs" $mountsBlobs) }}
{{- $own := merge (dict "muster.dev/deployment" .name) $selector }}
{{- $annotations := merge dict ($values.podAnnotations | default dict) }}
{{- if and $connects (eq $workload.login.password.name $model.secret) }}
  {{- $_ := set $annotations "muster.dev/password-checksum" (print $workload.login.user (get $model.passwords $workload.login.password.key) | sha256sum | trunc 8) }}
{{- end }}
{{- /* For muster.checkRemovals. Argo CD cannot run that check, but can delete a Deployment once the others are healthy. */}}
{{- $removal := dict "muster.dev/current" (eq $i 0 | toString) "argocd.argoproj.io/sync-options" "PruneLast=true" }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "muster.metadata" (dict "root" $ "name" .name "wave" 2 "annotations" $removal "labels" (dict "app.kubernetes.io/name" $workload.id "app.kubernetes.io/component" $workload.component)) }}
spec:
  {{- if not $values.autoscaling }}
  replicas: {{ hasKey $values "replicas" | ternary $values.replicas 1 | int }}
  {{- end }}
  {{- /* Pods wait for the setup Job, and Flux fails a rollout that exceeds this deadline. */}}
  progressDeadlineSeconds: {{ mul 1800 $.Values.probeTimeFactor }}
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 25%, maxUnavailable: 0 } }
  selector: { matchLabels: {{ toJson $own }} }
  template:
    metadata:
      labels: {{ include "muster.podLabels" (dict "root" $ "id" $workload.id "component" $workload.component "labels" (merge $pod.labels $own)) }}
      annotations: {{ toJson $annotations }}
    spec:
      {{- include "muster.pod" (dict "root" $ "values" $values) | nindent 6 }}
      {{- if or $connects $values.serviceAccountName }}
      serviceAccountName: {{ $values.serviceAccountName | default $model.name | toJson }}
      {{- end }}
      terminationGracePeriodSeconds: {{ add $drain 30 }}
      {{- with $pod.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - { maxSkew: 1, topologyKey: {{ . }}, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: {{ toJson $own }} } }
        {{- end }}
      containers:
        - name: {{ eq $workload.component "agents" | ternary "agent" $workload.component }}
          {{- include "muster.container" (dict "root" $ "image" $values.image "resources" $values.resources) | nindent 10 }}
          {{- with $values.command }}
          command: {{ toJson . }}
          {{- end }}
          {{- with $values.args }}
          args: {{ toJson . }}
          {{- end }}
          {{- include "muster.env" (dict "root" $ "env" $env "extras" $extras) | nindent 10 }}
          {{- if $hasProbes }}
          {{- $port := $connects | ternary "metrics" "probes" }}
          ports:
            - { name: {{ $port }}, containerPort: 9464 }
            {{- if $isApi }}
            - { name: http, containerPort: 8009 }
          {{- /* Keeps serving until Services and ingresses have stopped sending requests to this pod. */}}
          lifecycle: { preStop: { exec: { command: [sleep, '10'] } } }
            {{- end }}
          {{- /* A server's outage must not restart the fleet, and the API must stay reachable while RabbitMQ is down. */}}
          {{- /* Only this port is open while a process waits for its servers. */}}
          startupProbe: { httpGet: { path: /healthz, port: {{ $port }} }, periodSeconds: 2{{ if gt (int $.Values.probeTimeFactor) 1 }}, timeoutSeconds: {{ int $.Values.probeTimeFactor }}{{ end }}, failureThreshold: {{ mul 60 $.Values.probeTimeFactor }} }
          {{- /* A synchronous step blocks the probe, and may take as long as a drain. */}}
          livenessProbe: { httpGet: { path: /healthz, port: {{ $port }} }, periodSeconds: 15, timeoutSeconds: {{ mul 5 $.Values.probeTimeFactor }}, failureThreshold: {{ divf $drain 15 | ceil | add 2 | max 4 }} }
          readinessProbe: { httpGet: { path: '/readyz{{ if $isApi }}?needs=store{{ end }}', port: {{ $isApi | ternary "http" $port }} }, periodSeconds: 10, timeoutSeconds: {{ mul 3 $.Values.probeTimeFactor }}, failureThreshold: 2 }
          {{- end }}
          volumeMounts: {{ toJson $pod.mounts }}
      volumes: {{ toJson $pod.volumes }}
---
{{- /* Rounded up, so that a single replica does not block the drain of its node. */}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "muster.metadata" (dict "root" $ "name" .name "wave" 2) }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: {{ toJson $own }} }
{{- end }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "muster.metadata" (dict "root" . "name" $model.name "annotations" .Values.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- if $model.hasVolume }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "muster.metadata" (dict "root" . "name" (print $model.name "-blobs") "wave" 2 "annotations" (dict "helm.sh/resource-policy" "keep")) }}
spec:
  accessModes: [{{ .Values.blobs.volume.accessMode }}]
  {{- with .Values.storageClass }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources: { requests: { storage: {{ toJson .Values.blobs.volume.storage }} } }
{{- end }}
