package rpc

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func TestDeniedContentIsRemoved(t *testing.T) {
	o := node.Options{Repo: t.TempDir(), Offline: true, Denylists: []string{t.TempDir()}}
	f := serve(t, openNode(t, o), Options{})
	c := objects[struct{ Hash string }](f, "add", sent{name: "a", data: "bad"})[0].Hash
	if err := errors.Join(f.node.Close(), os.WriteFile(filepath.Join(o.Denylists[0], "a.deny"), []byte("/ipfs/"+c), 0o600)); err != nil {
		t.Fatal(err)
	}
	f = serve(t, openNode(t, o), Options{})
	f.must("pin/ls?arg=" + c)
	f.must("pin/rm?arg=/ipfs/" + c)
	for _, call := range []string{"cat?", "pin/add?", "pin/add?recursive=false&", "routing/provide?"} {
		f.fails("blocked", call+"arg="+c)
	}
	if got := objects[struct{ Error string }](f, "block/rm?arg="+c); len(got) != 1 || got[0].Error != "" {
		t.Errorf("block/rm answers %v", got)
	}
}
