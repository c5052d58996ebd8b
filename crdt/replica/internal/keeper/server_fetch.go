package keeper

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// FetchesMax is how many attachments of one owner are fetched at once. No owner can stall another's.
	FetchesMax = 8
	// rootTimeout is how long a fetch waits for an attachment's first block. Its writer may be offline.
	rootTimeout = 10 * time.Second
	// fetchTurn is how long a fetch holds its slot. The next one continues from the blocks that have arrived.
	fetchTurn = 2 * time.Minute
)

// backlogOf returns a document's backlog, which it adds if necessary. mu is held.
func (k *Server) backlogOf(d Copy) *backlog {
	if k.backlogs[d.ID()] == nil {
		k.backlogs[d.ID()] = newBacklog()
	}
	return k.backlogs[d.ID()]
}

// NoteAttachments must be called for each change of the store, before its commits count as stored.
func (k *Server) NoteAttachments(c store.AttachmentChange) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch b := k.backlogs[c.Doc]; {
	case k.o.Attachments == nil:
	case b == nil: // a first audit finds them
	case c.Replace:
		b.keepOnly(c.Roots, time.Now())
	default:
		for _, root := range c.Roots {
			b.add(root)
		}
	}
}

// Lacks returns the attachments of a kept document that are incomplete.
func (k *Server) Lacks(ctx context.Context, d Copy) ([]keep.Lack, error) {
	return k.lacksUpTo(ctx, d, math.MaxInt)
}

func (k *Server) lacksUpTo(ctx context.Context, d Copy, most int) (lacks []keep.Lack, err error) {
	if k.o.Attachments == nil {
		return nil, nil
	}
	k.mu.Lock()
	b := k.backlogOf(d)
	roots, audited := slices.Collect(maps.Keys(b.attempts)), b.isAudited()
	k.mu.Unlock()
	if !audited {
		roots, err = d.Attachments(ctx)
	}

	for i := 0; i < len(roots) && len(lacks) < most; i++ {
		lacks = append(lacks, k.lacking(ctx, d, roots[i])...)
	}
	return lacks, err
}

func (k *Server) lacking(ctx context.Context, d Copy, roots ...cid.Cid) []keep.Lack {
	held := make(map[cid.Cid]bool)
	for _, root := range roots {
		held[root] = k.o.Attachments.Holds(ctx, root)
	}
	return k.ledger.Lacks(d.ID(), roots, held)
}

func isPending(x keep.Lack) bool { return x.Status == keep.Pending }

