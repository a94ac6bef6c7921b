{{- /* One RabbitMQ, Redis and PostgreSQL, for tests: the failure of a node causes an outage. */}}
{{- include "muster.model" . }}
{{- $kinds := dict
  "rabbitmq" (dict "user" 999 "group" 999 "ports" (dict "amqp" 5672 "management" 15672 "prometheus" 15692))
  "redis" (dict "user" 999 "group" 1000 "ports" (dict "redis" 6379))
  "postgres" (dict "user" 70 "group" 70 "ports" (dict "postgres" 5432)) }}
{{- range $kind, $server := .model.servers }}
{{- if .isOwn }}
{{- $facts := get $kinds $kind }}
{{- $values := (get $.Values $kind).server }}
{{- $memory := printf "%dMi" (int $values.memoryMi) }}
{{- $selector := include "muster.selector" (dict "root" $ "id" .name) }}
{{- $files := dict }}
{{- if eq $kind "rabbitmq" }}
  {{- /* RabbitMQ sees the memory of the node, not the container's limit. */}}
  {{- $bytes := mul $values.memoryMi 1048576 }}
  {{- $_ := set $files "20-memory.conf" (printf "vm_memory_high_watermark.absolute = %d\nraft.wal_max_size_bytes = %d\n" (div (mul $bytes 6) 10) (div $bytes 16)) }}
{{- else if eq $kind "redis" }}
  {{- $_ := set $files "start.sh" ($.Files.Get "files/generated/redis-start.sh") }}
{{- end }}
{{- with $files }}
---
apiVersion: v1
kind: ConfigMap
{{ include "muster.metadata" (dict "root" $ "name" $server.name) }}
data: {{ toJson . }}
{{- end }}
---
apiVersion: v1
kind: Service
{{ include "muster.metadata" (dict "root" $ "name" .name) }}
spec:
  clusterIP: None
  selector: {{ $selector }}
  ports:
    {{- range $name, $port := $facts.ports }}
    - { name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }} }
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "muster.metadata" (dict "root" $ "name" .name) }}
spec:
  serviceName: {{ .name }}
  replicas: 1
  selector: { matchLabels: {{ $selector }} }
  template:
    metadata:
      labels: {{ include "muster.podLabels" (dict "root" $ "id" .name "component" $kind) }}
      annotations: { muster.dev/files-checksum: {{ toJson $files | sha256sum | trunc 8 | toJson }} }
    spec:
      {{- include "muster.pod" (dict "root" $ "user" $facts.user "group" $facts.group) | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: {{ $kind }}
          {{- $resources := dict "limits" (dict "memory" $memory) "requests" (dict "memory" (eq $kind "rabbitmq" | ternary $memory "256Mi")) }}
          {{- include "muster.container" (dict "root" $ "image" $values.image "resources" $resources) | nindent 10 }}
          ports:
            {{- range $name, $port := $facts.ports }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
      {{- if eq $kind "rabbitmq" }}
          {{- /* RabbitMQ stores its data by node name, so the name must be stable. */}}
          {{- include "muster.env" (dict "root" $ "env" (dict "RABBITMQ_DEFAULT_USER" .user "RABBITMQ_DEFAULT_PASS" .password "RABBITMQ_NODENAME" "rabbit@localhost")) | nindent 10 }}
          {{- /* RabbitMQ opens this port last. Its CLI would start an Erlang VM for each probe. */}}
          startupProbe: { tcpSocket: { port: amqp }, periodSeconds: 5, timeoutSeconds: {{ mul 5 $.Values.probeTimeFactor }}, failureThreshold: {{ mul 120 $.Values.probeTimeFactor }} }
          readinessProbe: { tcpSocket: { port: amqp }, periodSeconds: 10, timeoutSeconds: {{ mul 5 $.Values.probeTimeFactor }} }
          volumeMounts:
            {{- /* Erlang rejects a cookie that others can read, so it is not on the volume. */}}
            - { name: home, mountPath: /var/lib/rabbitmq }
            - { name: data, mountPath: /var/lib/rabbitmq/mnesia }
            - { name: tmp, mountPath: /tmp }
            - { name: log, mountPath: /var/log/rabbitmq }
            - { name: files, mountPath: /etc/rabbitmq/conf.d/20-memory.conf, subPath: 20-memory.conf, readOnly: true }
      volumes:
        - { name: home, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: log, emptyDir: {} }
        - { name: files, configMap: { name: {{ .name }} } }
      {{- else if eq $kind "redis" }}
          command: [sh, /usr/local/etc/redis/start.sh]
          {{- include "muster.env" (dict "root" $ "env" (dict "REDISCLI_AUTH" .password "REDIS_MEMORY_MB" (int $values.memoryMi | toString))) | nindent 10 }}
          readinessProbe: { exec: { command: [sh, -c, 'test "$(redis-cli ping)" = PONG'] }, periodSeconds: 10, timeoutSeconds: {{ mul 5 $.Values.probeTimeFactor }} }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: files, mountPath: /usr/local/etc/redis, readOnly: true }
      volumes:
        - { name: files, configMap: { name: {{ .name }} } }
      {{- else }}
          {{- /* PostgreSQL must own its directory, and the root of a volume belongs to root. */}}
          {{- include "muster.env" (dict "root" $ "env" (dict "POSTGRES_USER" .user "POSTGRES_PASSWORD" .password "PGDATA" "/var/lib/postgresql/data/muster")) | nindent 10 }}
          readinessProbe: { exec: { command: [pg_isready, -h, 127.0.0.1, -U, muster] }, periodSeconds: 10, timeoutSeconds: {{ mul 5 $.Values.probeTimeFactor }} }
          volumeMounts:
            - { name: data, mountPath: /var/lib/postgresql/data }
            - { name: run, mountPath: /var/run/postgresql }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: run, emptyDir: { sizeLimit: 1Mi } }
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
      {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storageClass }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources: { requests: { storage: {{ toJson $values.storage }} } }
{{- end }}
{{- end }}
