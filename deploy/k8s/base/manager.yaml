apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-manager
  labels: { app.kubernetes.io/name: muster-manager, app.kubernetes.io/component: manager }
spec:
  replicas: 2
  # Consecutive versions are compatible, so the new pod starts before the old one stops.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  selector: { matchLabels: { app.kubernetes.io/name: muster-manager } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-manager, app.kubernetes.io/component: manager }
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
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-manager } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-manager } }
      containers:
        - name: manager
          image: muster:0.8.0-dev
          args: [manager]
          envFrom:
            - configMapRef: { name: muster-settings }
            # The variables that notification rules name, and MUSTER_DASHBOARD_URL (docs/guides/notifications.md).
            - secretRef: { name: muster-notifications, optional: true }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_MANAGER_PASSWORD } }
          ports:
            - { name: metrics, containerPort: 9464 }
          resources:
            requests: { cpu: 100m, memory: 192Mi }
            limits: { memory: 512Mi }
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
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster-manager
spec:
  minAvailable: 1
  # Unready pods can always be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: { app.kubernetes.io/name: muster-manager } }
