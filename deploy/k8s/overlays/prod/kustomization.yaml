# For a multi-node cluster with the RabbitMQ Cluster Operator, KEDA and the Prometheus Operator, and an external Redis,
# PostgreSQL and bucket, named in the Secrets muster-redis, muster-postgres and muster-blobs.
# Remove the `components` that you do not use.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources:
  - ../../base
components:
  - ../../components/rabbitmq-cluster-operator
  - ../../components/external-redis
  - ../../components/external-postgres
  # For RDS, Cloud SQL and other private authorities. There are also broker-ca and redis-ca.
  # - ../../components/postgres-ca
  - ../../components/external-blobs
  - ../../components/keda
  - ../../components/prometheus-operator
  - ../../components/network-policies
  - ../../components/blob-egress
  # Needs API keys (docs/operations/kustomize.md).
  # - ../../components/python-agents
images:
  - { name: muster, newName: registry.example.com/muster, newTag: 0.8.0-dev }
  - { name: muster-agents, newName: registry.example.com/muster-agents, newTag: 0.8.0-dev }
  - { name: muster-python, newName: registry.example.com/muster-python, newTag: 0.8.0-dev }
replicas:
  - { name: muster-manager, count: 3 }
  - { name: muster-api, count: 3 }
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      - MUSTER_ENV=prod
      # Trace and log collectors in the namespace monitoring. Leave empty to disable.
      - OTEL_EXPORTER_OTLP_ENDPOINT=http://jaeger-collector.monitoring.svc:4318
      - MUSTER_TRACE_SAMPLE=0.1
      - MUSTER_LOKI_URL=http://loki.monitoring.svc:3100
      # Loki ignores it with auth_enabled: false, and otherwise requires it.
      - MUSTER_LOKI_TENANT=muster
patches:
  # kube-prometheus-stack ignores monitors and rules without this label. Set it to the name of that Helm release.
  - target: { kind: PodMonitor|PrometheusRule }
    patch: |-
      apiVersion: monitoring.coreos.com/v1
      kind: PodMonitor
      metadata:
        name: any
        labels: { release: kube-prometheus-stack }
  # Require replicas to run on different nodes.
  - target: { kind: Deployment, name: muster-manager|muster-api }
    patch: |-
      - op: replace
        path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable
        value: DoNotSchedule
  # These tasks take minutes, so a terminating pod gets ten minutes to finish them.
  - target: { kind: Deployment, name: muster-agents-code-review }
    patch: |-
      - op: replace
        path: /spec/template/spec/terminationGracePeriodSeconds
        value: 660
  - target: { kind: Deployment, name: muster-agents-code-review }
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: muster-agents-code-review }
      spec:
        template:
          spec:
            containers:
              - name: agent
                env:
                  - { name: MUSTER_DRAIN_MS, value: '600000' }
                # A synchronous step blocks the probe, and may take as long as a drain.
                livenessProbe: { failureThreshold: 42 }
