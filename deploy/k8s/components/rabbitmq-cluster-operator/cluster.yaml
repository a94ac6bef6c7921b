apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: muster-rabbitmq
  labels: { app.kubernetes.io/part-of: muster }
spec:
  # Every quorum queue has a replica on each node, and needs two of the three.
  replicas: 3
  image: rabbitmq:4.4-management
  # The request equals the limit, because the memory watermark is a fraction of the limit.
  resources:
    requests: { cpu: '1', memory: 2Gi }
    limits: { memory: 2Gi }
  persistence:
    storage: 20Gi
  # Long enough for a node to transfer queue leadership and flush to disk.
  terminationGracePeriodSeconds: 600
  rabbitmq:
    additionalConfig: |
      vm_memory_high_watermark.relative = 0.6
      disk_free_limit.absolute = 2GB
      heartbeat = 10
      queue_leader_locator = balanced
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } }
  override:
    statefulSet:
      spec:
        template:
          spec:
            securityContext:
              runAsNonRoot: true
              seccompProfile: { type: RuntimeDefault }
            initContainers:
              - name: setup-container
                securityContext: &safe
                  allowPrivilegeEscalation: false
                  capabilities: { drop: [ALL] }
            containers:
              - name: rabbitmq
                securityContext: *safe
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster-rabbitmq
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } }
