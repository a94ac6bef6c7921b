# Autoscales pools with KEDA; do not set their replica counts elsewhere. Requires KEDA 2.17 or newer: older versions
# silently ignore fallback.behavior, and shrink the pool while RabbitMQ is unavailable.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - trigger-authentication.yaml
  - code-review.yaml
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      # The capabilities of all scaled pools, separated by commas. KEDA treats a missing queue as an error.
      - MUSTER_KEEP_QUEUES=code-review,review_pr
patches:
  - target: { kind: Deployment, name: muster-agents-code-review }
    patch: |-
      - op: remove
        path: /spec/replicas
