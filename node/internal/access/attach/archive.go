package attach

import (
	"context"
	"fmt"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// batchSize is how many bytes of an archive are stored at a time.
const batchSize = 4 << 20

// Export writes the complete ones of some attachments as sections of a CAR, each parent before its children.
func (s *Set) Export(ctx context.Context, w io.Writer, roots []cid.Cid) error {
	for _, root := range roots {
		if err := s.export(ctx, w, root); err != nil {
			return fmt.Errorf("export attachment %s: %w", root, err)
		}
	}
	return nil
}

func (s *Set) export(ctx context.Context, w io.Writer, root cid.Cid) error {
	store := s.o.Collector.Store()
	defer store.Hold(root)()
	if !s.Status(ctx, root).Complete {
		return nil
	}
	return dag.Walker{Blocks: store}.Walk(ctx, root, func(n *dag.Node) error {
		if n.Err != nil || n.State == dag.Inline {
			return n.Err
		}
		b, err := store.Get(ctx, n.Cid)
		if err != nil {
			return err
		}
		return car.WriteBlock(w, b)
	})
}

// Import stores blocks in the order of Export, as far as they belong to some listed roots. It skips all others, so an archive
// cannot add a block that no document keeps private. The error is io.ErrUnexpectedEOF if an attachment is begun and not ended.
func (s *Set) Import(ctx context.Context, blocks iter.Seq2[block.Block, error], roots []cid.Cid) error {
	listed := make(rootSet)
	for _, root := range roots {
		listed[root] = struct{}{}
	}

	var current *arrival
	defer func() { current.release() }()
	for b, err := range blocks {
		if err != nil {
			return err
		}
		if _, isRoot := listed[b.Cid()]; isRoot && !current.awaits(b.Cid()) {
			if err := current.finish(ctx); err != nil {
				return err
			}
			current.release()
			if current, err = s.newArrival(ctx, b.Cid()); err != nil {
				return err
			}
		}
		if current.awaits(b.Cid()) {
			if err := current.add(ctx, b); err != nil {
				return err
			}
		}
	}
	return current.finish(ctx)
}

// An arrival is an attachment that an import is storing. Nil is none.
type arrival struct {
	set     *Set
	root    cid.Cid
	label   access.Label
	end     func()           // of the holds on its blocks and their label
	awaited map[cid.Cid]bool // the links of the blocks so far; it grows only with the bytes that were read
	batch   []block.Block
	size    int // of batch, in bytes
}

func (s *Set) newArrival(ctx context.Context, root cid.Cid) (*arrival, error) {
	if err := s.setState(ctx, root, partial, 0); err != nil {
		return nil, err
	}
	label := access.AttachmentScope(root).Label()
	endHold, endUse := s.o.Collector.Store().Hold(root), s.o.Blocks.Use(label)
	return &arrival{set: s, root: root, label: label, end: func() { endUse(); endHold() }, awaited: map[cid.Cid]bool{root: true}}, nil
}

func (a *arrival) awaits(c cid.Cid) bool { return a != nil && a.awaited[c] }

func (a *arrival) release() {
	if a != nil {
		a.end()
	}
}

func (a *arrival) add(ctx context.Context, b block.Block) error {
	links, err := codec.Links(b)
	if err != nil {
		return fmt.Errorf("import attachment %s: %w: %w", a.root, ErrMalformed, err)
	}
	delete(a.awaited, b.Cid())
	for _, l := range links {
		a.awaited[l.Cid] = true
	}

	a.set.o.Blocks.Claim(ctx, a.label, b.Cid())
	a.batch = append(a.batch, b)
	a.size += b.Size()
	if a.size < batchSize {
		return nil
	}
	return a.flush(ctx)
}

func (a *arrival) flush(ctx context.Context) error {
	if len(a.batch) == 0 {
		return nil
	}
	batch := a.batch
	a.batch, a.size = nil, 0
	return a.set.o.Blocks.Guard(a.set.o.Collector.Store()).Put(ctx, batch...)
}

// finish records the attachment as complete. It does not count as copied, since an archive proves no copy on another device.
func (a *arrival) finish(ctx context.Context) error {
	if a == nil {
		return nil
	}
	if err := a.flush(ctx); err != nil {
		return err
	}
	size, whole, err := a.set.o.Collector.Survey(ctx, a.root)
	if err != nil {
		return err
	}
	if !whole {
		return fmt.Errorf("import attachment %s: %w", a.root, io.ErrUnexpectedEOF)
	}
	_, err = a.set.update(ctx, a.root, func(r *record) { r.State, r.Size = complete, size })
	return err
}
