# A Redis that is there already, with its append-only file on and eviction off. The Secret muster-redis holds its address under REDIS_URL,
# without a login: rediss://host:6379, or redis+sentinel://host,host,host/name; and under MUSTER_USER and MUSTER_PASSWORD an administrator's.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: env.yaml
    target: { kind: Deployment, labelSelector: app.kubernetes.io/part-of=muster }
  - target: { kind: Deployment, name: muster-topology }
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/envFrom/-
        value: { secretRef: { name: muster-redis } }
