{{- include "muster.model" . }}
{{- if .Values.jaeger.enabled }}
{{- $name := print .model.name "-jaeger" }}
{{- $selector := include "muster.selector" (dict "root" . "id" $name) }}
{{- $config := .Files.Get "files/generated/jaeger.yaml" }}
apiVersion: v1
kind: ConfigMap
{{ include "muster.metadata" (dict "root" . "name" $name) }}
data:
  config.yaml: {{ toJson $config }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "muster.metadata" (dict "root" . "name" $name) }}
spec:
  replicas: 1
  selector: { matchLabels: {{ $selector }} }
  template:
    metadata:
      labels: {{ include "muster.podLabels" (dict "root" . "id" $name "component" "jaeger") }}
      annotations: { muster.dev/files-checksum: {{ sha256sum $config | trunc 8 | toJson }} }
    spec:
      {{- include "muster.pod" (dict "root" .) | nindent 6 }}
      containers:
        - name: jaeger
          {{- $resources := dict "requests" (dict "memory" "256Mi") "limits" (dict "memory" "2Gi") }}
          {{- include "muster.container" (dict "root" . "image" .Values.jaeger.image "resources" $resources) | nindent 10 }}
          args: [--config, /etc/jaeger/config.yaml]
          ports:
            - { name: otlp-grpc, containerPort: 4317 }
            - { name: otlp-http, containerPort: 4318 }
            - { name: ui, containerPort: 16686 }
          readinessProbe: { tcpSocket: { port: otlp-http }{{ if gt (int $.Values.probeTimeFactor) 1 }}, timeoutSeconds: {{ int $.Values.probeTimeFactor }}{{ end }} }
          volumeMounts:
            - { name: config, mountPath: /etc/jaeger }
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
---
apiVersion: v1
kind: Service
{{ include "muster.metadata" (dict "root" . "name" $name) }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: otlp-grpc, port: 4317, targetPort: otlp-grpc }
    - { name: otlp-http, port: 4318, targetPort: otlp-http }
    - { name: ui, port: 16686, targetPort: ui }
{{- end }}
