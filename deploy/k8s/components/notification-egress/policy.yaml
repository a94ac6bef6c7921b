# Managers send notifications over HTTPS to addresses outside private networks. Add any other receiver here.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: muster-notifications }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: muster-manager } }
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16]
      ports: [{ protocol: TCP, port: 443 }]
