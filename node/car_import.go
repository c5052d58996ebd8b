package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrCAR means an archive that is truncated, malformed or holds a block that does not hash to its CID.
var ErrCAR = errors.New("bad CAR")

// ImportCAR stores the blocks of a CARv1 or CARv2 and pins its roots, which must be complete together with the stored
// blocks. After an error, or if no root CanBePinned, nothing is pinned and the blocks are garbage. A block with a
// disallowed hash function is skipped; that is an error only if a root needs it or no root can be pinned. For a
// multi-part archive, see NewImport.
func (n *Node) ImportCAR(ctx context.Context, r io.Reader) ([]cid.Cid, error) {
	im := n.NewImport()
	defer im.Close()
	roots, err := im.Add(ctx, r)
	if err != nil {
		return nil, err
	}
	return roots, im.Pin(ctx, roots)
}

// CanBePinned reports whether pinning root keeps anything. It is false for an undefined CID and a raw identity CID,
// the placeholder of rootless archives.
func CanBePinned(root cid.Cid) bool {
	_, inline := block.Inline(root)
	return root.Defined() && (!inline || root.Type() != cid.Raw)
}

// Importer imports DAGs that span several archives: Add each, then Pin their roots. The blocks are safe from garbage
// collection until Close, which must be called. Only Close may be called concurrently with other methods.
type Importer struct{ add Adder }

// NewImport starts an import.
func (n *Node) NewImport() *Importer { return &Importer{*n.NewAdd(AddOptions{})} }

// Add stores the blocks of a CARv1 or CARv2 and returns its roots. After ErrCAR the import can continue with other
// archives.
func (im *Importer) Add(ctx context.Context, r io.Reader) (_ []cid.Cid, err error) {
	if r == nil {
		return nil, fmt.Errorf("import: %w", ctxio.ErrNilReader)
	}
	ctx, end, err := im.add.begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	defer end(&err)
	roots, err := im.store(ctx, bufio.NewReaderSize(ctxio.Reader(ctx, r), 1<<20))
	if err == nil {
		err = im.add.batch.flush(ctx)
	} else if ctx.Err() != nil {
		err = context.Cause(ctx) // the archive is not at fault
	}
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	return roots, nil
}

// store verifies and stores the blocks of one archive, and returns the roots that its header names. A block with an
// unsupported hash function is skipped, provided that some root can be pinned.
func (im *Importer) store(ctx context.Context, r io.Reader) ([]cid.Cid, error) {
	archive, err := car.NewReader(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCAR, err)
	}
	for {
		c, data, err := archive.Next()
		if err == io.EOF {
			return archive.Roots, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCAR, err)
		}
		if _, inline := block.Inline(c); inline {
			continue
		}
		b, err := block.Verify(c, data)
		if errors.Is(err, block.ErrHashFunction) && slices.ContainsFunc(archive.Roots, CanBePinned) {
			im.add.node.log.Warn("skipping a block of the archive", "cause", err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCAR, err)
		}
		if err := im.add.put.Put(ctx, b); err != nil {
			return nil, err
		}
	}
}

// Pin pins the roots that CanBePinned; an existing pin keeps its name. It fetches nothing: if a root is incomplete,
// the error is ErrCAR and none is pinned. If a root needs a private block that no archive holds, it is ErrPrivate.
func (im *Importer) Pin(ctx context.Context, roots []cid.Cid) (err error) {
	ctx, end, err := im.add.begin(ctx)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	defer end(&err)
	if slices.Contains(roots, cid.Undef) {
		return fmt.Errorf("import: %w", block.ErrUndefined)
	}

	// Check all roots before pinning any. A pin promises copies, so blocks that only a user's file holds are copied in.
	n := im.add.node
	for _, root := range roots {
		defer n.store.Hold(root)() // some of it may have been here before, and garbage
		_, err := unixfs.Fetch(ctx, n.Local(), root, unixfs.FetchOptions{})
		if ctx.Err() != nil {
			return fmt.Errorf("import: %w", context.Cause(ctx))
		}
		if err != nil {
			return fmt.Errorf("import: root %s is not complete: %w: %w", root, ErrCAR, err)
		}
		if err := n.checkWritten(ctx, root, im.add.batch.lease); err != nil {
			return fmt.Errorf("import %s: %w", root, err)
		}
		if err := n.collector.CopyIn(ctx, n.Local(), root); err != nil {
			return fmt.Errorf("import %s: %w", root, err)
		}
	}

	for _, root := range roots {
		if !CanBePinned(root) {
			continue
		}
		if err := n.putPin(ctx, root, "", false); err != nil {
			return fmt.Errorf("pin %s: %w", root, err)
		}
		if err := n.provide(ctx, root); err != nil {
			return err
		}
	}
	return nil
}

// Close ends the import; unpinned blocks become garbage. A second Close does nothing.
func (im *Importer) Close() error { im.add.Abort(); return nil }
