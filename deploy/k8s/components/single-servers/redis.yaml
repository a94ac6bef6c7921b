apiVersion: v1
kind: Service
metadata:
  name: muster-redis
  labels: { app.kubernetes.io/part-of: muster }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: muster-redis }
  ports:
    - { name: redis, port: 6379, targetPort: redis }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster-redis
  labels: { app.kubernetes.io/part-of: muster }
spec:
  serviceName: muster-redis
  replicas: 1
  selector: { matchLabels: { app.kubernetes.io/name: muster-redis } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-redis, app.kubernetes.io/part-of: muster }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise every start changes the ownership of the whole volume.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: redis
          image: redis:8.2-alpine
          command: [sh, /usr/local/etc/redis/start.sh]
          env:
            - name: REDISCLI_AUTH
              valueFrom: { secretKeyRef: { name: muster-servers, key: REDIS_PASSWORD } }
            # start.sh derives maxmemory from it.
            - name: REDIS_MEMORY_MB
              valueFrom: { resourceFieldRef: { resource: limits.memory, divisor: 1Mi } }
          ports:
            - { name: redis, containerPort: 6379 }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 2Gi }
          readinessProbe: { exec: { command: [sh, -c, 'test "$(redis-cli ping)" = PONG'] }, periodSeconds: 10, timeoutSeconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: start, mountPath: /usr/local/etc/redis, readOnly: true }
      volumes:
        - { name: start, configMap: { name: muster-redis } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 5Gi } }
