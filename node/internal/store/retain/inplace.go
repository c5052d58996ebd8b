package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// copySizeMax is how many bytes CopyIn collects for one write, which the store syncs.
const copySizeMax = 8 << 20

// Files returns the store of in-place blocks, or nil.
func (k *Collector) Files() *inplace.Store { return k.files }

// onlyInFile reports whether only a user's file holds c.
func (k *Collector) onlyInFile(ctx context.Context, c cid.Cid) bool {
	return k.files != nil && k.files.Uncopied(ctx, c)
}

// isLeaf implements dag.Walker.IsLeaf.
func (k *Collector) isLeaf(c cid.Cid) bool { return k.files != nil && k.files.IsLeaf(c) }

// hasFiles reports whether any block lies in a user's file.
func (k *Collector) hasFiles() bool { return k.files != nil && !k.files.Empty() }

// CopyIn stores a copy of each block below root that only a user's file holds, reading it from g. The caller holds root.
func (k *Collector) CopyIn(ctx context.Context, g block.Getter, root cid.Cid) error {
	if !k.hasFiles() {
		return nil
	}

	lease := k.store.Lease()
	defer k.store.Release(lease)

	// The copies are stored in batches of about copySizeMax bytes.
	var blocks []block.Block
	size := 0
	flush := func() error {
		full := blocks
		blocks, size = nil, 0
		if len(full) == 0 {
			return nil
		}
		return k.store.PutLeased(ctx, lease, full)
	}

	err := dag.Walker{Blocks: k.store, InPlace: k.onlyInFile}.Walk(ctx, root, func(n *dag.Node) error {
		if n.State != dag.InPlace {
			return nil
		}
		b, err := g.Get(ctx, n.Cid)
		if err != nil {
			return err
		}
		n.Links, _ = codec.Links(b) // a file's bytes may be a node under another codec, and a copy's links count
		blocks, size = append(blocks, b), size+b.Size()
		if size < copySizeMax {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Errorf("copy in-place blocks: %w", err)
	}
	return nil
}

// FilesBelow describes the user's files on which the DAGs below roots depend.
func (k *Collector) FilesBelow(ctx context.Context, roots ...cid.Cid) (v inplace.Survey, _ error) {
	if !k.hasFiles() {
		return v, nil
	}
	for _, root := range roots {
		err := dag.Walker{Blocks: k.store, InPlace: k.onlyInFile}.Walk(ctx, root, func(n *dag.Node) error {
			if n.State == dag.InPlace {
				k.files.Inspect(&v, n.Cid)
			} else if k.files.Refers(n.Cid) {
				k.files.CountCopy(&v, n.Cid)
			}
			return nil
		})
		if err != nil {
			return v, fmt.Errorf("check the in-place files of %s: %w", root, err)
		}
	}
	return v, nil
}
