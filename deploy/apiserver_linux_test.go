package deploy_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// clusterPatience allows for a control plane that starts on a busy machine.
const clusterPatience = 5 * time.Minute

// controlPlane is etcd, the API server and the controllers of Kubernetes, in a network namespace with only loopback.
// It has no scheduler and no kubelet: pods are admitted and created, and never run.
type controlPlane struct {
	t      *testing.T
	dir    string
	thread *process.Thread // in the namespace
}

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin, namespace: p2pnode}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: certs/apiserver.crt}}]
users: [{name: admin, user: {token: %s}}]
`

func startControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{t: t, dir: t.TempDir(), thread: process.NewThread()}
	t.Cleanup(c.thread.End)
	err := c.thread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		return exec.Command("ip", "link", "set", "lo", "up").Run()
	})
	if err != nil {
		t.Fatalf("make a network namespace, which needs root and iproute2: %v", err)
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	token := rand.Text()
	write := func(name string, data []byte) error { return os.WriteFile(filepath.Join(c.dir, name), data, 0o600) }
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		write("accounts.key", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		write("tokens", []byte(token+",admin,admin,system:masters\n")),
		write("kubeconfig", fmt.Appendf(nil, kubeconfig, token)),
	); err != nil {
		t.Fatal(err)
	}
	c.start("etcd --data-dir etcd")
	c.start(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens --authorization-mode RBAC
		--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/16
		--service-account-issuer https://127.0.0.1:6443 --service-account-key-file accounts.key --service-account-signing-key-file accounts.key`)
	c.await("ok", "get", "--raw", "/readyz")
	c.start(`kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --kube-api-qps 200
		--controllers statefulset,disruption,serviceaccount,job`)
	return c
}

// start starts a server, which ends with the test.
func (c *controlPlane) start(command string) {
	words := strings.Fields(command)
	p, err := process.Start(c.t.Context(), process.Command{Path: words[0], Args: words[1:], Dir: c.dir, On: c.thread.Do, Tied: true})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		<-p.Done()
		if c.t.Failed() {
			c.t.Logf("%s:\n%s", words[0], p.Tail())
		}
	})
}

func (c *controlPlane) try(stdin string, args ...string) (string, error) {
	out, err := process.Run(c.t.Context(), process.Command{Path: "kubectl", Args: args, Stdin: strings.NewReader(stdin), On: c.thread.Do,
		Env: []string{"KUBECONFIG=" + filepath.Join(c.dir, "kubeconfig"), "KUBECACHEDIR=" + filepath.Join(c.dir, "cache")}})
	return strings.TrimSpace(out), err
}

func (c *controlPlane) kubectl(stdin string, args ...string) string {
	c.t.Helper()
	out, err := c.try(stdin, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

// await waits until kubectl prints want.
func (c *controlPlane) await(want string, args ...string) {
	c.t.Helper()
	testbed.Retry(c.t, clusterPatience, fmt.Sprintf("kubectl %s prints %q", args, want), func() error {
		got, err := c.try("", args...)
		if err == nil && got != want {
			return fmt.Errorf("it prints %q", got)
		}
		return err
	})
}
