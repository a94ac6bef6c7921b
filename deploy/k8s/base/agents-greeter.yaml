# Offers `greet` for a first test (docs/operations/kustomize.md). Remove it from kustomization.yaml once you have your
# own agents.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-greeter
  labels: { app.kubernetes.io/name: muster-agents-greeter, app.kubernetes.io/component: agents }
spec:
  replicas: 1
  # Consecutive versions are compatible, so the new pod starts before the old one stops.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 25%, maxUnavailable: 0 } }
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-greeter } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-greeter, app.kubernetes.io/component: agents }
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
      # Longer than MUSTER_DRAIN_MS, to leave time for cleanup after the drain.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-agents-greeter } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-agents-greeter } }
      containers:
        - name: agent
          image: muster-agents:0.8.0-dev
          # The pod name is the agent id. Two agents with the same id would replace each other.
          args: [greeter, $(POD_NAME)]
          envFrom:
            - configMapRef: { name: muster-settings }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: MUSTER_USER, value: muster.pool.muster-agents-greeter }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_GREETER_PASSWORD } }
            - { name: MUSTER_TOPOLOGY, value: check }
            - { name: WORKER_CONCURRENCY, value: '1' }
          ports:
            - { name: metrics, containerPort: 9464 }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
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
      volumes:
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
