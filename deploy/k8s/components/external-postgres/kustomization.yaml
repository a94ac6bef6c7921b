# Uses an existing PostgreSQL, and keeps finished work for 30 days. The Secret muster-postgres must contain:
#   MUSTER_POSTGRES_URL, with a login: postgres://user:password@host/database?sslmode=verify-full
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: env.yaml
    target: { kind: Deployment, labelSelector: app.kubernetes.io/part-of=muster }
  - target: { kind: Deployment, name: muster-topology }
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value: { name: MUSTER_POSTGRES_URL, valueFrom: { secretKeyRef: { name: muster-postgres, key: MUSTER_POSTGRES_URL } } }
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      # 30 days.
      - MUSTER_RETENTION_MS=2592000000
