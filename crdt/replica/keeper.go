package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// A keeper is an always-on peer that stores and forwards private documents without their keys. To sync it is a member
// like any other; these files add the rest, over package keep.
//
//	keeper.go         state, the background loop, and the hooks of sync
//	keeper_serve.go   the keeper's side: accepts documents and acknowledges commits
//	keeper_tend.go    fetches attachments within the quota, and drops documents
//	keeper_report.go  the operator's listing and counters
//	keeper_client.go  the member's side: AddKeeper and DeliveredToKeeper
//	keeper_later.go   adds a keeper once it is reachable
//	keeper_notice.go  tells keepers of their grant or removal

// keeperRetryInterval is how often incomplete attachments and undelivered notices are tried without another cause.
const keeperRetryInterval = time.Minute

// KeepOptions configure a replica as a keeper. With the zero value it keeps no document.
type KeepOptions struct {
	// Owners are the devices that the keeper serves. It accepts a document that one of them has created, or that one
	// of them offers as its owner. The documents of an owner who is no longer listed stay readable, but cannot grow.
	Owners []peer.ID
	// SizeMax limits the commits and attachments of all kept documents, in bytes. Default: no limit.
	SizeMax int64
	// OwnerSizeMax is the same limit for each owner. Default: no limit.
	OwnerSizeMax int64
	// Attachments stores the documents' attachments; a node provides it. Default: attachments are ignored.
	Attachments AttachmentStore
}

// AttachmentStore holds the blocks of attachments for keepers and their clients.
type AttachmentStore interface {
	// Fetch fetches an attachment from the members of its documents, and returns nil once it is durable. It calls allow with
	// the size before it fetches more than the root. An error that only the operator can fix matches [ErrKeeperFailed].
	Fetch(ctx context.Context, root cid.Cid, allow func(size int64) error) error
	// Holds reports whether all blocks of an attachment are stored here.
	Holds(ctx context.Context, root cid.Cid) bool
}

// keeping is a replica's state as a keeper, and as a client of keepers.
type keeping struct {
	ledger   *keep.Ledger
	notices  *keep.Notices
	accounts lock.Mutex    // held while an account and its document are added or removed
	wake     chan struct{} // a token when runKeeping has work
	refused  struct{ unserved, quota atomic.Uint64 }

	mu         sync.Mutex            // guards the following, and every docKeeping
	due        map[*Doc]struct{}     // kept documents that tendKept must look at
	unfinished map[*Doc]struct{}     // those with attachments to fetch or release
	fetches    map[commit.Author]int // running, by owner
	requests   map[peer.ID]int       // being answered
	couriers   map[commit.Author]*courier
	arrived    bool // a peer has connected since runKeeping last looked
}

// docKeeping is a document's part of keeping.
type docKeeping struct {
	amendments int             // how many noteKeeping has seen
	log        [2]uint64       // its first and next entry at that time
	keepers    []commit.Author // the current ones
	attempts   map[cid.Cid]*fetchAttempt
	retry      time.Time     // attempts that ended before it are repeated
	progress   chan struct{} // closed when an attempt ends; nil if nobody waits
}

func (r *Replica) openKeeping(ctx context.Context) (err error) {
	o, k := r.o.Keep, &r.keeping
	if o.SizeMax < 0 || o.OwnerSizeMax < 0 {
		return fmt.Errorf("the keeper's quota is negative: %d bytes", min(o.SizeMax, o.OwnerSizeMax))
	}
	policy := keep.Policy{SizeMax: o.SizeMax, OwnerSizeMax: o.OwnerSizeMax}
	for _, p := range o.Owners {
		owner, err := roster.Device(p)
		if err != nil {
			return fmt.Errorf("keep documents for %s: %w", p, err)
		}
		policy.Owners = append(policy.Owners, owner)
	}
	k.accounts, k.wake = lock.New(), make(chan struct{}, 1)
	k.due, k.unfinished = make(map[*Doc]struct{}), make(map[*Doc]struct{})
	k.fetches, k.requests, k.couriers = make(map[commit.Author]int), make(map[peer.ID]int), make(map[commit.Author]*courier)
	state := store.Gate(r.o.Store, r.disk)
	if k.notices, err = keep.OpenNotices(ctx, state); err != nil {
		return err
	}
	if k.ledger, err = keep.OpenLedger(ctx, state, policy); err != nil {
		return err
	}
	for _, a := range k.ledger.Accounts() {
		r.measure(ctx, a.Doc)
	}
	return ctx.Err()
}

