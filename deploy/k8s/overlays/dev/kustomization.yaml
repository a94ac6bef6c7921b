# One replica of everything, for a single-node cluster that has the images muster:0.8.0-dev and muster-agents:0.8.0-dev:
#   sh deploy/secrets.sh deploy/k8s/base/users.env deploy/k8s/overlays/dev/secrets.env
#   kubectl apply -k deploy/k8s/overlays/dev
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources:
  - ../../base
components:
  # Needs its pools in base/agents.yaml.
  # - ../../components/sample-agents
  # - ../../components/jaeger
  - ../../components/single-servers
  - ../../components/single-postgres
  - ../../components/shared-blobs
  # Needs the image muster-python and API keys (docs/operations/kustomize.md).
  # - ../../components/python-agents
secretGenerator:
  - name: muster-servers
    envs: [secrets.env]
    options: { labels: { app.kubernetes.io/component: settings } }
replicas:
  - { name: muster-manager, count: 1 }
  - { name: muster-api, count: 1 }
  - { name: muster-agents-code-review, count: 1 }
patches:
  # With a single replica, a disruption budget that keeps one pod would block every eviction.
  - target: { kind: PodDisruptionBudget }
    patch: |-
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: { name: any }
