package replica

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
)

// Card returns this device's contact card, with which a manager invites it to a private document.
func (r *Replica) Card() commit.Card {
	if r.o.Key == nil { // a zero Replica
		return commit.Card{}
	}
	return commit.NewCard(r.o.Key, r.links.Person())
}

// PrivateOptions describes a new private document.
type PrivateOptions struct {
	// Recovery is the card of an offline key that can replace the owners. It is required, and fixed for good.
	Recovery commit.Card
	// Members have their roles from the first commit.
	Members []commit.Grant
}

func (r *Replica) privateGenesis(o PrivateOptions) crdt.PrivateGenesis {
	return crdt.PrivateGenesis{Wall: uint64(time.Now().UnixMilli()), Person: r.links.Person(), Recovery: o.Recovery, Members: o.Members}
}

// CreatePrivate creates a private document, which has version 2: its content is encrypted, only members sync it, and a
// removal holds. This device is its owner. The name is local, and may be "".
func (r *Replica) CreatePrivate(ctx context.Context, name string, o PrivateOptions) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	b, head, err := crdt.CreatePrivate(r.o.Key, r.privateGenesis(o))
	if err != nil {
		return nil, err
	}
	d, _, err := r.ensure(ctx, head.ID, name, store.History{Private: true, Blocks: []block.Block{b}, Heads: []crdt.Head{head}})
	return d, err
}

// Devices returns the members of a private document, with its recovery key and keepers.
func (d *Doc) Devices(ctx context.Context) ([]crdt.Device, error) {
	return d.stored.Devices(ctx)
}

// Amend changes the membership of a private document: see [crdt.Doc.Amend]. In the same write it replaces the key
// after a removal, and wraps the keys for new members. It returns the amendment's ID once all that is on disk.
// InviteCard, SetRole and Remove are the usual ways to call it; they check more.
func (d *Doc) Amend(ctx context.Context, a crdt.Amendment) (commit.ID, error) {
	return membership.Change(ctx, &d.stored, func(m *membership.Amending) error { return m.Amend(a) })
}

// ErrInWorkspace means an attempt to change the members of one document of a workspace.
var ErrInWorkspace = membership.ErrInWorkspace
