package dag_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// store counts its reads, and fails those that have a fault.
type store struct {
	blocks map[string][]byte // by multihash
	faults map[cid.Cid]error
	reads  int
}

func newStore() *store {
	return &store{blocks: make(map[string][]byte), faults: make(map[cid.Cid]error)}
}

func (s *store) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	s.reads++
	if _, err := s.Size(ctx, c); err != nil {
		return block.Block{}, err
	}
	return block.Verify(c, s.blocks[string(c.Hash())])
}

func (s *store) Size(_ context.Context, c cid.Cid) (int, error) {
	data, ok := s.blocks[string(c.Hash())]
	if !ok {
		return 0, block.ErrNotFound
	}
	return len(data), s.faults[c]
}

func cidOf(codec, hash uint64, data string) cid.Cid {
	h, _ := multihash.Sum([]byte(data), hash, -1)
	return cid.NewCidV1(codec, h)
}

func (s *store) put(codec uint64, data string) cid.Cid {
	c := cidOf(codec, multihash.SHA2_256, data)
	s.blocks[string(c.Hash())] = []byte(data)
	return c
}

func list(links ...cid.Cid) string {
	var items []string
	for _, c := range links {
		items = append(items, fmt.Sprintf(`{"/":%q}`, c))
	}
	return "[" + strings.Join(items, ",") + "]"
}

func (s *store) node(links ...cid.Cid) cid.Cid { return s.put(cid.DagJSON, list(links...)) }

func TestRules(t *testing.T) {
	s := newStore()
	leaf, unplugged := s.put(cid.Raw, "leaf"), s.put(cid.DagProtobuf, "unplugged")
	s.faults[unplugged] = errors.Join(block.ErrNotFound, dag.ErrInPlace)
	for name, c := range map[string]struct {
		link  cid.Cid
		want  []dag.State // below a root that has the link twice
		whole bool
	}{
		"leaf":          {leaf, []dag.State{dag.Stored}, true},
		"inline":        {cidOf(cid.DagJSON, multihash.IDENTITY, list(leaf)), []dag.State{dag.Inline, dag.Stored, dag.Inline}, true},
		"unplugged":     {unplugged, []dag.State{dag.InPlace}, true},
		"missing leaf":  {cidOf(cid.Raw, multihash.SHA2_256, "gone"), []dag.State{dag.Missing}, true},
		"missing node":  {cidOf(cid.DagJSON, multihash.SHA2_256, "gone"), []dag.State{dag.Missing}, false},
		"malformed":     {s.put(cid.DagJSON, "["), []dag.State{dag.Opaque}, false},
		"unknown codec": {s.put(cid.EthBlock, "?"), []dag.State{dag.Opaque}, false},
	} {
		var got []dag.State
		root := s.node(c.link, c.link)
		err := dag.Walker{Blocks: s, Size: s.Size}.Walk(t.Context(), root, func(n *dag.Node) error {
			got = append(got, n.State)
			return nil
		})
		if err != nil || !slices.Equal(got[1:], c.want) {
			t.Errorf("%s: states %v, error %v; want %v", name, got[1:], err, c.want)
		}
		if err := new(dag.Set).AddWhole(t.Context(), s, root); (err == nil) != c.whole {
			t.Errorf("%s: AddWhole returns %v", name, err)
		}
	}
}

// The decoders refuse an invalid link, so only a root can be invalid.
func TestInvalidRoot(t *testing.T) {
	s, root := newStore(), cidOf(cid.DagJSON, multihash.MD5, "[]")
	if new(dag.Set).AddWhole(t.Context(), s, root) == nil || new(dag.Set).AddPartial(t.Context(), s, root) != nil || s.reads > 0 {
		t.Error("an invalid root must fail a whole walk alone, and never reach the store")
	}
}

func TestAFailingDiskEndsEvenAPartialWalk(t *testing.T) {
	s, broken := newStore(), errors.New("input/output error")
	s.faults[s.node()] = broken
	if err := new(dag.Set).AddPartial(t.Context(), s, s.node(s.node())); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}

// Each node links twice to the one before, so there are 2^10000 paths to the leaf.
func TestRootsShareTheirVisits(t *testing.T) {
	s, seen := newStore(), new(dag.Set)
	roots := []cid.Cid{s.put(cid.Raw, "leaf")}
	for i := range 10_000 {
		roots = append(roots, s.node(roots[i], roots[i]))
	}
	slices.Reverse(roots)
	if err := seen.AddPartial(t.Context(), s, roots...); err != nil || seen.Len() != len(roots) || s.reads != len(roots)-1 {
		t.Errorf("%d reads found %d of %d blocks: %v", s.reads, seen.Len(), len(roots), err)
	}
}

func TestNoLinkHidesAnotherRootsBlocks(t *testing.T) {
	s := newStore()
	leaf := s.put(cid.Raw, "leaf")
	folder := s.node(leaf)
	forged := folder.Hash()
	forged[2] ^= 1
	for name, link := range map[string]cid.Cid{"another codec": cid.NewCidV1(cid.Raw, folder.Hash()), "the same Key": cid.NewCidV1(cid.DagJSON, forged)} {
		var seen dag.Set
		if err := seen.AddPartial(t.Context(), s, s.node(link), s.node(folder)); err != nil || !seen.Has(leaf) {
			t.Errorf("a link with %s hides the leaf (%v)", name, err)
		}
	}
}

func TestARootThatArrivesIsFollowed(t *testing.T) {
	s, seen := newStore(), new(dag.Set)
	leaf := s.put(cid.Raw, "leaf")
	root := s.node(leaf)
	for _, fault := range []error{block.ErrNotFound, nil} {
		s.faults[root] = fault
		if err := seen.AddPartial(t.Context(), s, root); err != nil || !seen.Has(root) || seen.Has(leaf) != (fault == nil) {
			t.Errorf("with the fault %v: %d blocks, error %v", fault, seen.Len(), err)
		}
	}
}
