package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// ownerFetchesMax is how many attachments of one owner are fetched at once. No owner can stall another's.
	ownerFetchesMax = 8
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

// resumeKeeping finds the work that a restart or a restore has left.
func (r *Replica) resumeKeeping(ctx context.Context) {
	r.pruneKeeping(ctx)
	l := r.keeping.ledger
	for _, d := range r.Docs() {
		if !d.private || ctx.Err() != nil {
			continue
		}
		if !l.Has(d.id) && len(l.Policy().Owners) > 0 {
			_ = d.use(ctx, func(*state) error { return nil }) // noteKeeping sees the grant; damage is logged
		} else if l.Has(d.id) && r.o.Keep.Attachments != nil {
			if roots, err := d.releaseAttachments(ctx); err != nil || len(d.lacking(ctx, roots)) > 0 {
				d.tendKeptSoon()
			}
		}
	}
}

// pruneKeeping removes the accounts and notices of documents that were forgotten.
func (r *Replica) pruneKeeping(ctx context.Context) {
	k := &r.keeping
	if k.accounts.Take(ctx) != nil {
		return
	}
	defer k.accounts.Unlock()
	gone := func(id commit.ID) bool { return r.byID(id) == nil }
	err := k.notices.Prune(ctx, gone)
	for _, a := range k.ledger.Accounts() {
		if gone(a.Doc) {
			err = errors.Join(err, k.ledger.Close(ctx, a.Doc, false))
		}
	}
	if err != nil && ctx.Err() == nil {
		r.log.Info("remove records of forgotten documents", "err", err)
	}
}

// dropKept deletes a kept document, and closes its account. The caller holds the turn of the accounts.
func (r *Replica) dropKept(ctx context.Context, id commit.ID, byOperator bool) error {
	if d := r.byID(id); d != nil {
		if err := r.forget(ctx, d); err != nil && !d.forgotten() {
			return err
		}
		d.tendKeptSoon() // ends its fetches
	}
	r.log.Info("dropped kept document", "doc", id, "by_operator", byOperator)
	return r.keeping.ledger.Close(context.WithoutCancel(ctx), id, byOperator)
}

// lackingAttachments returns the attachments of a kept document that are incomplete.
func (d *Doc) lackingAttachments(ctx context.Context) ([]keep.Lack, error) {
	if d.replica.o.Keep.Attachments == nil {
		return nil, nil
	}
	roots, err := d.Attachments(ctx)
	return d.lacking(ctx, roots), err
}

func (d *Doc) lacking(ctx context.Context, roots []cid.Cid) []keep.Lack {
	held := make(map[cid.Cid]bool)
	for _, root := range roots {
		held[root] = d.replica.o.Keep.Attachments.Holds(ctx, root)
	}
	return d.replica.keeping.ledger.Lacks(d.id, roots, held)
}

// tendKept brings a kept document's account up to date, and starts the fetches that are due.
func (d *Doc) tendKept(ctx context.Context, tasks *sync.WaitGroup) error {
	r, k := d.replica, &d.replica.keeping
	k.mu.Lock()
	delete(k.unfinished, d)
	k.mu.Unlock()
	if d.forgotten() {
		return nil
	}
	devices, err := d.reviewAccount(ctx)
	a, kept := k.ledger.Account(d.id)
	if err != nil || !kept || r.o.Keep.Attachments == nil {
		return err
	}
	roots, err := d.releaseAttachments(ctx)
	if err != nil {
		return err
	}
	attended := slices.ContainsFunc(devices, r.isConnected)
	for _, root := range d.claimFetches(a.Owner, d.lacking(ctx, roots), attended) {
		tasks.Go(func() { d.endFetch(a.Owner, root, d.fetchKept(ctx, root)) })
	}
	return nil
}

// releaseAttachments refunds the attachments that the document no longer lists, and returns the others.
func (d *Doc) releaseAttachments(ctx context.Context) ([]cid.Cid, error) {
	r, k := d.replica, &d.replica.keeping
	sweeping, err := r.store.Unswept(ctx)
	if err != nil {
		return nil, err
	}
	if slices.Contains(sweeping, d.id) { // a compaction releases attachments only at the end of its sweep
		k.mu.Lock()
		k.unfinished[d] = struct{}{}
		k.mu.Unlock()
	}
	roots, err := d.Attachments(ctx)
	if err != nil {
		return nil, err
	}
	return roots, k.ledger.Release(ctx, d.id, roots)
}

func (r *Replica) isConnected(m crdt.Device) bool {
	return redial.Connected(r.o.Host, roster.Peer(m.Card.Device))
}

