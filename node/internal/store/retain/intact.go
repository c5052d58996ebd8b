package retain

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// Intact lists leaves that have no copy, and were found in the user's files. A walk need not look those up, which in
// a full repo would read the index at random.
type Intact struct {
	sizes  map[dag.Key]int32 // in bytes, or notFound
	others int               // leaves that were looked for, and not found
}

const notFound = -1

// Size returns the bytes of a listed leaf.
func (i Intact) Size(c cid.Cid) (size int, listed bool) {
	n, ok := i.sizes[dag.KeyOf(c)]
	return int(n), ok && n != notFound
}

// Has reports whether a leaf is listed.
func (i Intact) Has(c cid.Cid) bool {
	_, listed := i.Size(c)
	return listed
}

// Complete reports whether every leaf was found.
func (i Intact) Complete() bool { return i.others == 0 }

// FindIntact checks the in-place leaves below roots, in the order of their files.
func (k *Collector) FindIntact(ctx context.Context, depth inplace.Depth, roots []cid.Cid) (Intact, error) {
	found := Intact{sizes: make(map[dag.Key]int32)}
	if len(roots) == 0 || !k.hasFiles() {
		return found, nil
	}

	// List the leaves. Their parents do that and drop the links, so that the walker's set does not hold them too.
	list := func(c cid.Cid) { found.sizes[dag.KeyOf(c)] = notFound }
	isListed := func(l codec.Link) bool {
		isLeaf := l.Cid.Type() == cid.Raw && k.files.LacksCopy(ctx, l.Cid) && block.Check(l.Cid) == nil
		if isLeaf {
			list(l.Cid)
		}
		return isLeaf
	}
	walker := dag.Walker{Blocks: k.store, InPlace: k.files.LacksCopy, Seen: new(dag.Set)}
	for _, root := range roots {
		err := walker.Walk(ctx, root, func(n *dag.Node) error {
			if n.State == dag.InPlace {
				list(n.Cid)
			}
			n.Links = slices.DeleteFunc(n.Links, isListed)
			return nil
		})
		if err != nil {
			return Intact{}, fmt.Errorf("list the in-place files of %s: %w", root, err)
		}
	}

	found.others = len(found.sizes)
	wanted := func(c cid.Cid) bool { return found.sizes[dag.KeyOf(c)] == notFound }
	err := k.files.Sweep(ctx, depth, wanted, func(c cid.Cid, size int) {
		found.sizes[dag.KeyOf(c)] = int32(size)
		found.others--
	})
	if err != nil {
		return Intact{}, fmt.Errorf("check in-place files: %w", err)
	}
	return found, nil
}