// measure charges a new account what its document takes on disk. Damage is reported when the document is used.
func (r *Replica) measure(ctx context.Context, id commit.ID) {
	if t, err := r.store.Tip(ctx, id); err == nil {
		r.keeping.ledger.SetHistory(id, historySize(t))
		r.measureBase(ctx, id, t)
	}
}

func (r *Replica) measureBase(ctx context.Context, id commit.ID, t store.Tip) {
	if size, err := r.store.ExactBaseSize(ctx, id, t); err == nil { // a newer cut may have removed it
		r.keeping.ledger.SetBase(id, size)
	}
}

// historySize returns the bytes that the commits of a log are charged.
func historySize(t store.Tip) int64 { return int64(t.Size + keep.EntrySize*t.Len()) }

// runKeeping answers members, tends kept documents and delivers notices until ctx ends.
func (r *Replica) runKeeping(ctx context.Context) {
	k, h := &r.keeping, r.o.Host
	var tasks sync.WaitGroup
	defer tasks.Wait()
	streams := make(chan network.Stream)
	h.SetStreamHandler(keep.Protocol, func(s network.Stream) {
		select {
		case streams <- s:
		case <-ctx.Done():
			_ = s.Reset() // it fails only if the stream has ended
		}
	})
	defer h.RemoveStreamHandler(keep.Protocol)
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { k.noteArrival(c.RemotePeer()) }}
	h.Network().Notify(arrivals)
	defer h.Network().StopNotify(arrivals)
	tasks.Go(func() { r.tendAll(ctx, &tasks) })
	for {
		select {
		case s := <-streams:
			tasks.Go(func() { r.serveKeeping(ctx, s) })
		case <-ctx.Done():
			return
		}
	}
}

