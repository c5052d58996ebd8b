package unixfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
)

// Defaults of the limits that a caller may set.
const (
	WindowBlocksDefault = 1024
	WindowBytesDefault  = 32 << 20
	// LinksMaxDefault bounds the walk of a DAG that repeats subtrees exponentially (a DAG bomb).
	LinksMaxDefault = 1 << 28
	// BytesMaxDefault likewise bounds file bytes: 64 TiB.
	BytesMaxDefault = 1 << 46
)

// WalkOptions limit a walk. The zero value works.
type WalkOptions struct {
	WindowBlocks int    // blocks in flight or waiting for the reader; default 1024
	WindowBytes  int64  // their total size; default 32 MiB, less under a low memory limit
	LinksMax     uint64 // links followed in all; default 2^28
	BytesMax     uint64 // total bytes of files; default 64 TiB
	// Keeps reports whether to visit the entry at a path below the root. It is called concurrently. Default: all.
	Keeps func(path string) bool
}

func (o WalkOptions) walk() walkOptions {
	w := walkOptions{windowBlocks: o.WindowBlocks, windowBytes: o.WindowBytes, linksMax: o.LinksMax, grow: growUnixFS}
	if w.windowBlocks <= 0 {
		w.windowBlocks = WindowBlocksDefault
	}
	if w.windowBytes <= 0 {
		w.windowBytes = memsize.Fit(WindowBytesDefault)
	}
	w.linksMax = cmp.Or(w.linksMax, LinksMaxDefault)
	if o.Keeps != nil {
		w.grow = growKept(o.Keeps)
	}
	return w
}

// growKept is growUnixFS without the entries that keeps refuses. An invalid entry fails its directory.
func growKept(keeps func(path string) bool) func(place, block.Block) (grown, error) {
	return func(p place, b block.Block) (grown, error) {
		g, err := growUnixFS(p, b)
		if err != nil || g.link.Type != TypeDir {
			return g, err
		}

		var kept []place
		for range g.links {
			child, err := g.next()
			if err != nil {
				return grown{}, err
			}
			if child.kind == kindShard || keeps(child.path) {
				kept = append(kept, child)
			}
		}
		g.links = len(kept)
		g.next = func() (child place, _ error) {
			child, kept = kept[0], kept[1:]
			return child, nil
		}
		return g, nil
	}
}

// Entry is a file, directory or symlink visited by a Walker.
type Entry struct {
	Path string // from the root, separated by slashes; "" is the root itself
	Link
}

// Walker reads the tree below a CID in depth-first order, like tar.Reader: Next advances to the next entry, and Read
// returns its content, or a symlink's target. Blocks are prefetched across files and directories.
//
// It is not safe for concurrent use. Close must be called.
type Walker struct {
	w      *walk
	cancel context.CancelFunc
	buf    []byte // of the current block, not yet read
	open   bool   // the current entry may have more blocks
	left   uint64 // of BytesMax
	max    uint64
	err    error // the error that ended the walk
}

// NewWalker starts a walk at c, which ends with Close or ctx.
func NewWalker(ctx context.Context, g block.Getter, c cid.Cid, o WalkOptions) *Walker {
	ctx, cancel := context.WithCancel(ctx)
	w := &Walker{cancel: cancel, max: o.BytesMax}
	w.max = cmp.Or(w.max, BytesMaxDefault)
	w.left = w.max
	w.w = newWalk(ctx, g, rootPlace(c, kindEntry), o.walk())
	return w
}

func rootPlace(c cid.Cid, k kind) place {
	return place{cid: c, kind: k, to: math.MaxUint64, link: Link{Cid: c}}
}

// Next advances to the next entry, skipping the rest of the current one. It returns io.EOF at the end. Any other
// error is final, and is the first in walk order.
func (w *Walker) Next() (*Entry, error) {
	if w.err != nil {
		return nil, w.err
	}
	w.buf, w.open = nil, false
	w.w.skip(kindPart)
	it, err := w.entry()
	if err != nil {
		w.err = err
		return nil, err
	}
	if err := w.take(it.grown.data); err != nil {
		return nil, err
	}
	w.open = true
	return &Entry{Path: it.place.path, Link: it.grown.link}, nil
}

// entry returns the next entry, skipping the HAMT nodes of directories.
func (w *Walker) entry() (*item, error) {
	for {
		it, err := w.w.next()
		if err != nil {
			return nil, err
		}
		if it.err != nil {
			return nil, it.err
		}
		if it.kind == kindEntry {
			return it, nil
		}
	}
}

// Read reads from the current entry and returns io.EOF at its end.
func (w *Walker) Read(p []byte) (int, error) {
	if err := w.more(); err != nil {
		return 0, err
	}
	n := copy(p, w.buf)
	w.buf = w.buf[n:]
	return n, nil
}

// WriteTo writes the rest of the current entry to dst, without an extra copy.
func (w *Walker) WriteTo(dst io.Writer) (int64, error) {
	total := int64(0)
	for {
		if err := w.more(); errors.Is(err, io.EOF) {
			return total, nil
		} else if err != nil {
			return total, err
		}
		n, err := dst.Write(w.buf)
		total += int64(n)
		w.buf = w.buf[n:]
		if err != nil {
			return total, err
		}
	}
}

// more refills buf if it is empty. It returns io.EOF at the end of the current entry.
func (w *Walker) more() error {
	for len(w.buf) == 0 {
		if w.err != nil {
			return w.err
		}
		if k, ok := w.w.front(); !w.open || !ok || k != kindPart {
			w.open = false
			return io.EOF
		}

		it, err := w.w.next()
		if err == nil {
			err = it.err
		}
		if err != nil {
			w.err = err
			return err
		}
		if err := w.take(it.grown.data); err != nil {
			return err
		}
	}
	return nil
}

// take makes data the current block, and counts it against BytesMax.
func (w *Walker) take(data []byte) error {
	if w.left < uint64(len(data)) {
		w.err = &LimitError{What: "bytes of files", Max: w.max}
		return w.err
	}
	w.left -= uint64(len(data))
	w.buf = data
	return nil
}

// Close ends the walk and waits for its goroutines.
func (w *Walker) Close() error {
	w.cancel()
	w.w.wg.Wait()
	if w.err == nil {
		w.err = errClosed
	}
	return nil
}

var errClosed = errors.New("read from a closed walker")
