apiVersion: v1
kind: Namespace
metadata:
  name: p2pnode-sweep
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: sweep
data:
  # The arguments of "testground sweep", which the shards and the merge must agree on.
  SWEEP: gossip -vary degree=6,12 -vary peers=100,300 -seeds 1..20
---
# The finished runs. All shards write here, so the storage class must offer ReadWriteMany.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: runs
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 1Gi}
