# Creates the logins of managers and pools, with the administrator's login that no other pod has. Then declares exchanges and queues,
# and fails if the broker has them with other arguments. The pod is ready once both have succeeded, and then stays idle.
# A Deployment rather than a Job, whose pod template is immutable: each new password, pool or image must run these commands again.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-topology
  labels: { app.kubernetes.io/name: muster-topology, app.kubernetes.io/component: topology }
spec:
  replicas: 1
  # An old pod that restarted beside the new one would set the old passwords again.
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
          image: muster:0.1.0
          args: [access, apply, --agents, /etc/muster/agents.yaml, --redis, --rotate]
          envFrom:
            - configMapRef: { name: muster-settings }
            - secretRef: { name: muster-users }
          # The administrator's logins come from where the servers do: components/.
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
          image: muster:0.1.0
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
