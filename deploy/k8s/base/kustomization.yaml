# Managers, API servers and example agents. Components provide RabbitMQ and Redis; overlays/ combine the two.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources:
  - namespace.yaml
  - service-account.yaml
  - topology.yaml
  - manager.yaml
  - api.yaml
  - agents-code-review.yaml
  - agents-greeter.yaml
labels:
  - pairs:
      app.kubernetes.io/part-of: muster
    includeTemplates: true
configMapGenerator:
  # Settings for all processes (docs/reference/settings.md). A change renames the ConfigMap, which triggers a rollout.
  - name: muster-settings
    literals:
      - MUSTER_ENV=kubernetes
      - MUSTER_REQUIRE_SERVERS=true
      - MUSTER_STARTUP=wait
      - MUSTER_LOG_FORMAT=json
      - MUSTER_LOG_LEVEL=info
      - MUSTER_METRICS_HOST=0.0.0.0
      - MUSTER_METRICS_PORT=9464
      - MUSTER_DRAIN_MS=30000
      # The login of managers and API servers. Each pool has a separate login, so it cannot impersonate another.
      - MUSTER_USER=muster.manager
      - MUSTER_IDENTITY=required
  - name: muster-agents
    files: [agents.yaml]
secretGenerator:
  - name: muster-users
    envs: [users.env]
generatorOptions:
  # An upgrade applies these first, together with muster-topology.
  labels: { app.kubernetes.io/component: settings }
