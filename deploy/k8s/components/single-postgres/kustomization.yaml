# One PostgreSQL, for tests, beside the component single-servers. The Secret muster-servers contains its password.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - postgres.yaml
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      # 30 days.
      - MUSTER_DEFAULT_RETENTION_MS=2592000000
patches:
  - target: { kind: Deployment, labelSelector: app.kubernetes.io/part-of=muster }
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: MUSTER_POSTGRES_URL, value: 'postgres://muster-postgres:5432/muster' }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: PGUSER, value: $(MUSTER_USER) }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: PGPASSWORD, value: $(MUSTER_PASSWORD) }
  - target: { kind: Deployment, name: muster-topology }
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value: { name: POSTGRES_PASSWORD, valueFrom: { secretKeyRef: { name: muster-servers, key: POSTGRES_PASSWORD } } }
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value: { name: MUSTER_POSTGRES_URL, value: 'postgres://muster:$(POSTGRES_PASSWORD)@muster-postgres:5432/muster' }
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --postgres
