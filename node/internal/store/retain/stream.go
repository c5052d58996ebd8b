package retain

import (
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// A Stream is the hold of a reader that goes through a DAG once. Eviction may remove the leaves that the reader has
// passed, so a DAG that is larger than the store keeps out no other write. Against all other collections it is a Hold.
type Stream struct {
	store    *Store
	root     cid.Cid
	download string // see StreamOptions
	cache    bool   // see StreamOptions

	passed dag.Set // guarded by Store.mu
}

// StreamOptions describe the reader of a Stream. The zero value works.
type StreamOptions struct {
	// Download is the kind of the partial root that the reader records for a later attempt. That root keeps the passed
	// leaves until the storage is full. Default: it records none.
	Download string
	// Cache lets eviction remove any leaf, for a reader that may come to any part at any time.
	Cache bool
}

// Stream starts to hold the stored blocks below root. The stream must be closed.
func (s *Store) Stream(root cid.Cid, o StreamOptions) *Stream {
	r := &Stream{store: s, root: root, download: o.Download, cache: o.Cache}
	if block.Check(root) != nil {
		return r // as in Hold
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.streams[r] = struct{}{}
	if yields := o.Cache && s.round != nil && s.round.why.evicts(); !yields {
		s.noteHeld(root)
	}
	return r
}

// Pass notes that the reader has a block, and will not ask the store for it again unless the DAG repeats it.
func (r *Stream) Pass(c cid.Cid) {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	r.passed.Add(dag.KeyOf(c))
}

// Rewind holds the passed leaves again, for a reader that goes back.
func (r *Stream) Rewind() {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	if r.passed.Len() > 0 {
		r.passed = dag.Set{}
		r.store.noteHeld(r.root)
	}
}

// Close ends the hold. It may be called more than once.
func (r *Stream) Close() {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	delete(r.store.streams, r)
}

func (r *Stream) hasPassed(c cid.Cid) bool {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	return r.cache || r.passed.Has(c)
}

// records reports whether a root is the record of the stream's own download.
func (r *Stream) records(root Root) bool {
	return root.Partial && root.Kind == r.download && root.Cid == r.root
}

// openStreams returns the streams that are open now.
func (s *Store) openStreams() []*Stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.streams))
}

// markAhead marks the blocks that a stream still needs: its inner nodes, and the leaves that it has yet to pass. A
// stream does not know its position, so whatever the DAG repeats may still lie ahead, and is marked as a whole.
func (k *Collector) markAhead(ctx context.Context, marked *dag.Set, r *Stream) error {
	walker := dag.Walker{Blocks: withUnsaved{k}, IsLeaf: k.isLeaf}
	var seen dag.Set
	return dag.DepthFirst(ctx, codec.Link{Cid: r.root}, func(l codec.Link) ([]codec.Link, error) {
		if !seen.Visit(l.Cid) {
			return nil, marked.AddPartial(ctx, walker.Blocks, l.Cid)
		}
		n, err := walker.Load(ctx, l.Cid)
		if len(n.Links) > 0 || !r.hasPassed(l.Cid) {
			marked.Add(dag.KeyOf(l.Cid))
		}
		return n.Links, err
	})
}
