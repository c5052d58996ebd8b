package keeper

import (
	"context"
	"errors"
	"fmt"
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

// fetchAttempt is the latest fetch of an incomplete attachment.
type fetchAttempt struct {
	state fetchState
	began time.Time
}

type fetchState int

const (
	fetchRunning fetchState = iota
	fetchEnded              // worth repeating when a member is there
	fetchFailed             // repeated only after a member has heard of the failure
)

// fetching is the progress of one document's attachments.
type fetching struct {
	attempts map[cid.Cid]*fetchAttempt
	retry    time.Time     // attempts that ended before it are repeated
	progress chan struct{} // closed when an attempt ends; nil without a waiter
}

// fetchingOf returns a document's entry, which it adds if necessary. mu is held.
func (k *Server) fetchingOf(d Copy) *fetching {
	if k.fetching[d] == nil {
		k.fetching[d] = new(fetching)
	}
	return k.fetching[d]
}

// Lacks returns the attachments of a kept document that are incomplete.
func (k *Server) Lacks(ctx context.Context, d Copy) ([]keep.Lack, error) {
	if k.o.Attachments == nil {
		return nil, nil
	}
	roots, err := d.Attachments(ctx)
	return k.lacking(ctx, d, roots), err
}

func (k *Server) lacking(ctx context.Context, d Copy, roots []cid.Cid) []keep.Lack {
	held := make(map[cid.Cid]bool)
	for _, root := range roots {
		held[root] = k.o.Attachments.Holds(ctx, root)
	}
	return k.ledger.Lacks(d.ID(), roots, held)
}

// releaseAttachments refunds the attachments that the document no longer lists, and returns the others.
func (k *Server) releaseAttachments(ctx context.Context, d Copy) ([]cid.Cid, error) {
	sweeping, err := k.store.Unswept(ctx)
	if err != nil {
		return nil, err
	}
	if slices.Contains(sweeping, d.ID()) { // a compaction releases attachments only at the end of its sweep
		k.mu.Lock()
		k.unfinished[d] = struct{}{}
		k.mu.Unlock()
	}
	roots, err := d.Attachments(ctx)
	if err != nil {
		return nil, err
	}
	return roots, k.ledger.Release(ctx, d.ID(), roots)
}

// claimFetches returns the attachments to fetch now, and counts them as running. Each is tried once in any case,
// since its blocks may be here already, and again only while a member is connected.
func (k *Server) claimFetches(d Copy, owner commit.Author, lacks []keep.Lack, attended bool) (roots []cid.Cid) {
	k.mu.Lock()
	defer k.mu.Unlock()

	// The attempts are collected anew, which forgets those for attachments that are no longer lacking.
	attempts := make(map[cid.Cid]*fetchAttempt)
	began := func(root cid.Cid) (t time.Time) {
		if a := attempts[root]; a != nil {
			t = a.began
		}
		return t
	}
	for _, x := range lacks {
		a := k.fetchingOf(d).attempts[x.Root]
		if a != nil {
			attempts[x.Root] = a
		}
		again := a != nil && a.state == fetchEnded && attended && a.began.Before(k.fetchingOf(d).retry)
		if x.Status == keep.Pending && (a == nil || again) {
			roots = append(roots, x.Root)
		}
	}

	// Attachments that were never tried go first, then those tried longest ago, as far as the owner has free slots.
	slices.SortStableFunc(roots, func(a, b cid.Cid) int { return began(a).Compare(began(b)) })
	roots = roots[:min(len(roots), FetchesMax-k.fetches[owner])]
	for _, root := range roots {
		attempts[root] = &fetchAttempt{fetchRunning, time.Now()}
		k.fetches[owner]++
	}

	k.fetchingOf(d).attempts = attempts
	if len(lacks) > 0 {
		k.unfinished[d] = struct{}{}
	}
	return roots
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
func (k *Server) endFetch(d Copy, owner commit.Author, root cid.Cid, err error) {
	state := fetchEnded
	if errors.Is(err, ErrKeeperFailed) && k.failed(d.ID(), err) == keep.Failed {
		state = fetchFailed
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if a := k.fetchingOf(d).attempts[root]; a != nil {
		a.state = state
	}
	if k.fetchingOf(d).progress != nil {
		close(k.fetchingOf(d).progress)
		k.fetchingOf(d).progress = nil
	}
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

// awaitAttachments waits until the next fetch has ended, for attachmentWait at most, and returns the attachments that
// are still incomplete.
func (k *Server) awaitAttachments(ctx context.Context, d Copy) keep.Reply {
	k.mu.Lock()
	if k.fetchingOf(d).progress == nil {
		k.fetchingOf(d).progress = make(chan struct{})
	}
	progress := k.fetchingOf(d).progress
	k.fetchingOf(d).retry = time.Now()
	k.mu.Unlock()
	lacks, err := k.Lacks(ctx, d)
	if slices.ContainsFunc(lacks, func(x keep.Lack) bool { return x.Status == keep.Pending }) {
		k.TendSoon(d)
		select {
		case <-progress:
		case <-time.After(attachmentWait):
		case <-ctx.Done():
		}
		lacks, err = k.Lacks(ctx, d)
	}
	if err != nil {
		return keep.Reply{Status: k.failed(d.ID(), err)}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, x := range lacks {
		if a := k.fetchingOf(d).attempts[x.Root]; a != nil && a.state == fetchFailed {
			lacks[i].Status, a.state = keep.Failed, fetchEnded // the next request tries again
		}
	}
	return keep.Reply{Lacks: lacks}
}
