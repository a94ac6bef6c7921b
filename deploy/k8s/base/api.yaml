apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-api
  labels: { app.kubernetes.io/name: muster-api, app.kubernetes.io/component: api }
spec:
  replicas: 2
  # Consecutive versions are compatible, so the new pod starts before the old one stops.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  selector: { matchLabels: { app.kubernetes.io/name: muster-api } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-api, app.kubernetes.io/component: api }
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
      # Longer than the preStop delay plus MUSTER_DRAIN_MS, to leave time for cleanup after the drain.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-api } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-api } }
      containers:
        - name: api
          image: muster:0.8.0-dev
          args: [api]
          # Keeps serving until Services and ingresses have stopped sending requests to this pod.
          lifecycle: { preStop: { exec: { command: [sleep, '10'] } } }
          envFrom:
            - configMapRef: { name: muster-settings }
            # The MUSTER_SECRET_* variables of webhook triggers.
            - secretRef: { name: muster-webhooks, optional: true }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_MANAGER_PASSWORD } }
            - { name: MUSTER_API_HOST, value: 0.0.0.0 }
            - { name: MUSTER_API_PORT, value: '8009' }
            # The ingress or proxy in front of the API terminates TLS.
            - { name: MUSTER_API_TLS, value: elsewhere }
          ports:
            - { name: http, containerPort: 8009 }
            - { name: metrics, containerPort: 9464 }
          resources:
            requests: { cpu: 100m, memory: 192Mi }
            limits: { memory: 512Mi }
          # Checks only the process: a RabbitMQ or Redis outage must not restart the fleet.
          # Only this port is open while the process waits for its servers.
          startupProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 2, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 15, timeoutSeconds: 5, failureThreshold: 4 }
          # Only Redis: while RabbitMQ is down, the API and the dashboard must stay reachable.
          readinessProbe: { httpGet: { path: '/readyz?needs=store', port: http }, periodSeconds: 10, timeoutSeconds: 3, failureThreshold: 2 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
---
apiVersion: v1
kind: Service
metadata:
  name: muster-api
spec:
  selector: { app.kubernetes.io/name: muster-api }
  ports:
    - { name: http, port: 8009, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster-api
spec:
  minAvailable: 1
  # Unready pods can always be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: { app.kubernetes.io/name: muster-api } }
