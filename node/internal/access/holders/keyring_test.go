package holders

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

type countingStore struct {
	blockstore.Store
	gets int
}

func (s *countingStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	s.gets++
	return s.Store.Get(ctx, c)
}

func TestExploreReadsNoLeaf(t *testing.T) {
	store := &countingStore{Store: blockstore.NewMem()}
	tree := build.NewTree(store, build.Options{Profile: build.V0_2015})
	leaf, err := tree.File(t.Context(), "a", strings.NewReader("a"), 0, time.Time{})
	must.Succeed(t, err)
	root, err := tree.Finish(t.Context(), nil)
	must.Succeed(t, err)
	h, given := &Holders{o: Options{Store: store, IsLeaf: leaf.Cid.Equals}}, newHeldTicket(ticket.Ticket{Root: root.Cid}, time.Time{})
	h.walkDAG(t.Context(), given)
	h.walkDAG(t.Context(), given)
	if !given.dag.has(leaf.Cid) || store.gets != 1 {
		t.Errorf("%d blocks were read, want the root", store.gets)
	}
}
