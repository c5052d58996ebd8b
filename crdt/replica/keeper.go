package replica

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// KeepOptions configure a replica as a keeper. With the zero value it keeps no document.
type KeepOptions struct {
	// Owners are the devices that the keeper serves. It accepts a document that one of them has created, or that one of
	// them offers as its owner. The documents of an owner that is no longer listed stay readable, but cannot grow.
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

// openKeeping opens both sides of the keeper protocol: the client, which has keepers store this replica's documents,
// and the server, which stores those of other owners within the quotas.
func (r *Replica) openKeeping(ctx context.Context) (err error) {
	o := r.o.Keep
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
	device := keeper.Options{
		Key: r.o.Key, Host: r.o.Host, Records: r.set.Records(), Attachments: o.Attachments, Logger: r.log,
		Online: r.station.Online, Contacts: r.station.Contacts, OnFault: r.o.OnFault,
	}
	if r.keeperClient, err = keeper.OpenClient(ctx, device, view[keeper.Original]{r}.Find); err != nil {
		return err
	}
	r.keeperServer, err = keeper.OpenServer(ctx, device, policy, view[keeper.Copy]{r}, r.store)
	if err == nil {
		r.watchAttachments(nil)
	}
	return err
}

// docKeeping holds the values that noteKeeping saw last. The document's mu guards its changes.
type docKeeping struct {
	amendments int
	log        [2]uint64    // the first and the next entry
	keepers    atomic.Value // []commit.Author
}

func (k *docKeeping) current() []commit.Author {
	keepers, _ := k.keepers.Load().([]commit.Author)
	return keepers
}

// noteKeeping informs the keeper server or client of changes in a state that was loaded or written. The document's mu
// is held.
func (d *privateDoc) noteKeeping(s *stored.State) {
	r := d.replica
	kept := r.keeperServer.Measured(d.id, s.Tip)
	amendments := s.Core.AmendmentCount()
	log := [2]uint64{s.Tip.First, s.Tip.End}
	changed, amended := d.keeping.log != log, d.keeping.amendments != amendments
	d.keeping.log, d.keeping.amendments = log, amendments
	if kept && changed {
		r.keeperServer.TendSoon(handle{d.Doc})
	}
	if !amended {
		return
	}
	addrs := keep.Addrs(roster.Authority(s.Core))
	if len(addrs) == 0 {
		return
	}
	var keepers []commit.Author
	for _, m := range s.Core.Devices() {
		if m.Keeper {
			keepers = append(keepers, m.Card.Device)
		}
	}
	d.keeping.keepers.Store(keepers)
	switch granted := slices.Contains(keepers, r.author); {
	case granted && len(r.keeperServer.Ledger().Policy().Owners) > 0:
		r.keeperServer.TendSoon(handle{d.Doc}) // a restored document has no account yet
	case !granted && !kept && s.Core.Role(r.author) > commit.None:
		r.set.Spawn(func() { r.keeperClient.Record(handle{d.Doc}, addrs, d.keeping.current) })
	}
}

// IsKeeper reports whether this node stores the document as its keeper.
func (d *Doc) IsKeeper() bool {
	p, ok := d.asPrivate()
	if !ok {
		return false
	}
	return d.replica.keeperServer.Ledger().Has(d.id) || slices.Contains(p.keeping.current(), d.replica.author)
}

// Errors of keepers.
var (
	// ErrNoKeeper means that a document has no keeper, or that a peer is none.
	ErrNoKeeper = keeper.ErrNoKeeper
	// ErrNotServed means that a keeper's operator does not allow the document.
	ErrNotServed = keeper.ErrNotServed
	// ErrQuota means that commits or an attachment exceed a keeper's quota.
	ErrQuota = keeper.ErrQuota
	// ErrKeeperFailed means that a keeper would accept the data, but cannot store it.
	ErrKeeperFailed = keeper.ErrKeeperFailed
)

// Keepers returns the keepers of a private document, with the addresses in their grants.
func (d *Doc) Keepers(ctx context.Context) ([]peer.AddrInfo, error) {
	return stored.Query(ctx, &d.stored, func(s *stored.State) []peer.AddrInfo { return roster.Keepers(s.Core) })
}

// AddKeeper makes a peer a keeper of a private document: it stores and forwards commits and attachments, and gets no
// key. It needs the manage role. The grant carries the addresses, so all members learn them; call AddKeeper again when
// they change. [Doc.Remove] removes a keeper, which then drops the document.
//
// AddKeeper fetches the peer's card, and grants nothing if the peer is unreachable or refuses the document with
// [ErrNoKeeper], [ErrNotServed] or [ErrQuota]. It returns once the keeper has the commits on disk. Attachments follow:
// see [Doc.WaitKept]. If the keeper of a workspace is added again, it also takes back the documents that it has dropped.
func (d *Doc) AddKeeper(ctx context.Context, keeper peer.AddrInfo) error {
	return addingKeeper(keeper, d.stored.WhileOpen(ctx, func(ctx context.Context) error { return d.addKeeper(ctx, keeper) }))
}

func (d *Doc) addKeeper(ctx context.Context, keeper peer.AddrInfo) error {
	r := d.replica
	device, _ := roster.Device(keeper.ID) // Add refuses another kind of key
	again, err := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return roster.Everyone(s.Core).Has(device) })
	if err != nil {
		return err
	}
	if err := r.keeperClient.Add(ctx, handle{d}, keeper); err != nil {
		return err
	}

	// A new keeper is offered a workspace's documents in the background. But no offer brings back a dropped one.
	w := d.place.Indexed()
	if w == nil || !again {
		return nil
	}
	return w.ForEach(ctx, func(doc *spaces.Doc) error {
		page, err := r.Lookup(doc.ID())
		if err != nil {
			return err
		}
		w.TendNow(ctx, doc)
		return r.keeperClient.Send(ctx, handle{page}, keeper)
	})
}