// reviewAccount applies the membership to the account, and returns the members. It drops the document if this keeper
// was removed, opens the account that a restore has left out, and moves an account whose owner is no longer served.
func (d *Doc) reviewAccount(ctx context.Context) ([]crdt.Device, error) {
	r, k := d.replica, &d.replica.keeping
	if err := k.accounts.Take(ctx); err != nil {
		return nil, err
	}
	defer k.accounts.Unlock()
	var devices []crdt.Device
	var amendments []block.Block
	var tip store.Tip
	err := d.use(ctx, func(s *state) error {
		devices, amendments, tip = s.core.Devices(), s.core.Amendments(), s.tip
		return nil
	})
	if err != nil || len(amendments) == 0 {
		return nil, err
	}
	r.measureBase(ctx, d.id, tip)
	a, kept := k.ledger.Account(d.id)
	me := slices.IndexFunc(devices, func(m crdt.Device) bool { return m.Card.Device == r.author })
	switch {
	case kept && me < 0 && len(amendments) >= a.Proven:
		return nil, r.dropKept(ctx, d.id, false)
	case kept && k.ledger.Serves(a.Owner), !kept && (me < 0 || keep.HadKeys(amendments, r.author)):
		return devices, nil
	}
	owner, err := keep.Creator(d.id, amendments[0])
	if err != nil {
		return nil, err
	}
	// The device that has signed this keeper's grant has proven its key, as one that offers a document does.
	if me >= 0 && slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Card.Device == devices[me].By && m.Role >= commit.Owner }) &&
		k.ledger.Serves(devices[me].By) {
		owner = devices[me].By
	}
	if kept && !k.ledger.Serves(owner) {
		return devices, nil
	}
	if err := k.ledger.Open(ctx, d.id, owner, max(a.Proven, len(amendments))); err != nil {
		return nil, err
	}
	if !kept {
		r.measure(ctx, d.id)
	}
	return devices, nil
}

// claimFetches returns the attachments to fetch now, and counts them as running. Each is tried once in any case,
// since its blocks may be here already, and again only while a member is connected.
func (d *Doc) claimFetches(owner commit.Author, lacks []keep.Lack, attended bool) (roots []cid.Cid) {
	k := &d.replica.keeping
	k.mu.Lock()
	defer k.mu.Unlock()
	attempts := make(map[cid.Cid]*fetchAttempt)
	began := func(root cid.Cid) (t time.Time) {
		if a := attempts[root]; a != nil {
			t = a.began
		}
		return t
	}
	for _, x := range lacks {
		a := d.keeping.attempts[x.Root]
		if a != nil {
			attempts[x.Root] = a
		}
		if x.Status == keep.Pending && (a == nil || a.state == fetchEnded && attended && a.began.Before(d.keeping.retry)) {
			roots = append(roots, x.Root)
		}
	}
	slices.SortStableFunc(roots, func(a, b cid.Cid) int { return began(a).Compare(began(b)) })
	roots = roots[:min(len(roots), ownerFetchesMax-k.fetches[owner])]
	for _, root := range roots {
		attempts[root] = &fetchAttempt{fetchRunning, time.Now()}
		k.fetches[owner]++
	}
	if d.keeping.attempts = attempts; len(lacks) > 0 {
		k.unfinished[d] = struct{}{}
	}
	return roots
}

// fetchKept fetches an attachment if the quota allows.
func (d *Doc) fetchKept(ctx context.Context, root cid.Cid) error {
	fetch, cancel := context.WithTimeout(ctx, fetchTurn)
	defer cancel()
	go func() {
		select {
		case <-d.gone:
			cancel()
		case <-fetch.Done():
		}
	}()
	noRoot := time.AfterFunc(rootTimeout, cancel)
	defer noRoot.Stop()
	return d.replica.o.Keep.Attachments.Fetch(fetch, root, func(size int64) error {
		noRoot.Stop()
		return d.reserve(ctx, root, size)
	})
}

// reserve charges an attachment to the document's account, unless the document was dropped meanwhile.
func (d *Doc) reserve(ctx context.Context, root cid.Cid, size int64) error {
	r, k := d.replica, &d.replica.keeping
	if err := k.accounts.Take(ctx); err != nil {
		return err
	}
	defer k.accounts.Unlock()
	if d.forgotten() {
		return ErrUnknown
	}
	s, err := k.ledger.Reserve(ctx, d.id, root, size, r.o.Keep.Attachments.Holds(ctx, root))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrKeeperFailed, err)
	}
	if k.countRefusal(s); s != keep.OK {
		r.log.Warn("keeper refuses attachment", "doc", d.id, "bytes", size, "err", keeperRefusal(s))
		return keeperRefusal(s)
	}
	return nil
}

// endFetch records the result of a fetch, and offers its slot to the other attachments.
func (d *Doc) endFetch(owner commit.Author, root cid.Cid, err error) {
	k, state := &d.replica.keeping, fetchEnded
	if errors.Is(err, ErrKeeperFailed) && d.replica.failed(d.id, err) == keep.Failed {
		state = fetchFailed
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if a := d.keeping.attempts[root]; a != nil {
		a.state = state
	}
	if d.keeping.progress != nil {
		close(d.keeping.progress)
		d.keeping.progress = nil
	}
	if k.fetches[owner] == ownerFetchesMax {
		for other := range k.unfinished {
			k.due[other] = struct{}{}
		}
	}
	if k.fetches[owner]--; k.fetches[owner] == 0 {
		delete(k.fetches, owner)
	}
	k.due[d] = struct{}{}
	notify.Send(k.wake)
}
