package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// A horizon of a private document excludes no commit. If a commit arrives that needs compacted history, the replica
// fetches that history again from the member that has merged the commit.

// errDiverged means that two histories of a private document cannot be merged.
var errDiverged = fmt.Errorf("the two histories have split before a compaction, and their members differ; "+
	"on the node with the old backup, fork the document to keep its content, forget it, and join again: %w", crdt.ErrBeforeHorizon)

// pullWhole requests a member's whole history, and yields its sections until take returns false.
func (x source) pullWhole(ctx context.Context, take func(wire.Section) (more bool, err error)) error {
	st, err := x.doc.requestOK(ctx, x.signer, x.from, wire.Request{Kind: wire.Pull})
	if err != nil {
		return err
	}
	defer st.Release()
	bundle := wire.NewBundleReader(st)
	defer bundle.Close()
	defer func() { x.doc.replica.set.Counts.Bytes.Add(st.BytesRead) }()
	for more := true; more; {
		section, err := bundle.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			more, err = take(section)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refetch absorbs a member's whole history, and returns the number of new commits.
func (x source) refetch(ctx context.Context) (int, error) {
	b := &candidate{blocks: stored.NewBlockCache(x.doc.replica.store)}
	b.core = crdt.New(x.doc.id, x.doc.replica.author, b.blocks)
	err := x.pullWhole(ctx, func(s wire.Section) (_ bool, err error) {
		if s.Base != nil {
			b.base = s.Base
			b.core, err = crdt.Begin(x.doc.id, *s.Base, x.doc.replica.author, b.blocks)
			return true, err
		}
		b.size += packer.SizeOf(s)
		if b.size > archive.SizeMax {
			return false, fmt.Errorf("it has more than %d bytes: %w", archive.SizeMax, wire.ErrLimit)
		}
		return true, b.apply(s.Blocks, s.Heads)
	})
	if err == nil && !b.isProven() {
		err = wire.ErrMalformed
	}
	if err != nil {
		return 0, fmt.Errorf("fetch the history before the horizon: %w", err)
	}
	return x.doc.absorb(ctx, x.from, b)
}

// isProven reports whether the candidate has commits, and they prove its base if it has one.
func (b *candidate) isProven() bool {
	return b.core.Len() > 0 && (b.base == nil || b.core.Proven())
}

func (d *privateDoc) absorbInTurn(ctx context.Context, turn stored.Turn, from peer.ID, b *candidate, h store.History) (applied int, err error) {
	var how relation
	look := func(s *stored.State) error { how = b.relationToPrivate(s.Core); return nil }
	if err := turn.Use(ctx, look); err != nil {
		return 0, err
	}

	switch how {
	case older:
		return 0, nil
	case diverged:
		return 0, errDiverged
	case overlapping:
		report, err := turn.Integrate(ctx, from, h.Blocks, h.Heads)
		if applied = len(report.Applied); err != nil {
			return applied, err
		}
	}

	// Overlapping histories usually merge above. The candidate's heads are stranded if they need commits that were
	// compacted here and that the candidate still has. Its history, with the local commits added, then replaces the
	// log.
	var tip store.Tip
	stranded := false
	err = turn.Use(ctx, func(s *stored.State) error {
		tip, stranded = s.Tip, stored.Lacks(s.Core, h.Heads) && startsIn(s.Core, b.core)
		return nil
	})
	if err != nil {
		return applied, err
	}
	replacement := stored.Compacted
	if how == overlapping {
		replacement = stored.Completed
		if !stranded {
			return applied, nil
		}
		if h, err = d.withLocal(ctx, b, tip); err != nil {
			return applied, err
		}
	}

	// A keeper charges the whole new history to the owner's quota before it stores it.
	size := store.SizeOf(h.Blocks)
	if h.Base != nil {
		size += uint64(len(h.Base.Bytes))
	}
	if err := d.stored.Charge(from, size); err != nil {
		return applied, err
	}
	err = turn.Replace(context.WithoutCancel(ctx), tip, h, replacement) // a cancellation must not leave it half done
	if err != nil {
		turn.Unload(err) // so that the next load calls repairLog
	}
	return len(h.Blocks), err
}

// withLocal returns the candidate's history with the commits of the local log, which ends at tip.
func (d *privateDoc) withLocal(ctx context.Context, b *candidate, tip store.Tip) (store.History, error) {
	var blocks []block.Block
	err := d.replica.store.Read(ctx, d.id, tip.First, tip.End, func(c block.Block) error { blocks = append(blocks, c); return nil })
	if err == nil {
		err = b.apply(blocks, tip.Heads)
	}
	if err == nil && stored.Lacks(b.core, tip.Heads) {
		err = errDiverged
	}
	if err != nil {
		return store.History{}, fmt.Errorf("merge the history before the horizon: %w", err)
	}
	checkpoints, err := packer.Checkpoints(ctx, d.replica.store, d.id, b.core) // the signatures in earlier tips would be lost with the local log
	if err := errors.Join(err, d.replica.store.PutCheckpoints(ctx, d.id, checkpoints)); err != nil {
		return store.History{}, err
	}
	return b.history()
}

// startsIn reports whether o has the commit with which a history begins.
func startsIn(history, o *crdt.Doc) bool {
	if !history.Compacted() {
		return o.Has(history.ID())
	}
	origin, err := history.Origin()
	return err == nil && o.Has(origin.At)
}

func (b *candidate) relationToPrivate(local *crdt.Doc) relation {
	bothComplete := b.base == nil && !local.Compacted()
	switch {
	case bothComplete, startsIn(b.core, local), startsIn(local, b.core):
		return overlapping
	case b.core.Supersedes(local):
		return newer
	case slices.ContainsFunc(b.core.LatestAmendments(), func(id commit.ID) bool { return !local.HasAmendment(id) }), b.core.Outranks(local):
		return diverged
	}
	return older
}

func (d *privateDoc) strands(core *crdt.Doc, heads []crdt.Head) bool {
	return core.Compacted() && stored.Lacks(core, heads)
}
