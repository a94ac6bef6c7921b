apiVersion: v1
kind: Service
metadata:
  name: muster-rabbitmq
  labels: { app.kubernetes.io/part-of: muster }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: muster-rabbitmq }
  ports:
    - { name: amqp, port: 5672, targetPort: amqp }
    - { name: management, port: 15672, targetPort: management }
    - { name: prometheus, port: 15692, targetPort: prometheus }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster-rabbitmq
  labels: { app.kubernetes.io/part-of: muster }
spec:
  serviceName: muster-rabbitmq
  replicas: 1
  selector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-rabbitmq, app.kubernetes.io/part-of: muster }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        # Otherwise every start makes all files group-readable, which is slow, and which Erlang rejects for its cookie.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: rabbitmq
          image: rabbitmq:4.4-management
          env:
            - { name: RABBITMQ_DEFAULT_USER, value: muster }
            - name: RABBITMQ_DEFAULT_PASS
              valueFrom: { secretKeyRef: { name: muster-servers, key: RABBITMQ_PASSWORD } }
            # RabbitMQ stores its data by node name, so the name must be stable.
            - { name: RABBITMQ_NODENAME, value: rabbit@localhost }
          ports:
            - { name: amqp, containerPort: 5672 }
            - { name: management, containerPort: 15672 }
            - { name: prometheus, containerPort: 15692 }
          resources:
            requests: { cpu: 250m, memory: 1Gi }
            limits: { memory: 1Gi }
          # RabbitMQ opens this port last. Its CLI would start an Erlang VM for each probe.
          startupProbe: { tcpSocket: { port: amqp }, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 120 }
          readinessProbe: { tcpSocket: { port: amqp }, periodSeconds: 10, timeoutSeconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # The Erlang cookie is not stored on the volume: only this node and its CLI tools use it.
            - { name: home, mountPath: /var/lib/rabbitmq }
            - { name: data, mountPath: /var/lib/rabbitmq/mnesia }
            - { name: tmp, mountPath: /tmp }
            - { name: log, mountPath: /var/log/rabbitmq }
            - { name: memory, mountPath: /etc/rabbitmq/conf.d/20-memory.conf, subPath: 20-memory.conf, readOnly: true }
      volumes:
        - { name: memory, configMap: { name: muster-rabbitmq-memory } }
        - { name: home, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: log, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 5Gi } }
