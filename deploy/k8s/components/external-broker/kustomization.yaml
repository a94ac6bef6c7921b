# A RabbitMQ that is there already. The Secret muster-broker holds its address under AMQP_URL, without a login: amqps://host:5671/vhost; and
# under MUSTER_MANAGEMENT_URL that of its management with an administrator's: https://user:password@host:15671
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: env.yaml
    target: { kind: Deployment, labelSelector: app.kubernetes.io/part-of=muster }
  - target: { kind: Deployment, name: muster-topology }
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/envFrom/-
        value: { secretRef: { name: muster-broker } }