// reviewAttachments makes an audit if one is due, and reports whether any attachment may be incomplete.
func (k *Server) reviewAttachments(ctx context.Context, d Copy) (pending bool, _ error) {
	sweeping, err := k.store.Unswept(ctx) // a compaction releases attachments only at the end of its sweep
	if err != nil {
		return false, err
	}
	if err := k.audit(ctx, d); err != nil {
		return false, err
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	pending = len(k.backlogOf(d).attempts) > 0
	if pending || slices.Contains(sweeping, d.ID()) {
		k.unfinished[d] = struct{}{}
	}
	return pending, nil
}

// audit refunds the attachments that a document no longer lists, and adds the incomplete ones to its backlog. It
// begins again if any are released meanwhile.
func (k *Server) audit(ctx context.Context, d Copy) error {
	for {
		k.mu.Lock()
		b := k.backlogOf(d)
		due, audited := b.auditsDue, b.isAudited()
		k.mu.Unlock()
		if audited {
			return nil
		}

		roots, err := d.Attachments(ctx)
		if err != nil {
			return err
		}
		if err := k.ledger.Release(ctx, d.ID(), roots); err != nil {
			return err
		}
		lacks := k.lacking(ctx, d, roots...)

		k.mu.Lock()
		if b.auditsDue == due {
			b.auditsDone = due
			for _, x := range lacks {
				b.add(x.Root)
			}
		}
		k.mu.Unlock()
	}
}

// claimFetch returns the next attachment to fetch, if the owner has a free slot.
func (k *Server) claimFetch(d Copy, owner commit.Author, attended bool) (root cid.Cid, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.fetches[owner] == FetchesMax {
		return cid.Undef, false
	}
	root, ok = k.backlogOf(d).next(attended, time.Now())
	if ok {
		k.fetches[owner]++
	}
	return root, ok
}

// fetch fetches an attachment if the quota allows.
func (k *Server) fetch(ctx context.Context, d Copy, root cid.Cid) error {
	fetch, cancel := context.WithTimeout(ctx, fetchTurn)
	defer cancel()
	go func() {
		select {
		case <-d.Gone():
			cancel()
		case <-fetch.Done():
		}
	}()
	noRoot := time.AfterFunc(rootTimeout, cancel)
	defer noRoot.Stop()
	return k.o.Attachments.Fetch(fetch, root, func(size int64) error {
		noRoot.Stop()
		return k.reserve(ctx, d, root, size)
	})
}

// reserve charges an attachment to the document's account, unless the document was dropped meanwhile.
func (k *Server) reserve(ctx context.Context, d Copy, root cid.Cid, size int64) error {
	if err := k.accounts.Take(ctx); err != nil {
		return err
	}
	defer k.accounts.Unlock()
	if forgotten(d) {
		return store.ErrUnknown
	}
	s, err := k.ledger.Reserve(ctx, d.ID(), root, size, k.o.Attachments.Holds(ctx, root))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrKeeperFailed, err)
	}
	k.countRefusal(s)
	if s != keep.OK {
		k.o.Logger.Warn("keeper refuses attachment", "doc", d.ID(), "bytes", size, "err", Refusal(s))
		return Refusal(s)
	}
	return nil
}

// endFetch records the result of a fetch, and offers its slot to the other attachments.
func (k *Server) endFetch(ctx context.Context, d Copy, owner commit.Author, root cid.Cid, err error) {
	state := fetchEnded
	if errors.Is(err, ErrKeeperFailed) && k.failed(d.ID(), err) == keep.Failed {
		state = fetchFailed
	} else if len(k.lacking(ctx, d, root)) == 0 {
		state = fetchComplete
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.backlogOf(d).end(root, state)
	if k.fetches[owner] == FetchesMax {
		for other := range k.unfinished {
			k.due[other] = struct{}{}
		}
	}
	k.fetches[owner]--
	if k.fetches[owner] == 0 {
		delete(k.fetches, owner)
	}
	k.due[d] = struct{}{}
	notify.Send(k.wake)
}

// noteProgress wakes the requests that wait for a document's attachments.
func (k *Server) noteProgress(d Copy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if b := k.backlogOf(d); b.progress != nil {
		close(b.progress)
		b.progress = nil
	}
}

// awaitAttachments waits until the next fetch has ended, for attachmentWait at most, and returns the attachments that
// are still incomplete.
func (k *Server) awaitAttachments(ctx context.Context, d Copy) keep.Reply {
	k.mu.Lock()
	b := k.backlogOf(d)
	if b.progress == nil {
		b.progress = make(chan struct{})
	}
	progress := b.progress
	b.retry = time.Now()
	k.mu.Unlock()
	lacks, err := k.lacksUpTo(ctx, d, keep.LacksMax)
	if slices.ContainsFunc(lacks, isPending) {
		k.TendSoon(d)
		select {
		case <-progress:
		case <-time.After(attachmentWait):
		case <-ctx.Done():
		}
		lacks, err = k.lacksUpTo(ctx, d, keep.LacksMax)
	}
	if err != nil {
		return keep.Reply{Status: k.failed(d.ID(), err)}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, x := range lacks {
		if a := b.attempts[x.Root]; a != nil && a.state == fetchFailed {
			lacks[i].Status, a.state = keep.Failed, fetchEnded // the next request tries again
		}
	}
	return keep.Reply{Lacks: lacks}
}
