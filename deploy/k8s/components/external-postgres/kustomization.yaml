# Uses an existing PostgreSQL, and keeps finished work for 30 days. The Secret muster-postgres must contain:
#   MUSTER_POSTGRES_URL, without a login: postgres://host/database?sslmode=verify-full
#   POSTGRES_ADMIN_URL: the same, with the login of an administrator, who creates a role for the managers and each pool
# Without POSTGRES_ADMIN_URL, no roles are created, and all pods share a login in MUSTER_POSTGRES_URL.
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
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value: { name: POSTGRES_ADMIN_URL, valueFrom: { secretKeyRef: { name: muster-postgres, key: POSTGRES_ADMIN_URL, optional: true } } }
      - op: add
        path: /spec/template/spec/initContainers/0/command
        value:
          - sh
          - -c
          - '[ -n "$POSTGRES_ADMIN_URL" ] || exec muster "$@"; export MUSTER_POSTGRES_URL="$POSTGRES_ADMIN_URL"; exec muster "$@" --postgres'
          - sh
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      # 30 days.
      - MUSTER_DEFAULT_RETENTION_MS=2592000000
