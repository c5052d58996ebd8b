# The members of ipfs-cluster may reach each other.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ipfs-cluster
  labels: {app: p2pnode}
spec:
  podSelector:
    matchLabels: {app: p2pnode}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: p2pnode}
      ports:
        - {port: 9096, protocol: TCP}
  egress:
    - to:
        - podSelector:
            matchLabels: {app: p2pnode}
      ports:
        - {port: 9096, protocol: TCP}
