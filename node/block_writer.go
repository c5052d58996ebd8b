package node

import (
	"context"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// BlockWriter stores blocks that its caller has made, in batches. They are safe from garbage collection until Close,
// which must be called. It is safe for concurrent use.
type BlockWriter struct {
	add Adder

	mu sync.Mutex // held during each call; guards add and the following fields
	// whole holds the blocks that were put after all their links, as a builder emits them. Pin need not read those DAGs.
	whole map[cid.Cid]struct{}
	// flushed means that no block was put since the last Flush.
	flushed bool
}

// NewBlockWriter starts a write.
func (n *Node) NewBlockWriter() *BlockWriter {
	return &BlockWriter{add: *n.NewAdd(AddOptions{NoPin: true}), whole: make(map[cid.Cid]struct{})}
}

// do runs f as a call of the writer.
func (w *BlockWriter) do(ctx context.Context, verb string, f func(context.Context) error) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, end, err := w.add.begin(ctx)
	if err == nil {
		defer end(&err)
		err = f(ctx)
	}
	return opError(verb, err)
}

// Put queues blocks. They are on disk after Flush or Pin. The error may be that of earlier blocks.
func (w *BlockWriter) Put(ctx context.Context, blocks ...block.Block) error {
	return w.do(ctx, "store blocks", func(ctx context.Context) error {
		w.flushed = false
		for _, b := range blocks {
			if !b.Cid().Defined() {
				return block.ErrUndefined
			}
			links, err := codec.Links(b)
			if err == nil && !slices.ContainsFunc(links, func(l codec.Link) bool { return !w.isWhole(l.Cid) }) {
				w.whole[b.Cid()] = struct{}{}
			}
			if _, inline := block.Inline(b.Cid()); inline {
				continue
			}
			if err := w.add.batch.Put(ctx, b); err != nil {
				return err
			}
		}
		return nil
	})
}

func (w *BlockWriter) isWhole(c cid.Cid) bool {
	_, whole := w.whole[c]
	return whole
}

// Flush returns when all blocks are on disk. For the next hour, or until they are pinned, eviction spares them, and
// [Node.Public] reads them even if a share has the same blocks. GC and a restart end that hour.
func (w *BlockWriter) Flush(ctx context.Context) error { return w.do(ctx, "store blocks", w.flush) }

func (w *BlockWriter) flush(ctx context.Context) error {
	if err := w.add.batch.flush(ctx); err != nil || w.flushed {
		return err
	}
	w.add.node.store.Grace(w.add.batch.lease)
	w.flushed = true
	return nil
}

// Pin pins DAGs that consist of written and stored blocks, many in one sync. It fetches nothing: if a root is
// incomplete, none is pinned. On success the blocks, the pins and the requests for provider records are on disk. If
// name is empty, an existing pin keeps its name. A private block that was not written is ErrPrivate.
func (w *BlockWriter) Pin(ctx context.Context, name string, roots ...cid.Cid) error {
	return w.do(ctx, "pin", func(ctx context.Context) error {
		if err := checkPinName(name); err != nil {
			return err
		}
		n, flush := w.add.node, w.add.batch.flush
		unknown := slices.DeleteFunc(slices.Clone(roots), w.isWhole)
		if len(unknown) > 0 {
			flush = w.flush // so that the check below may read them
		}
		if err := flush(ctx); err != nil || len(roots) == 0 {
			return err
		}
		for _, root := range unknown {
			if !root.Defined() {
				return block.ErrUndefined
			}
			defer n.store.Hold(root)()
			if _, err := unixfs.Fetch(ctx, n.Local(), root, unixfs.FetchOptions{}); err != nil {
				return err
			}
			if err := n.checkWritten(ctx, root, w.add.batch.lease); err != nil {
				return err
			}
			if err := n.collector.CopyIn(ctx, n.Local(), root); err != nil {
				return err
			}
		}
		return n.putPins(ctx, roots, name)
	})
}

// putPins records the pins of DAGs that are here, and provides them.
func (n *Node) putPins(ctx context.Context, roots []cid.Cid, name string) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	if err := n.pins.PutAll(ctx, roots, name); err != nil {
		return err
	}
	for _, root := range roots {
		n.pinned(ctx, root)
	}
	return n.provide(ctx, roots...)
}

// Close ends the write, and drops blocks that are still queued. Running and later calls fail; a second Close does
// nothing.
func (w *BlockWriter) Close() error { w.add.Abort(); return nil }