// tendAll does the background work of both sides. It never waits for a peer, but starts tasks that do.
func (r *Replica) tendAll(ctx context.Context, tasks *sync.WaitGroup) {
	k := &r.keeping
	r.resumeKeeping(ctx)
	tick := time.NewTicker(keeperRetryInterval)
	defer tick.Stop()
	for ticked := false; ; {
		r.dispatchNotices(ctx, tasks)
		for d := range r.takeDue(ticked) {
			if err := d.tendKept(ctx, tasks); err != nil && ctx.Err() == nil && !d.forgotten() {
				r.log.Warn("tend kept document", "doc", d.id, "err", err)
			}
		}
		select {
		case <-k.wake:
			ticked = false
		case <-tick.C:
			ticked = true
			r.pruneKeeping(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// takeDue returns the documents that have changed and, after a tick or a peer's arrival, those with incomplete
// attachments.
func (r *Replica) takeDue(ticked bool) map[*Doc]struct{} {
	k := &r.keeping
	k.mu.Lock()
	defer k.mu.Unlock()
	due := k.due
	if ticked || k.arrived {
		for d := range k.unfinished {
			due[d], d.keeping.retry = struct{}{}, time.Now()
		}
	}
	k.due, k.arrived = make(map[*Doc]struct{}), false
	return due
}

// noteArrival has the work repeated that may have waited for a peer.
func (k *keeping) noteArrival(p peer.ID) {
	device, _ := roster.Device(p) // a peer with another kind of key is no keeper
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.couriers[device]; c != nil {
		notify.Send(c.again)
	}
	if len(k.unfinished) > 0 {
		k.arrived = true
		notify.Send(k.wake)
	}
}

// tendKeptSoon has a kept document looked at.
func (d *Doc) tendKeptSoon() {
	k := &d.replica.keeping
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due[d] = struct{}{}
	notify.Send(k.wake)
}

// noteKeeping follows a state that was loaded or written. The document's mu is held.
func (d *Doc) noteKeeping(s *state) {
	if !d.private {
		return
	}
	r, k := d.replica, &d.replica.keeping
	kept := k.ledger.SetHistory(d.id, historySize(s.tip))
	amendments := s.core.Amendments()
	k.mu.Lock()
	log := [2]uint64{s.tip.First, s.tip.End}
	changed, amended := d.keeping.log != log, d.keeping.amendments != len(amendments)
	d.keeping.log, d.keeping.amendments = log, len(amendments)
	k.mu.Unlock()
	if kept && changed {
		d.tendKeptSoon()
	}
	if !amended || len(keep.Addrs(amendments)) == 0 {
		return
	}
	var keepers []commit.Author
	for _, m := range s.core.Devices() {
		if m.Keeper {
			keepers = append(keepers, m.Card.Device)
		}
	}
	k.mu.Lock()
	d.keeping.keepers = keepers
	k.mu.Unlock()
	switch granted := slices.Contains(keepers, r.author); {
	case granted && len(k.ledger.Policy().Owners) > 0:
		d.tendKeptSoon() // a restored document has no account yet
	case !granted && !kept && s.core.Role(r.author) > commit.None:
		r.spawn(func() { d.recordKeepers(amendments) })
	}
}

// charge charges a peer's commits to the quota of a kept document before they are stored. A size of 0 asks whether a
// pull is worthwhile.
func (d *Doc) charge(from peer.ID, size uint64) error {
	k := &d.replica.keeping
	if !d.private || !k.ledger.Has(d.id) {
		return nil
	}
	member, _ := roster.Device(from) // only members send commits, and theirs are Ed25519 keys
	s := k.ledger.Charge(d.id, member, int64(size))
	if s == keep.OK {
		return nil
	}
	k.countRefusal(s)
	return fmt.Errorf("store commits of %s from %s: %w", d.id, from, keeperRefusal(s))
}

func (k *keeping) countRefusal(s keep.Status) {
	switch s {
	case keep.NotServed, keep.NotMember, keep.NotGranted, keep.Dropped:
		k.refused.unserved.Add(1)
	case keep.OwnerQuota, keep.TotalQuota:
		k.refused.quota.Add(1)
	}
}

// Kept is the former name of IsKeeper.
//
// Deprecated: Use [Doc.IsKeeper].
func (d *Doc) Kept() bool { return d.IsKeeper() }

// IsKeeper reports whether this node stores the document as its keeper.
func (d *Doc) IsKeeper() bool {
	if d.replica == nil || !d.private {
		return false
	}
	k := &d.replica.keeping
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ledger.Has(d.id) || slices.Contains(d.keeping.keepers, d.replica.author)
}

// Errors of keepers.
var (
	// ErrNoKeeper means that a document has no keeper, or that a peer is none.
	ErrNoKeeper = errors.New("no keeper")
	// ErrNotServed means that a keeper's operator does not allow the document.
	ErrNotServed = errors.New("the keeper does not serve this document")
	// ErrQuota means that commits or an attachment exceed a keeper's quota.
	ErrQuota = errors.New("the keeper's quota is full")
	// ErrKeeperFailed means that a keeper cannot store what it would accept.
	ErrKeeperFailed = errors.New("the keeper cannot store it")
)

// keeperRefusal is a keeper's answer as an error.
type keeperRefusal keep.Status

func (e keeperRefusal) Error() string {
	switch keep.Status(e) {
	case keep.NotKeeper:
		return "the peer is not a keeper; its operator must set keep_for"
	case keep.NotServed:
		return "the keeper serves no owner of this document; its operator must add the peer ID of the document's creator, or of the owner who asks, to keep_for"
	case keep.NotMember:
		return "the keeper knows that this device is no longer a member; ask a manager for an invitation"
	case keep.NotGranted:
		return "the keeper was removed from this document; a manager can add it again"
	case keep.Dropped:
		return "the keeper's operator has dropped this document; a manager can add the keeper again, or remove it"
	case keep.OwnerQuota:
		return "the keeper's quota for this owner is full; its operator must raise keep_owner_quota or drop a document"
	case keep.TotalQuota:
		return "the keeper's quota is full; its operator must raise keep_quota or drop a document"
	}
	return "the keeper cannot store it; its operator finds the cause, such as a full disk, in its log"
}

func (e keeperRefusal) Unwrap() error {
	switch keep.Status(e) {
	case keep.NotKeeper, keep.NotGranted:
		return ErrNoKeeper
	case keep.NotServed, keep.NotMember, keep.Dropped:
		return ErrNotServed
	case keep.OwnerQuota, keep.TotalQuota:
		return ErrQuota
	}
	return ErrKeeperFailed
}
