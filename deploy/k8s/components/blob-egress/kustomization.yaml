# With network-policies and external-blobs: lets Muster's pods reach the bucket.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
