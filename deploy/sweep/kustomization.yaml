# A sweep of the simulator, in shards. See docs/develop/simulator.md.
#
#	kubectl apply -k deploy/sweep
namespace: p2pnode-sweep
resources:
  - sweep.yaml
  - jobs.yaml
# Set newName and newTag to the image in your registry.
images:
  - name: p2pnode-testground
    newName: p2pnode-testground
    newTag: dev
