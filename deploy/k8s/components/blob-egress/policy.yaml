# S3, and STS for a web identity. A policy cannot name hosts, so this allows HTTPS to every public address. Replace the
# block with the addresses of your endpoints, and add that of a container's credentials service if you use one.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-blobs }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/part-of: muster } }
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16]
      ports: [{ protocol: TCP, port: 443 }]
