# A pool of Python agents, which connect only to the API. An API key belongs to one agent, so the Secret muster-python
# must contain a key under the name of each pod: muster-python-0, muster-python-1.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - agents.yaml
