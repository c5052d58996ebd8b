# The manifests of ../kubernetes, with a member of ipfs-cluster in every pod. See docs/operate/deploy.md.
#
#	kubectl apply -k deploy/ipfs-cluster
namespace: p2pnode
resources:
  - ../kubernetes
  - policy.yaml
patches:
  - path: member.yaml
    target: {kind: StatefulSet}
  # The other members wait for the addresses of those in the bootstrap pods.
  - target: {kind: StatefulSet, name: peers}
    patch: |
      - {op: test, path: /spec/template/spec/containers/1/name, value: ipfs-cluster}
      - {op: remove, path: /spec/template/spec/containers/1/envFrom/0/configMapRef/optional}
  # Any two pods may hold the two copies of a pin, so one budget covers both sets, and lets one pod go at a time.
  - target: {kind: PodDisruptionBudget, name: peers}
    patch: |
      - {op: replace, path: /spec/maxUnavailable, value: 1}
      - {op: remove, path: /spec/selector/matchLabels/role}
  # A pod under two budgets cannot be evicted. This one stays, since apply deletes nothing, and selects no pod.
  - target: {kind: PodDisruptionBudget, name: bootstrap}
    patch: |
      - {op: replace, path: /spec/selector/matchLabels/role, value: none}
