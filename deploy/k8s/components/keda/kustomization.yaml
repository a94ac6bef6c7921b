# Pools that follow their work, by KEDA, which must be in the cluster (2.17 or newer: an older one drops
# fallback.behavior unsaid, and shrinks the pool when the broker does not answer). It sets how many there are: nothing else may.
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
      - MUSTER_KEEP_QUEUES=code-review
patches:
  - target: { kind: Deployment, name: muster-agents-code-review }
    patch: |-
      - op: remove
        path: /spec/replicas
