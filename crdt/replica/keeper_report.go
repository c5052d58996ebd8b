package replica

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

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
	r.pruneKeeping(ctx)
	for _, a := range r.keeping.ledger.Accounts() {
		d := r.byID(a.Doc)
		if d == nil {
			continue
		}
		lacks, err := d.lackingAttachments(ctx)
		if err != nil && !d.forgotten() {
			return nil, fmt.Errorf("list kept documents: %w", err)
		}
		x := KeptDoc{ID: a.Doc, Owner: roster.Peer(a.Owner), HistorySize: a.History, AttachmentsSize: a.Attachments, Incomplete: len(lacks)}
		if a.Status != keep.OK {
			x.Refusal = keeperRefusal(a.Status)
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
	k := &r.keeping
	err := k.accounts.Take(ctx)
	if err == nil {
		defer k.accounts.Unlock()
		if err = ErrUnknown; k.ledger.Has(id) {
			err = r.dropKept(ctx, id, true)
		}
	}
	if err != nil {
		return fmt.Errorf("drop kept document %s: %w", id, err)
	}
	return nil
}

// KeeperStats describe a node as a keeper. Refusals are counted since Open.
type KeeperStats struct {
	Owners       int    `json:"owners"`         // served
	Docs         int    `json:"docs"`           // kept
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
	k := &r.keeping
	if k.ledger == nil {
		return KeeperStats{}
	}
	p := k.ledger.Policy()
	s := KeeperStats{Owners: len(p.Owners), SizeMax: p.SizeMax, OwnerSizeMax: p.OwnerSizeMax,
		RefusedPeer: k.refused.unserved.Load(), RefusedQuota: k.refused.quota.Load()}
	for _, a := range k.ledger.Accounts() {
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
