# Peers may reach only each other and DNS, and accept connections only from each other.
# NetworkPolicies are additive: another one can allow more, as "gateway" does, but never less.
# To make a partition, replace this policy with one per side that allows only that side's pods.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: peers-only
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
        - {port: 4101, protocol: TCP}
        - {port: 4101, protocol: UDP}
  egress:
    - to:
        - podSelector:
            matchLabels: {app: p2pnode}
      ports:
        - {port: 4101, protocol: TCP}
        - {port: 4101, protocol: UDP}
    - to:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: kube-system}
      ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
---
# Every pod of the cluster may reach the Service "gateway".
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gateway
  labels: {app: p2pnode}
spec:
  podSelector:
    matchLabels: {app: p2pnode, role: peers}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
      ports:
        - {port: 8080, protocol: TCP}
---
# Prometheus may run in any namespace. The metrics name no peer and no CID.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: metrics
  labels: {app: p2pnode}
spec:
  podSelector:
    matchLabels: {app: p2pnode}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
      ports:
        - {port: 9100, protocol: TCP}
