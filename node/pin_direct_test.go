package node_test

import (
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// A block whose own root is unreadable is kept, although a directly pinned block links to it.
func TestDoubtfulRestoreKeepsWhatADirectPinLinksTo(t *testing.T) {
	b := newBackedUp(t)
	var child cid.Cid
	var parent block.Block
	b.with(t, func(n *node.Node) {
		child = must.Get(n.Add(t.Context(), strings.NewReader("under a root of a later release"), node.AddOptions{NoPin: true})).Cid
		parent = must.Get(block.New([]byte(`{"/":"`+child.String()+`"}`), block.Prefix{Codec: cid.DagJSON}))
		w := n.NewBlockWriter()
		defer w.Close()
		must.Succeed(t, w.Put(t.Context(), parent))
		must.Succeed(t, w.Flush(t.Context()))
		must.Succeed(t, n.PinDirect(t.Context(), parent.Cid(), "alone"))
	})
	editState(t, b.repo, func(s *repo.State) {
		must.Succeed(t, s.Put(t.Context(), ds.NewKey("/retention"), []byte(`{"kinds":["pin","direct pin","folder"]}`)))
	})
	b.run(t, nil)
	n := offline(t)
	must.Get(n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{Note: func(string) {}}))
	if pins := pinsOf(t, n); !pins[child].Private || !pins[parent.Cid()].Direct || pins[parent.Cid()].Name != "alone" {
		t.Errorf("pins: %+v", pins)
	}
}
