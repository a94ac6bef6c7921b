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
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } }
      ports: [{ protocol: UDP, port: 53 }, { protocol: TCP, port: 53 }]
---
# To broker and store, here or elsewhere, with TLS or without; and to where spans and log lines go.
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
        - { protocol: TCP, port: 5432 }
        - { protocol: TCP, port: 26379 }
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
      ports:
        - { protocol: TCP, port: 4318 }
        - { protocol: TCP, port: 14268 }
        - { protocol: TCP, port: 3100 }
---
# Logins are made by way of the broker's management.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-access }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-topology } }
  policyTypes: [Egress]
  egress:
    - ports: [{ protocol: TCP, port: 15672 }, { protocol: TCP, port: 15671 }]
---
# Prometheus reads metrics; nobody else does.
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
# The API is for whoever is in a namespace with this label: an ingress controller's, say.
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
# The nodes of the broker among themselves, their clients, and the operators that look after them and count their queues.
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
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: keda } } }]
      ports: [{ protocol: TCP, port: 5672 }, { protocol: TCP, port: 5671 }]
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: rabbitmq-system } } }]
      ports: [{ protocol: TCP, port: 15672 }]
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } } }]
      ports: [{ protocol: TCP, port: 4369 }, { protocol: TCP, port: 25672 }]
  egress:
    - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: muster-rabbitmq } } }]
      ports: [{ protocol: TCP, port: 4369 }, { protocol: TCP, port: 25672 }]
    # Its nodes find each other by asking Kubernetes.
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
