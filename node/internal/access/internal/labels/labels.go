// Package labels records which blocks are private: stored only for the holders of a ticket or the members of a
// document, and hidden from other peers.
//
// Reachability cannot decide privacy: no root reaches the blocks of an unfinished add, a withdrawn share or a partly
// evicted download, and an index rebuild restores deleted blocks. Each private block therefore gets a label before
// it is stored, so a partial or orphaned DAG stays private too. A [Label] names the block's origin, such as the ticket
// that it came by. Only a public root, one with the audience retain.Everyone, overrides it.
// If the same bytes also arrive from a public source, strangers may read them while they would be cached (copies.go).
//
// Read label.go and labels.go first: [Labels.Hide] labels the blocks of an add, and [Labels.Claim] those of a fetch. public.go
// asks package refcount whether a public root reaches a block. pages.go saves labels in the state, index.go looks
// them up, and prune.go drops those of deleted blocks. Package access decides who sees a block.
//
// Invariant: a label is on disk before its block, and stays until the block cannot reappear.
package labels

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// Options says how to open Labels. Fields without a default are required.
type Options struct {
	// State keeps the labels.
	State ds.Batching
	// Store holds the blocks.
	Store blockstore.Store
	// IsLeaf is that of dag.Walker. Default: leaves are read.
	IsLeaf func(cid.Cid) bool
	// Indexes holds the saved labels by block. Default: memory.
	Indexes *derived.DB
	// Counts says which roots reach a block.
	Counts *refcount.Index
	// Changed is called after stored blocks have become public or private. hidden lists those that are now
	// private.
	Changed func(ctx context.Context, hidden []cid.Cid)
}

// Labels are the private blocks of a repo, by multihash. Its methods are safe for concurrent use.
type Labels struct {
	o Options

	saving  sync.Mutex // held while pages are written
	pruning sync.Mutex // held across Prune

	// Public roots override labels only while these are equal: see Settle.
	skipped, settled atomic.Uint64

	mu      sync.RWMutex   // guards the following fields; held while the index is read
	index   *derived.Table // of the pages: see index.go
	summary summary
	unsaved map[string]Label // changes that no page has yet
	copies  map[string]bool  // by multihash: see copies.go

	begun     uint64            // calls of Use so far
	uses      map[uint64]Label  // the running ones, by their numbers
	condemned map[string]uint64 // by multihash, begun at that time; see prune.go
}

// Open reads no page unless their index is lost. Until the first Settle, labelled blocks count as private even if they
// are pinned.
func Open(ctx context.Context, o Options) (*Labels, error) {
	l := &Labels{o: o, index: cmp.Or(o.Indexes, new(derived.DB)).Table("labels").Cached(), unsaved: make(map[string]Label), uses: make(map[uint64]Label)}
	l.skipped.Store(1)
	if err := l.openIndex(ctx); err != nil {
		return nil, err
	}
	if err := l.loadCopies(ctx); err != nil {
		return nil, err
	}
	return l, nil
}

// Empty reports whether no block has a label, and none has an unsaved change.
func (l *Labels) Empty() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.summary.Labels == 0 && len(l.unsaved) == 0 && l.index.Ready()
}

// Status is what the repo knows about the audience of a block.
type Status struct {
	Label
	Public bool // a public root overrides the label
	Copy   bool // the same bytes have also come from a public source
}

// isPrivate reports whether a block has a label that is in force.
func (s Status) isPrivate() bool { return !s.isNone() && !s.Public }

// Status returns the status of a block, which need not be stored. It reads only indexes. Until Settle, no root is public.
func (l *Labels) Status(c cid.Cid) Status {
	label := l.label(c)
	if label.isNone() {
		return Status{Label: label}
	}
	return Status{Label: label, Public: l.isPublic(c), Copy: l.hasPublicCopy(c)}
}

// SettledStatus is like Status, but waits for Settle if the answer depends on that.
func (l *Labels) SettledStatus(ctx context.Context, c cid.Cid) Status {
	const settlesMax = 2 // the check after the first Settle may find the counts damaged
	for settles := 0; ; settles++ {
		wasSettled := l.isSettled()
		status := l.Status(c)
		if !status.isPrivate() || settles == settlesMax || (wasSettled && l.isSettled()) {
			return status
		}
		l.Settle(ctx)
	}
}

