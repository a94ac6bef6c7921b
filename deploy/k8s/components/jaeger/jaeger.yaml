# It lacks the label part-of=muster, which would give it the addresses of the servers and access to them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-jaeger
  labels: { app.kubernetes.io/name: muster-jaeger }
spec:
  replicas: 1
  selector: { matchLabels: { app.kubernetes.io/name: muster-jaeger } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-jaeger }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: jaeger
          image: jaegertracing/jaeger:2.20.0
          args: [--config, /etc/jaeger/config.yaml]
          ports:
            - { name: otlp-grpc, containerPort: 4317 }
            - { name: otlp-http, containerPort: 4318 }
            - { name: ui, containerPort: 16686 }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 2Gi }
          readinessProbe: { tcpSocket: { port: otlp-http } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/jaeger }
      volumes:
        - { name: config, configMap: { name: muster-jaeger } }
---
apiVersion: v1
kind: Service
metadata:
  name: muster-jaeger
spec:
  selector: { app.kubernetes.io/name: muster-jaeger }
  ports:
    - { name: otlp-grpc, port: 4317, targetPort: otlp-grpc }
    - { name: otlp-http, port: 4318, targetPort: otlp-http }
    - { name: ui, port: 16686, targetPort: ui }
