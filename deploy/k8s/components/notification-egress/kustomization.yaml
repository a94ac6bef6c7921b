# With the component network-policies, lets managers reach the receivers of notifications.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
