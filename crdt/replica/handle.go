package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/linked"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recoverylist"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// handle is a document as the packages keeper, linked and recoverylist see it. Each of them declares and documents the
// methods that it needs. On Doc itself these methods would be public API.
type handle struct{ *Doc }

func (h handle) Gone() <-chan struct{}                 { return h.stored.Gone() }
func (h handle) CheckRemoved() error                   { return h.stored.CheckRemoved() }
func (h handle) CheckMember(ctx context.Context) error { return membership.CheckMember(ctx, &h.stored) }
func (h handle) Forget(ctx context.Context) error      { return h.replica.forget(ctx, h.Doc) }

func (h handle) ForgetSoon(ctx context.Context) error { return h.replica.forgetSoon(ctx, h.Doc) }

func (h handle) Copy(ctx context.Context) (*crdt.Doc, error) { return h.stored.OpenCopy(ctx) }

func (h handle) Introduce(ctx context.Context, who peer.AddrInfo) error {
	p, ok := h.asPrivate()
	if !ok {
		return fmt.Errorf("introduce a member of %s: the document is not private: %w", h.id, crdt.ErrVersion)
	}
	return p.members.Introduce(ctx, who)
}

func (h handle) NeedsKeeping(ctx context.Context, device commit.Author) bool {
	p, ok := h.asPrivate()
	if !ok {
		return false
	}
	circle, _ := p.mesh.ReadCircle(ctx) // a damaged document has reported itself
	return circle.Has(device) && !circle.Reads(device) && !h.place.IsDeleted(ctx)
}

func (h handle) Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error {
	return h.stored.Read(ctx, f)
}

func (h handle) PullProven(ctx context.Context, from peer.ID) error {
	h.carrier.Proven().Add(from)
	_, err := h.carrier.Pull(ctx, from)
	return err
}

func (h handle) ChangeMembers(ctx context.Context, f func(*crdt.Doc, func(crdt.Amendment) error) error) error {
	_, err := membership.Change(ctx, &h.stored, func(m *membership.Amending) error { return f(m.Core, m.Amend) })
	return err
}

func (h handle) Expel(ctx context.Context, device commit.Author) error {
	h.syncIfPrivate(ctx) // an index of devices holds no work of the user
	_, err := h.remove(ctx, device, RemoveOptions{Device: true})
	return err
}

// RecoveryKey returns the key that the first commit names. It loads the document only if that commit was compacted.
func (h handle) RecoveryKey(ctx context.Context) (key commit.Author, ok bool) {
	var members roster.List
	if b, err := h.replica.store.Block(ctx, h.id); err != nil {
		members, _ = h.stored.Devices(ctx) // a damaged document is not listed
	} else if _, a := roster.AmendmentOf(b); a != nil {
		for _, g := range a.Grants {
			members = append(members, crdt.Device{Grant: g})
		}
	}
	if i := slices.IndexFunc(members, func(m crdt.Device) bool { return m.Role == commit.Recovery }); i >= 0 {
		return members[i].Card.Device, true
	}
	return key, false
}

func (h handle) InWorkspace(ctx context.Context) bool { return h.place.FindWorkspace(ctx) != nil }

// Stored reports whether all the commits are stored durably.
func (h handle) Stored(ctx context.Context, ids []commit.ID) (bool, error) {
	return stored.Query(ctx, &h.stored, func(s *stored.State) bool { return s.Stores(ids) })
}

// view is the replica as one of those packages sees it. D is that package's interface for a document.
type view[D any] struct{ r *Replica }

// A handle implements each D.
var _ interface {
	keeper.Copy
	keeper.Original
	linked.Doc
	recoverylist.Doc
} = handle{}

// of returns a document's handle, or nil for nil.
func (view[D]) of(d *Doc) (none D) {
	if d == nil {
		return none
	}
	return any(handle{d}).(D)
}

func (v view[D]) Find(id commit.ID) D             { return v.of(v.r.byID(id)) }
func (v view[D]) Knows(device commit.Author) bool { return v.r.mesh.Knows(device) }

func (v view[D]) List() (list []D) {
	for _, d := range v.r.Docs() {
		if d.Private() {
			list = append(list, v.of(d))
		}
	}
	return list
}

func (v view[D]) FetchWork(ctx context.Context, device commit.Author) error {
	err := v.r.prepareUnlink(ctx, device)
	return err
}

func (v view[D]) Ensure(ctx context.Context, id commit.ID, h store.History) (D, bool, error) {
	d, created, err := v.r.ensure(ctx, id, "", h)
	return v.of(d), created, err
}

func (v view[D]) Fetch(ctx context.Context, id commit.ID, name string, from peer.ID, amendments []commit.ID) error {
	_, err := v.r.obtain(ctx, id, v.r.freeName(name, id), func(d *privateDoc, isNew bool) error {
		err := d.carrier.Fetch(ctx, nil, peer.AddrInfo{ID: from})
		if isNew && len(amendments) > 0 { // also after a failure: a base may have arrived
			err = cmp.Or(d.checkHeads(ctx, from, amendments), err)
		}
		if err != nil {
			return err
		}
		return membership.CheckMember(ctx, &d.stored)
	})
	return err
}
