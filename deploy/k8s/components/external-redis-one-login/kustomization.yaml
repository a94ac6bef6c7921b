# Instead of external-redis, for a Redis that does not allow ACL SETUSER, as many managed services do not. All pods share one login, which
# is part of REDIS_URL in the Secret muster-redis: rediss://user:password@host:6379. Each pool keeps its own login at RabbitMQ.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../external-redis
patches:
  - target: { kind: Deployment, name: muster-topology }
    patch: |-
      - op: test
        path: /spec/template/spec/initContainers/0/args/4
        value: --redis
      - op: remove
        path: /spec/template/spec/initContainers/0/args/4
      # muster-settings sets MUSTER_USER, which is refused without a password.
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value:
          name: MUSTER_PASSWORD
          valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_MANAGER_PASSWORD } }