// AddKeeperCard is AddKeeper for a keeper whose card is known. It needs no connection: the keeper is offered the
// document as soon as it is reachable, and only [Doc.WaitKept] reports a refusal.
func (d *Doc) AddKeeperCard(ctx context.Context, card commit.Card, keeper peer.AddrInfo) error {
	if err := d.replica.alive(); err != nil {
		return addingKeeper(keeper, err)
	}
	return addingKeeper(keeper, d.replica.keeperClient.AddCard(ctx, handle{d}, card, keeper))
}

// AddKeeperLater calls [Doc.AddKeeper] in the background until it succeeds, also after a restart. It needs no
// connection. [Doc.WaitKept] waits for that, and reports a refusal.
func (d *Doc) AddKeeperLater(ctx context.Context, keeper peer.AddrInfo) error {
	if err := d.replica.alive(); err != nil {
		return addingKeeper(keeper, err)
	}
	return addingKeeper(keeper, d.replica.keeperClient.AddLater(ctx, handle{d}, keeper))
}

func addingKeeper(p peer.AddrInfo, err error) error {
	if err != nil {
		return fmt.Errorf("add keeper %s: %w", p.ID, err)
	}
	return nil
}

// KeptDoc describes a document that this node stores as a keeper.
type KeptDoc struct {
	ID    commit.ID
	Owner peer.ID // whose quota it uses
	// HistorySize and AttachmentsSize are the bytes that count against the quotas. An attachment counts in full from
	// the start of its fetch.
	HistorySize, AttachmentsSize int64
	// Incomplete is the number of attachments that are not stored in full.
	Incomplete int
	// Refusal is nil, or the reason why the document cannot grow: it matches [ErrQuota] or [ErrNotServed].
	Refusal error
}

// Kept returns the documents that this node stores as a keeper, sorted by owner and ID.
func (r *Replica) Kept(ctx context.Context) (list []KeptDoc, err error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	r.keeperServer.Prune(ctx)
	r.keeperClient.Prune(ctx)
	for _, a := range r.keeperServer.Ledger().Accounts() {
		d := r.byID(a.Doc)
		if d == nil {
			continue
		}
		lacks, err := r.keeperServer.Lacks(ctx, handle{d})
		if err != nil && !d.stored.Forgotten() {
			return nil, fmt.Errorf("list kept documents: %w", err)
		}
		x := KeptDoc{ID: a.Doc, Owner: roster.Peer(a.Owner), HistorySize: a.History, AttachmentsSize: a.Attachments, Incomplete: len(lacks)}
		if a.Status != keep.OK {
			x.Refusal = keeper.Refusal(a.Status)
		}
		list = append(list, x)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("list kept documents: %w", err)
	}
	return list, nil
}

// DropKept deletes a kept document and frees its quota; garbage collection then removes its attachments. The keeper
// refuses the document until a manager calls [Doc.AddKeeper] again. The error is [ErrUnknown] if it is not kept.
func (r *Replica) DropKept(ctx context.Context, id commit.ID) error {
	if err := r.alive(); err != nil {
		return err
	}
	if err := r.keeperServer.Drop(ctx, id); err != nil {
		return fmt.Errorf("drop kept document %s: %w", id, err)
	}
	return nil
}

// KeeperStats describe a node as a keeper. Refusals are counted since Open.
type KeeperStats struct {
	Owners       int    `json:"owners"`         // owners served
	Docs         int    `json:"docs"`           // documents kept
	Size         int64  `json:"size"`           // bytes that count against the quota
	SizeMax      int64  `json:"size_max"`       // the quota in bytes; 0 is unlimited
	OwnerSizeMax int64  `json:"owner_size_max"` // the same for each owner
	OverQuota    int    `json:"over_quota"`     // documents whose next commits or attachments exceed a quota
	Unserved     int    `json:"unserved"`       // documents whose owner is no longer served
	RefusedPeer  uint64 `json:"refused_peer"`   // refusals of a peer or a document that is not served
	RefusedQuota uint64 `json:"refused_quota"`  // refusals at a quota
}

// KeeperStats returns the counters of the node as a keeper, even after Close.
func (r *Replica) KeeperStats() KeeperStats {
	if r.keeperServer == nil {
		return KeeperStats{}
	}
	p := r.keeperServer.Ledger().Policy()
	s := KeeperStats{Owners: len(p.Owners), SizeMax: p.SizeMax, OwnerSizeMax: p.OwnerSizeMax}
	s.RefusedPeer, s.RefusedQuota = r.keeperServer.Refusals()
	for _, a := range r.keeperServer.Ledger().Accounts() {
		s.Docs++
		s.Size += a.History + a.Attachments
		switch a.Status {
		case keep.NotServed:
			s.Unserved++
		case keep.OwnerQuota, keep.TotalQuota:
			s.OverQuota++
		}
	}
	return s
}
