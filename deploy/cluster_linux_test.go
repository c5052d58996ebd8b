package deploy_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
)

var clusterFlag = flag.Bool("deploy.cluster", false, "build the image's root and run the manifests in chroots; needs root")

// TestCluster runs the three bootstrap pods and two peers as the manifests describe them.
func TestCluster(t *testing.T) {
	if !*clusterFlag {
		t.Skip("needs root and a static build: run with -deploy.cluster")
	}
	k := &kubelet{t: t, root: buildImage(t), objects: manifests(t)}
	lab, err := netns.Open(netns.Options{Hosts: 14, MTU: 9000}) // a client, and one for each start of a pod
	if err != nil {
		t.Fatal(err)
	}
	defer lab.Close()
	client := lab.Hosts()[0]
	k.unused = lab.Hosts()[1:]
	config := k.objects["ConfigMap"]["bootstrap-addresses"].Data
	addrs := strings.Split(config["P2PNODE_BOOTSTRAP"], ",")
	clear(config)
	for i := range *k.objects["StatefulSet"]["bootstrap"].Spec.Replicas {
		addr, _, _ := strings.Cut(addrs[i], "/p2p/")
		addrs[i] = addr + "/p2p/" + k.create("bootstrap", i).id()
	}
	config["P2PNODE_BOOTSTRAP"] = strings.Join(addrs, ",")
	for _, p := range k.pods {
		if c := p.spec.Containers[0]; p.probe(c.ReadinessProbe) == nil || p.probe(c.LivenessProbe) != nil {
			t.Errorf("%s is alone, and must be alive but not ready", p.name)
		}
	}
	for _, p := range k.pods { // kubectl rollout restart
		p.end(syscall.SIGTERM)
		p.start()
		p.mustBeHealthy()
	}
	for _, p := range k.pods {
		testbed.Retry(t, clusterPatience, p.name+" knows both other bootstrap peers", func() error {
			_, err := p.exec(time.Minute, nil, "p2pnode", "status", "--min-peers", "2")
			return err
		})
	}
	a, b := k.create("peers", 0), k.create("peers", 1)
	for _, p := range k.pods {
		p.mustBeHealthy()
		endpoint := fmt.Sprint(p.host.Addr(), ":", listensOn(p.spec.Containers[0].Args, "--metrics"))
		if got, err := fetch(client, endpoint, "http://"+endpoint+"/metrics"); !strings.Contains(got, "p2pnode_build_info") {
			t.Errorf("%s serves no metrics: %v", p.name, err)
		}
	}

	if v := a.p2pnode(nil, "version"); !strings.HasPrefix(v, "p2pnode v") || strings.Contains(v, "+") {
		t.Errorf("the image is not stamped with its commit: %s", v)
	}
	if _, err := a.exec(time.Minute, nil, "p2pnode", "--repo", "/tmp/repo", "init"); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("write outside the volume: %v", err)
	}
	k.checkService(client, a, "before the restarts")
	if tar := a.p2pnode(nil, "backup", "-"); !strings.Contains(tar, "before the restarts") {
		t.Error("the backup lacks what was added")
	}
	large := a.p2pnode(io.LimitReader(rand.NewChaCha8([32]byte{}), 600<<20), "add", "-q", "-") // more than a pod's memory
	b.p2pnode(nil, "pin", "add", large)

	a.daemon.Process.Signal(syscall.SIGSTOP)
	if a.probe(a.spec.Containers[0].LivenessProbe) == nil {
		t.Error("a hung daemon passes its liveness probe")
	}
	a.daemon.Process.Signal(syscall.SIGCONT)
	for i, p := range k.pods {
		p.mustBeHealthy()
		id, pins := p.id(), p.p2pnode(nil, "pin", "ls", "-q")
		p.end([]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[i%2])
		p.start()
		p.mustBeHealthy()
		if p.id() != id || p.p2pnode(nil, "pin", "ls", "-q") != pins {
			t.Errorf("%s came back with another identity or other pins", p.name)
		}
		p.p2pnode(nil, "verify")
	}
	k.checkService(client, b, "after every address has changed")
}

// checkService adds text at one pod, and reads it from each endpoint of the gateway's Service by each of its names.
func (k *kubelet) checkService(from *netns.Host, owner *instance, text string) {
	cid := owner.p2pnode(strings.NewReader(text), "add", "-q", "-")
	service, endpoints := k.objects["Service"]["gateway"].Spec, 0
	name := "gateway." + kustomization(k.t).Namespace
	for _, p := range k.pods {
		for _, port := range p.spec.Containers[0].Ports {
			if !matches(service.Selector, p.labels) || port.Name != service.Ports[0].TargetPort {
				continue
			}
			endpoints++
			for _, host := range []string{"gateway", name, name + ".svc", name + ".svc.cluster.local", p.host.Addr().String()} {
				url := fmt.Sprintf("http://%s:%d/ipfs/%s", host, service.Ports[0].Port, cid)
				if got, err := fetch(from, fmt.Sprint(p.host.Addr(), ":", port.ContainerPort), url); err != nil || got != text {
					k.t.Errorf("%s at %s: %q, %v; want %q", url, p.name, got, err, text)
				}
			}
		}
	}
	if endpoints != 2 {
		k.t.Errorf("the Service has %d endpoints, want both peers", endpoints)
	}
}

// fetch gets a URL from an endpoint, whatever host the URL names.
func fetch(from *netns.Host, endpoint, url string) (string, error) {
	dial := func(ctx context.Context, network, _ string) (c net.Conn, err error) {
		err = from.Do(func() (err error) { c, err = new(net.Dialer).DialContext(ctx, network, endpoint); return err })
		return c, err
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}
