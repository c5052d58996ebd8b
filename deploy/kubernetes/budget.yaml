# How many pods a drain may evict at once. A pod that is not ready never holds one up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bootstrap
  labels: {app: p2pnode}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: p2pnode, role: bootstrap}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: peers
  labels: {app: p2pnode}
spec:
  maxUnavailable: 10% # rounded up
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: p2pnode, role: peers}
