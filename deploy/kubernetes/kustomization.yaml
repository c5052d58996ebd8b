# kubectl apply -k deploy/kubernetes
namespace: p2pnode
resources:
  - namespace.yaml
  - bootstrap.yaml
  - peers.yaml
  - gateway.yaml
  - policy.yaml
  - budget.yaml
# Set newName and newTag to the image in your registry.
images:
  - name: p2pnode
    newName: p2pnode
    newTag: dev
