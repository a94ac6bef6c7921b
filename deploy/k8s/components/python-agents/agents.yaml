# A StatefulSet, because its pods keep their names, which are the agent ids. It lacks the label part-of=muster, which
# would give it the addresses of the servers and access to them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster-python
  labels: { app.kubernetes.io/name: muster-python, app.kubernetes.io/component: agents }
spec:
  serviceName: muster-python
  replicas: 2
  podManagementPolicy: Parallel
  selector: { matchLabels: { app.kubernetes.io/name: muster-python } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-python, app.kubernetes.io/component: agents }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      # Longer than the agent's drain_timeout.
      terminationGracePeriodSeconds: 60
      containers:
        - name: agent
          image: muster-python:0.8.0-dev
          command: [sh, -c, 'read -r MUSTER_API_KEY <"/etc/muster/keys/$AGENT_ID"; export MUSTER_API_KEY; exec python /app/agent.py']
          env:
            - name: AGENT_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: MUSTER_API_URL, value: 'http://muster-api:8009' }
            - { name: MUSTER_STARTUP, value: wait }
            - { name: MUSTER_LOG_FORMAT, value: json }
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: keys, mountPath: /etc/muster/keys, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
        - { name: keys, secret: { secretName: muster-python } }
