# The sample agents besides code-review, and their orchestrator. Uncomment their pools in base/agents.yaml, and list this
# component first, so that the others configure its pods too.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - agents.yaml
  - claim.yaml
patches:
  - path: pod.yaml
    target: { kind: Deployment, labelSelector: muster.dev/sample=agent }
  - target: { kind: Deployment, name: muster-agents-code-review }
    patch: |-
      - op: replace
        path: /spec/template/spec/volumes/1
        value: { name: work, persistentVolumeClaim: { claimName: muster-work } }
