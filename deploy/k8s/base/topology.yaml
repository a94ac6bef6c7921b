# Creates the logins of managers and pools, using administrator logins that no other pod has. Then declares exchanges
# and queues, and fails if they exist with different arguments. The pod becomes ready once both steps succeed, and then
# stays idle.
# A Deployment rather than a Job, whose pod template is immutable: each new password, pool or image must run these commands again.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-topology
  labels: { app.kubernetes.io/name: muster-topology, app.kubernetes.io/component: topology }
spec:
  replicas: 1
  # An old pod that restarted alongside the new one would restore the old passwords.
  strategy: { type: Recreate }
  selector: { matchLabels: { app.kubernetes.io/name: muster-topology } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-topology, app.kubernetes.io/component: topology }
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
      initContainers:
        - name: access
          image: muster:0.8.0-dev
          args: [access, apply, --agents, /etc/muster/agents.yaml, --redis, --rotate]
          envFrom:
            - configMapRef: { name: muster-settings }
            - secretRef: { name: muster-users }
          # The components that provide the servers add the administrator logins.
          env: []
          resources: &resources
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
          securityContext: &safe
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: &mounts
            - { name: tmp, mountPath: /tmp }
            - { name: agents, mountPath: /etc/muster }
      containers:
        - name: topology
          image: muster:0.8.0-dev
          command: [sh, -c, 'trap exit TERM; muster "$@" || exit; touch /tmp/applied; sleep infinity & wait', sh]
          args: [topology, apply, --agents, /etc/muster/agents.yaml]
          envFrom:
            - configMapRef: { name: muster-settings }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_MANAGER_PASSWORD } }
          readinessProbe: { exec: { command: [test, -e, /tmp/applied] }, periodSeconds: 5 }
          resources: *resources
          securityContext: *safe
          volumeMounts: *mounts
      volumes:
        - { name: agents, configMap: { name: muster-agents } }
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
