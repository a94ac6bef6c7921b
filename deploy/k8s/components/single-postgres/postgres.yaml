apiVersion: v1
kind: Service
metadata:
  name: muster-postgres
  labels: { app.kubernetes.io/part-of: muster }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: muster-postgres }
  ports:
    - { name: postgres, port: 5432, targetPort: postgres }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster-postgres
  labels: { app.kubernetes.io/part-of: muster }
spec:
  serviceName: muster-postgres
  replicas: 1
  selector: { matchLabels: { app.kubernetes.io/name: muster-postgres } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-postgres, app.kubernetes.io/part-of: muster }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 70
        runAsGroup: 70
        fsGroup: 70
        # Otherwise every start changes the ownership of the whole volume.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: postgres
          image: postgres:17.6-alpine
          env:
            - { name: POSTGRES_USER, value: muster }
            - name: POSTGRES_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-servers, key: POSTGRES_PASSWORD } }
            # PostgreSQL must own its directory, and the root of a volume belongs to root.
            - { name: PGDATA, value: /var/lib/postgresql/data/muster }
          ports:
            - { name: postgres, containerPort: 5432 }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          readinessProbe: { exec: { command: [pg_isready, -h, 127.0.0.1, -U, muster] }, periodSeconds: 10, timeoutSeconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/postgresql/data }
            - { name: run, mountPath: /var/run/postgresql }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: run, emptyDir: { sizeLimit: 1Mi } }
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