// stored reports whether the store has a block. After an error it reports false, so that the block gets a
// label.
func (l *Labels) stored(ctx context.Context, c cid.Cid) bool {
	_, err := l.o.Store.Size(ctx, c)
	return err == nil
}

// Claim labels those of the blocks that are not stored, before they are fetched or added. A stored block keeps its label or its
// lack of one, so a ticket gains nothing by linking to it. A ticket never takes over a block that was added here, and an
// attachment never takes over a ticket's block. The labels reach the disk with Save, or when a guarded store gets one of the
// blocks.
func (l *Labels) Claim(ctx context.Context, label Label, cids ...cid.Cid) {
	l.pardon(cids)
	for _, c := range cids {
		old := l.label(c)
		takesFromTicket := label.Origin == Attachment && old.Origin != Attachment && old.Origin != Withheld
		keepsLabel := !old.isNone() && (old == label || old.isOwn() || takesFromTicket)
		if keepsLabel || l.stored(ctx, c) {
			continue
		}
		l.set(label, c)
	}
}

// Inherit gives the label of a private node to those of its links that have none and are not stored.
func (l *Labels) Inherit(ctx context.Context, node cid.Cid, links []cid.Cid) {
	status := l.Status(node)
	if !status.isPrivate() || status.Origin == Withheld {
		return
	}
	l.pardon(links)
	for _, c := range links {
		if l.label(c).isNone() {
			l.Claim(ctx, status.Heir(), c)
		}
	}
}

// Hide labels blocks that are about to be added here, unless they are stored. The labels are on disk when it returns.
func (l *Labels) Hide(ctx context.Context, cids []cid.Cid) error {
	l.Claim(ctx, Label{Origin: Added}, cids...)
	return l.Save(ctx)
}

// Assign gives the blocks of a new attachment, which Hide has labelled before the root was known, the attachment's
// label. The labels are on disk when it returns.
func (l *Labels) Assign(ctx context.Context, root cid.Cid) error {
	blocks, err := l.below(ctx, root, func(cid.Cid) bool { return true })
	if err != nil {
		return fmt.Errorf("label attachment: %w", err)
	}
	l.set(AttachmentScope(root).Label(), blocks...)
	return l.Save(ctx)
}

// Reveal removes the labels of blocks that have turned out to be public. The change reaches the disk as Claim's does.
func (l *Labels) Reveal(cids ...cid.Cid) {
	l.replace(cids, none(), func(old Label) bool { return !old.isNone() })
}

// Publish removes the labels that deleted blocks have left, before the same blocks are added for everyone.
// A stored block stays private, and so does a lost block that a share still reaches.
func (l *Labels) Publish(ctx context.Context, cids []cid.Cid) error {
	for _, c := range cids {
		if !l.Status(c).isPrivate() {
			continue
		}
		if _, err := l.o.Store.Size(ctx, c); !errors.Is(err, block.ErrNotFound) {
			continue
		}
		shared, err := l.mayBeReached(ctx, c, refcount.Ticketed)
		if err != nil {
			return fmt.Errorf("list the blocks of shares: %w", err)
		}
		if !shared {
			l.Reveal(c)
		}
	}
	return l.saveFor(ctx, cids)
}

// Guard returns a store that saves the labels of blocks, and of their links, before the blocks. So the missing
// parts of a download are known as private after a restart too.
func (l *Labels) Guard(store blockstore.Store) blockstore.Store { return guarded{store, l} }

type guarded struct {
	blockstore.Store
	labels *Labels
}

// Put passes the labels of private blocks on to their links, and saves the labels before it stores the blocks. So a
// crash cannot leave a private block on disk without its label.
func (g guarded) Put(ctx context.Context, blocks ...block.Block) error {
	var cids []cid.Cid
	for _, b := range blocks {
		cids = append(cids, b.Cid())
		if !g.labels.Status(b.Cid()).isPrivate() {
			continue
		}
		links, _ := codec.Links(b) // a block that cannot be parsed leads nowhere
		from := len(cids)
		for _, l := range links {
			cids = append(cids, l.Cid)
		}
		g.labels.Inherit(ctx, b.Cid(), cids[from:])
	}
	if err := g.labels.saveFor(ctx, cids); err != nil {
		return err
	}
	err := g.Store.Put(ctx, blocks...)
	if slices.ContainsFunc(blocks, g.labels.isLost) {
		g.labels.Rescan(ctx)
	}
	return err
}
