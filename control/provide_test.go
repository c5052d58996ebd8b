package control_test

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func TestProvideAll(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "provide"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	root, err := n.Add(t.Context(), strings.NewReader("here"), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c := control.Local(control.New(n, control.Options{}))
	defer c.Close()
	cids := make([]string, control.ProvideAllMax)
	for i := range cids {
		cids[i] = root.Cid.String()
	}
	if err := c.ProvideAll(t.Context(), cids); err != nil {
		t.Errorf("a full batch: %v", err)
	}
	for last, want := range map[string]control.Code{
		"bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am": control.CodeNotFound,
		"no-cid": control.CodeUsage,
	} {
		if err := c.ProvideAll(t.Context(), []string{cids[0], last}); codeOf(err) != want {
			t.Errorf("with %s: %v, want code %d", last, err, want)
		}
	}
}
