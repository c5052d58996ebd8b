package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/car"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// ErrCAR means an archive that is cut off, malformed or holds a block that does
// not hash to its CID.
var ErrCAR = errors.New("bad CAR")

// ExportCAR writes the DAG below path to w as CARv1, in depth-first order, each
// block once by each of its names.
func (n *Node) ExportCAR(ctx context.Context, path unixfs.Path, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := n.Session(ctx)
	root, err := s.find(ctx, path)
	if err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	n.store.hold(root)
	defer n.store.drop(root)
	buf := bufio.NewWriterSize(w, 1<<20)
	if err := car.WriteHeader(buf, root); err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	err = n.eachBlock(ctx, s, root, func(b block.Block) error {
		return car.WriteBlock(buf, b)
	})
	if err == nil {
		err = buf.Flush()
	}
	if err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	return nil
}

// eachBlock visits every block below root once by each name, depth first. A block that is
// not in the store is fetched together with all that is below it, in parallel,
// before the visit goes on.
func (n *Node) eachBlock(ctx context.Context, s *Session, root cid.Cid, visit func(block.Block) error) error {
	seen := make(marks)
	stack := []cid.Cid{root}
	for len(stack) > 0 {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !seen.visit(c) {
			continue
		}
		b, err := n.Local().Get(ctx, c)
		if errors.Is(err, block.ErrNotFound) && s.network != nil {
			if _, err := unixfs.Fetch(ctx, s, c, unixfs.FetchOptions{}); err != nil {
				return err
			}
			b, err = s.Get(ctx, c)
		}
		if err != nil {
			return err
		}
		if _, inline := block.Inline(c); !inline {
			if err := visit(b); err != nil {
				return err
			}
		}
		links, err := codec.Links(b)
		if err != nil {
			return err
		}
		for _, l := range slices.Backward(links) {
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

// ImportCAR stores the blocks of a CARv1 or CARv2 and pins its roots, which
// must be complete with what the node already has. Nothing of it is pinned on
// an error, or if no root CanBePinned; what was stored is then garbage. A block whose hash
// function is not allowed is left out: that is an error only if a root needs it, or if there is
// none to tell.
func (n *Node) ImportCAR(ctx context.Context, r io.Reader) ([]cid.Cid, error) {
	archive, err := car.NewReader(bufio.NewReaderSize(r, 1<<20))
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrCAR, err)
	}
	a := n.NewAdd(AddOptions{})
	defer a.Abort()
	for {
		c, data, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("import: %w: %w", ErrCAR, err)
		}
		if _, inline := block.Inline(c); inline {
			continue
		}
		b, err := block.Verify(c, data)
		if errors.Is(err, block.ErrHashFunction) && slices.ContainsFunc(archive.Roots, CanBePinned) {
			n.log.Warn("a block of an archive is left out", "cause", err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("import: %w: %w", ErrCAR, err)
		}
		if err := a.put.Put(ctx, b); err != nil {
			return nil, fmt.Errorf("import: %w", err)
		}
	}
	if err := a.batch.flush(ctx); err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	return archive.Roots, n.pinImported(ctx, archive.Roots)
}

// CanBePinned tells whether a pin of root keeps anything: an archive that has no root
// names an empty block that is inside its own name.
func CanBePinned(root cid.Cid) bool {
	_, inline := block.Inline(root)
	return !inline || root.Type() != cid.Raw
}

func (n *Node) pinImported(ctx context.Context, roots []cid.Cid) error {
	for _, root := range roots {
		n.store.hold(root) // some of it may have been here before, and garbage
		defer n.store.drop(root)
		if _, err := unixfs.Fetch(ctx, n.Local(), root, unixfs.FetchOptions{}); err != nil {
			return fmt.Errorf("import: root %s is not complete: %w: %w", root, ErrCAR, err)
		}
	}
	for _, root := range roots {
		if !CanBePinned(root) {
			continue
		}
		if err := n.pins.put(ctx, Pin{Cid: root, Created: time.Now().UTC()}); err != nil {
			return fmt.Errorf("pin %s: %w", root, err)
		}
		if err := n.provide(ctx, root); err != nil {
			return err
		}
	}
	return nil
}
