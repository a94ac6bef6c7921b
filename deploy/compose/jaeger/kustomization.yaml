# Gives the same configuration to k8s/components/jaeger.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: muster-jaeger
    files: [config.yaml]
