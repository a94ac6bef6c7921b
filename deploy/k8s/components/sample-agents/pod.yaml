apiVersion: apps/v1
kind: Deployment
metadata:
  name: any
  labels: { app.kubernetes.io/part-of: muster, app.kubernetes.io/component: agents }
spec:
  # The sites of the infrastructure agent exist only in its process.
  replicas: 1
  strategy: { type: Recreate }
  template:
    metadata:
      labels: { app.kubernetes.io/part-of: muster, app.kubernetes.io/component: agents }
    spec:
      serviceAccountName: muster
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      terminationGracePeriodSeconds: 60
      containers:
        - name: agent
          image: muster-agents:0.8.0-dev
          envFrom:
            - configMapRef: { name: muster-settings }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: MUSTER_TOPOLOGY, value: check }
            # These pods together are the sandbox for the code of pull requests: they share /work, and nothing else.
            - { name: MUSTER_ISOLATION, value: container }
            - { name: WORKSPACE_DIR, value: /work }
          ports:
            - { name: metrics, containerPort: 9464 }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 1Gi }
          # Checks only the process: a RabbitMQ or Redis outage must not restart the fleet.
          startupProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 2, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 15, timeoutSeconds: 5, failureThreshold: 4 }
          # Checks that RabbitMQ and Redis are available.
          readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 10, timeoutSeconds: 3, failureThreshold: 2 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: work, mountPath: /work }
      volumes:
        - { name: tmp, emptyDir: { sizeLimit: 1Gi } }
        - { name: work, persistentVolumeClaim: { claimName: muster-work } }
