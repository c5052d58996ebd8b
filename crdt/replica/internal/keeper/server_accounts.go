package keeper

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// Ledger returns the accounts. Only the Server changes them.
func (k *Server) Ledger() *keep.Ledger { return k.ledger }

// Refusals returns how often the keeper has refused a peer or document that it does not serve, and bytes beyond a quota.
func (k *Server) Refusals() (unserved, quota uint64) {
	return k.refused.unserved.Load(), k.refused.quota.Load()
}

// Measured charges a document for a log that ends at t, and reports whether the document is kept.
func (k *Server) Measured(id commit.ID, t store.Tip) bool {
	return k.ledger.SetHistory(id, int64(t.Size+keep.EntrySize*t.Len()))
}

// measure charges a new account for its document's size on disk. Damage is reported when the document is used.
func (k *Server) measure(ctx context.Context, id commit.ID) {
	if t, err := k.store.Tip(ctx, id); err == nil {
		k.Measured(id, t)
		k.measureBase(ctx, id, t)
	}
}

func (k *Server) measureBase(ctx context.Context, id commit.ID, t store.Tip) {
	if size, err := k.store.ExactBaseSize(ctx, id, t); err == nil { // a newer cut may have removed it
		k.ledger.SetBase(id, size)
	}
}

// Charge charges a peer's commits to the quota of a kept document before they are stored. A size of 0 asks whether a
// pull is worthwhile.
func (k *Server) Charge(doc commit.ID, from peer.ID, size uint64) error {
	if !k.ledger.Has(doc) {
		return nil
	}
	member, _ := roster.Device(from) // only members send commits, and theirs are Ed25519 keys
	s := k.ledger.Charge(doc, member, int64(size))
	if s == keep.OK {
		return nil
	}
	k.countRefusal(s)
	return fmt.Errorf("store commits of %s from %s: %w", doc, from, Refusal(s))
}

func (k *Server) countRefusal(s keep.Status) {
	switch s {
	case keep.NotServed, keep.NotMember, keep.NotGranted, keep.Dropped:
		k.refused.unserved.Add(1)
	case keep.OwnerQuota, keep.TotalQuota:
		k.refused.quota.Add(1)
	}
}

// Drop deletes a kept document for the operator. The keeper then refuses it until a manager adds the keeper again.
func (k *Server) Drop(ctx context.Context, id commit.ID) error {
	if err := k.accounts.Take(ctx); err != nil {
		return err
	}
	defer k.accounts.Unlock()
	if !k.ledger.Has(id) {
		return store.ErrUnknown
	}
	return k.dropKept(ctx, id, true)
}

// Prune removes the accounts of documents that were forgotten.
func (k *Server) Prune(ctx context.Context) {
	if k.accounts.Take(ctx) != nil {
		return
	}
	defer k.accounts.Unlock()
	k.mu.Lock()
	maps.DeleteFunc(k.backlogs, func(id commit.ID, _ *backlog) bool { return !k.ledger.Has(id) })
	k.mu.Unlock()
	var err error
	for _, a := range k.ledger.Accounts() {
		if k.docs.Find(a.Doc) == nil {
			err = errors.Join(err, k.ledger.Close(ctx, a.Doc, false))
		}
	}
	if err != nil && ctx.Err() == nil {
		k.o.Logger.Info("remove records of forgotten documents", "err", err)
	}
}

// dropKept deletes a kept document, and closes its account. The caller holds the lock of the accounts.
func (k *Server) dropKept(ctx context.Context, id commit.ID, byOperator bool) error {
	if d := k.docs.Find(id); d != nil {
		forget := d.ForgetSoon // a removal from a workspace comes page by page
		if byOperator {
			forget = d.Forget
		}
		if err := forget(ctx); err != nil && !forgotten(d) {
			return err
		}
		k.TendSoon(d) // ends its fetches
	}
	k.o.Logger.Info("dropped kept document", "doc", id, "by_operator", byOperator)
	return k.ledger.Close(context.WithoutCancel(ctx), id, byOperator)
}

// reviewAccount applies the membership to the account, and returns the members. It drops the document if this keeper
// was removed, opens the account that a restore has left out, and moves an account whose owner is no longer served.
func (k *Server) reviewAccount(ctx context.Context, d Copy) ([]crdt.Device, error) {
	if err := k.accounts.Take(ctx); err != nil {
		return nil, err
	}
	defer k.accounts.Unlock()

	var devices []crdt.Device
	var amendments []block.Block
	var tip store.Tip
	err := d.Read(ctx, func(core *crdt.Doc, t store.Tip) { devices, amendments, tip = core.Devices(), core.Amendments(), t })
	if err != nil || len(amendments) == 0 {
		return nil, err
	}
	k.measureBase(ctx, d.ID(), tip)

	// A copy with fewer amendments than have proven the grant says nothing about a removal. A document without an
	// account gets none if this device is no member, or has ever had keys: the copy is then its own.
	a, kept := k.ledger.Account(d.ID())
	me := slices.IndexFunc(devices, func(m crdt.Device) bool { return m.Card.Device == k.self })
	switch {
	case kept && me < 0 && len(amendments) >= a.Proven:
		return nil, k.dropKept(ctx, d.ID(), false)
	case kept && k.ledger.Serves(a.Owner), !kept && (me < 0 || keep.HadKeys(amendments, k.self)):
		return devices, nil
	}

	// Choose the owner to charge: the served owner that has added this keeper, if there is one, or else the creator.
	owner, err := keep.Creator(d.ID(), amendments[0])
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
	if err := k.ledger.Open(ctx, d.ID(), owner, max(a.Proven, len(amendments))); err != nil {
		return nil, err
	}
	if !kept {
		k.measure(ctx, d.ID())
	}
	return devices, nil
}
