apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-nothing }
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-names }
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    # To any address: a node-local or cloud resolver matches no selector.
    - ports: [{ protocol: UDP, port: 53 }, { protocol: TCP, port: 53 }]
    # OpenShift's DNS pods listen on 5353, and policies apply after the Service has translated the port.
    - to: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: openshift-dns } } }]
      ports: [{ protocol: UDP, port: 5353 }, { protocol: TCP, port: 5353 }]
---
# RabbitMQ and Redis, inside or outside the cluster, with or without TLS; and the trace and log collectors.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-servers }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } }
  policyTypes: [Egress]
  egress:
    - ports:
        - { protocol: TCP, port: 5672 }
        - { protocol: TCP, port: 5671 }
        - { protocol: TCP, port: 6379 }
        - { protocol: TCP, port: 6380 }
        # Azure Managed Redis: its endpoint and its shards. Add the ports of any other service here.
        - { protocol: TCP, port: 10000 }
        - { protocol: TCP, port: 8500, endPort: 8599 }
        # PostgreSQL, and a pooler such as PgBouncer.
        - { protocol: TCP, port: 5432 }
        - { protocol: TCP, port: 6432 }
        - { protocol: TCP, port: 26379 }
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: muster-jaeger } }
      ports:
        - { protocol: TCP, port: 4317 }
        - { protocol: TCP, port: 4318 }
        - { protocol: TCP, port: 14268 }
        - { protocol: TCP, port: 3100 }
---
# Logins are created through RabbitMQ's management API.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-access }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-topology } }
  policyTypes: [Egress]
  egress:
    - ports: [{ protocol: TCP, port: 15672 }, { protocol: TCP, port: 15671 }]
---
# Only Prometheus may read metrics.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-metrics }
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
      ports:
        - { protocol: TCP, port: 9464 }
        - { protocol: TCP, port: 15692 }
---
# The API accepts traffic from namespaces with this label, such as that of an ingress controller.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-api }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-api } }
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { muster.dev/api: allowed } }
        - podSelector: {}
      ports: [{ protocol: TCP, port: 8009 }]
---
# Traffic to RabbitMQ from its other nodes, its clients, and the operators that manage it or read queue lengths.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-rabbitmq }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } }
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } } }]
      ports: [{ protocol: TCP, port: 5672 }, { protocol: TCP, port: 5671 }]
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-topology } } }]
      ports: [{ protocol: TCP, port: 15672 }]
    # Applications that publish tasks, and bus-only agents.
    - from: [{ namespaceSelector: { matchLabels: { muster.dev/amqp: allowed } } }]
      ports: [{ protocol: TCP, port: 5672 }, { protocol: TCP, port: 5671 }]
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: keda } } }]
      ports: [{ protocol: TCP, port: 5672 }, { protocol: TCP, port: 5671 }]
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: rabbitmq-system } } }]
      ports: [{ protocol: TCP, port: 15672 }]
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } } }]
      ports: [{ protocol: TCP, port: 4369 }, { protocol: TCP, port: 25672 }]
  egress:
    - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } } }]
      ports: [{ protocol: TCP, port: 4369 }, { protocol: TCP, port: 25672 }]
    # RabbitMQ nodes discover their peers through the Kubernetes API.
    - ports: [{ protocol: TCP, port: 443 }, { protocol: TCP, port: 6443 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-redis }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-redis } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } } }]
      ports: [{ protocol: TCP, port: 6379 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-postgres }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-postgres } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } } }]
      ports: [{ protocol: TCP, port: 5432 }]
---
# Agents in Python, and others that use HTTP, connect to the API.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-agents }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/component: agents } }
  policyTypes: [Egress]
  egress:
    - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-api } } }]
      ports: [{ protocol: TCP, port: 8009 }]
---
# Spans come from Muster and from the applications that publish to it. Grafana reads traces.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-jaeger }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-jaeger } }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } }
        - namespaceSelector: { matchLabels: { muster.dev/amqp: allowed } }
      ports: [{ protocol: TCP, port: 4317 }, { protocol: TCP, port: 4318 }]
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
      ports: [{ protocol: TCP, port: 16686 }]
