# An agent pool. Each pool is a separate Deployment, so that it scales, drains and upgrades independently. Copy this
# file for each of your pools, and add the pool to agents.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-code-review
  labels: { app.kubernetes.io/name: muster-agents-code-review, app.kubernetes.io/component: agents }
spec:
  replicas: 2
  # Consecutive versions are compatible, so the new pod starts before the old one stops.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 25%, maxUnavailable: 0 } }
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-code-review } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-code-review, app.kubernetes.io/component: agents }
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
      terminationGracePeriodSeconds: 90
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-agents-code-review } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-agents-code-review } }
      containers:
        - name: agent
          image: muster-agents:0.8.0-dev
          # The pod name is the agent id. Two agents with the same id would replace each other.
          args: [code-review, $(POD_NAME)]
          envFrom:
            - configMapRef: { name: muster-settings }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: MUSTER_USER, value: muster.pool.muster-agents-code-review }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_CODE_REVIEW_PASSWORD } }
            - { name: MUSTER_TOPOLOGY, value: check }
            - { name: WORKER_CONCURRENCY, value: '4' }
            - { name: WORKSPACE_DIR, value: /work }
            # Set this above your longest task. At shutdown, unfinished tasks are handed back and restart elsewhere.
            - { name: MUSTER_DRAIN_MS, value: '60000' }
          ports:
            - { name: metrics, containerPort: 9464 }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 1Gi }
          # Checks only the process: a RabbitMQ or Redis outage must not restart the fleet.
          startupProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 2, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 15, timeoutSeconds: 5, failureThreshold: 6 }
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
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
        - { name: work, emptyDir: { sizeLimit: 2Gi } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster-agents-code-review
spec:
  maxUnavailable: 25%
  # Unready pods can always be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-code-review } }
