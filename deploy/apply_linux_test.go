package deploy_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var kubernetesFlag = flag.Bool("deploy.kubernetes", false,
	"apply the manifests to a real API server; needs root, etcd, kube-apiserver, kube-controller-manager and kubectl")

// TestApply follows docs/operate/deploy.md on a real control plane: the manifests, scaling, an upgrade, then the overlay on top.
func TestApply(t *testing.T) {
	if !*kubernetesFlag {
		t.Skip("needs root and the programs of Kubernetes: run with -deploy.kubernetes")
	}
	c := startControlPlane(t)
	c.apply("kubernetes")
	c.awaitPods("bootstrap", 3) // so the restricted profile admits them
	c.awaitPods("peers", 1)
	c.kubectl(script(t, newEngine(t, 3), "addresses", "kubernetes"), "apply", "-f", "-")

	// An earlier manifest had a number of replicas, whose removal would reset it.
	earlier := strings.Replace(c.kubectl("", "kustomize", "kubernetes"), "  serviceName: peers\n", "  serviceName: peers\n  replicas: 20\n", 1)
	c.kubectl(earlier, "apply", "-f", "-")
	c.awaitPods("peers", 20)
	c.kubectl("", "scale", "statefulset", "peers", "--replicas", "100")
	c.kubectl("", "annotate", "statefulset", "peers", "kubectl.kubernetes.io/last-applied-configuration-")
	c.kubectl("", "apply", "-k", "kubernetes") // it warns of the missing annotation
	c.apply("kubernetes")
	c.awaitPods("peers", 100)

	c.kubectl("", "scale", "statefulset", "peers", "--replicas", "11")
	c.awaitPods("peers", 11)
	c.setReady()
	c.await("1 2", "get", "pdb", "bootstrap", "peers", "-o", "jsonpath={.items[*].status.disruptionsAllowed}")
	c.drain([]string{"bootstrap-0", "peers-0", "peers-1"}, "bootstrap-1", "peers-2")

	c.kubectl("", "scale", "statefulset", "peers", "--replicas", "2")
	c.apply("ipfs-cluster")
	c.kubectl(script(t, newEngine(t, 3), "addresses", "ipfs-cluster"), "apply", "-f", "-")
	c.await("2 2", "get", "statefulsets", "-o", "jsonpath={.items[?(@.metadata.name=='peers')].spec.replicas} {.items[?(@.metadata.name=='peers')].status.replicas}")
	c.kubectl("", "delete", "pods", "--all", "--wait=false") // no kubelet moves a rolling update on
	c.await(strings.TrimSpace(strings.Repeat("ipfs-cluster ", 5)), "get", "pods", "-o", "jsonpath={.items[*].spec.containers[1].name}")
	c.checkMembers()
	c.setReady()
	c.await("0 5", "get", "pdb", "bootstrap", "peers", "-o", "jsonpath={.items[*].status.currentHealthy}")
	c.drain([]string{"bootstrap-0"}, "bootstrap-1", "peers-0")
}

// TestApplySweep: each shard gets a pod with its index, a failed shard ends no other, and the merge waits to be resumed.
func TestApplySweep(t *testing.T) {
	if !*kubernetesFlag {
		t.Skip("needs root and the programs of Kubernetes: run with -deploy.kubernetes")
	}
	c := startControlPlane(t)
	c.kubectl("", "config", "set-context", "--current", "--namespace", "p2pnode-sweep")
	c.apply("sweep")

	shards := sweepObjects(t)["Job"]["shards"].Spec.Completions
	var indexes []string
	for i := range shards {
		indexes = append(indexes, fmt.Sprint(i))
	}
	const index = `batch\.kubernetes\.io/job-completion-index`
	c.await(strings.Join(indexes, " "), "get", "pods", "-o", "jsonpath={.items[*].metadata.labels."+index+"}")
	c.await("JOB_COMPLETION_INDEX", "get", "pods", "-o", "jsonpath={.items[0].spec.containers[0].env[*].name}")

	// A kubelet would report this of a shard with a failed run.
	first := c.kubectl("", "get", "pods", "-o", "jsonpath={.items[0].metadata.name}")
	c.kubectl("", "patch", "pod", first, "--subresource", "status", "-p",
		`{"status": {"phase": "Failed", "containerStatuses": [{"name": "testground", "state": {"terminated": {"exitCode": 1}}}]}}`)
	c.await(fmt.Sprint(0, shards-1), "get", "job", "shards", "-o", "jsonpath={.status.failedIndexes} {.status.active}")

	c.kubectl("", "patch", "job", "merge", "-p", `{"spec": {"suspend": false}}`)
	c.await("1", "get", "job", "merge", "-o", "jsonpath={.status.active}")
}

// apply applies a folder. An unknown field fails, and so does a pod template that the namespace would refuse.
func (c *controlPlane) apply(dir string) {
	c.t.Helper()
	c.kubectl("", "apply", "--validate=strict", "--warnings-as-errors", "-k", dir)
}

// awaitPods waits until a set is meant to have n pods, and has them.
func (c *controlPlane) awaitPods(set string, n int) {
	c.t.Helper()
	c.await(fmt.Sprint(n, n), "get", "statefulset", set, "-o", "jsonpath={.spec.replicas} {.status.replicas}")
}

// setReady reports all pods ready, as their kubelets would.
func (c *controlPlane) setReady() {
	c.t.Helper()
	c.kubectl(c.kubectl("", "get", "pods", "-o", "json"), "patch", "-f", "-", "--subresource", "status", "-p",
		`{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`)
}

// drain evicts some pods, and checks that their budgets then protect the others.
func (c *controlPlane) drain(allowed []string, protected ...string) {
	c.t.Helper()
	for _, pod := range slices.Concat(allowed, protected) {
		_, err := c.try(fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod),
			"create", "--raw", "/api/v1/namespaces/p2pnode/pods/"+pod+"/eviction", "-f", "-")
		if slices.Contains(allowed, pod) != (err == nil) || err != nil && !strings.Contains(err.Error(), "would violate") {
			c.t.Errorf("evict %s, where only %v may go: %v", pod, allowed, err)
		}
	}
}

// checkMembers wants each pod's RPC on loopback, and its member to get the addresses that the script printed.
func (c *controlPlane) checkMembers() {
	c.t.Helper()
	for _, name := range []string{"bootstrap-0", "peers-0"} {
		p := decode[struct{ Spec pod }](c.t, name, c.kubectl("", "get", "pod", name, "-o", "yaml"))[0].Spec
		daemon, member := p.Containers[0], p.Containers[1]
		if !slices.Contains(daemon.Env, struct{ Name, Value string }{"P2PNODE_KUBO_API", privateRPC}) {
			c.t.Errorf("%s has no RPC at %s: %v", name, privateRPC, daemon.Env)
		}
		from := member.EnvFrom[0].ConfigMapRef
		if from.Optional != (name == "bootstrap-0") {
			c.t.Errorf("%s: only bootstrap pods may start without addresses: %+v", name, from)
		}
		want := fmt.Sprintf("/dns4/bootstrap-2.bootstrap/tcp/%d/p2p/ID-OF-bootstrap-2", member.Ports[0].ContainerPort)
		if got := c.kubectl("", "get", "configmap", from.Name, "-o", "jsonpath={.data.CLUSTER_PEERADDRESSES}"); !strings.HasSuffix(got, want) {
			c.t.Errorf("%s joins by %q, want it to end in %s", name, got, want)
		}
	}
}
