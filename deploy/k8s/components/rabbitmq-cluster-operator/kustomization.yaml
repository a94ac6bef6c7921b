# Three nodes of RabbitMQ, run by its Cluster Operator, which must be in the cluster; it makes the administrator and the Secret with his login.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cluster.yaml
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      - AMQP_URL=amqp://muster-rabbitmq:5672
      # Within the namespace, which network policies close. With TLS at the broker: amqps, 5671, and without this.
      - MUSTER_INSECURE=allow
patches:
  - path: access.yaml
    target: { kind: Deployment, name: muster-topology }
