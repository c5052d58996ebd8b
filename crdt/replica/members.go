package replica

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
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
	if err := r.set.Alive(); err != nil {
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
	return d.changeMembers(ctx, func(m *amending) error { return m.amend(a) })
}

// amending is a change that amends the membership.
type amending struct {
	*stored.Change
	core *crdt.Doc
	last commit.ID // the latest amendment, or zero
	// removes is set once an amendment has ended a grant.
	removes bool
}

// amend makes an amendment in a document that has members of its own. After a refusal the state is intact.
func (m *amending) amend(a crdt.Amendment) error {
	if err := checkOwnMembers(m.core); err != nil {
		return err
	}
	if err := m.emit(a); err != nil {
		return err
	}
	m.removes = m.removes || a.Remove != nil
	return nil
}

// emit makes an amendment in any document, and leaves a new key to the next edit.
func (m *amending) emit(a crdt.Amendment) error {
	b, head, report, err := m.core.Amend(m.Key, m.Now, a)
	if err != nil {
		return err
	}
	m.Add(b)
	m.Report.Void = append(m.Report.Void, report.Void...)
	m.Report.Restored = append(m.Report.Restored, report.Restored...)
	m.last = head.ID
	return nil
}

// changeMembers writes the amendments that f makes, with a new key if they remove a member, and with keys for new
// members. It returns the last amendment, or the zero ID.
func (d *Doc) changeMembers(ctx context.Context, f func(*amending) error) (commit.ID, error) {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return commit.ID{}, fmt.Errorf("change members of %s: %w", d.id, err)
	}
	id, err := d.version.changeMembersInTurn(ctx, turn, f)
	turn.End()
	return id, d.stored.ExplainRole(ctx, err)
}

func (d *privateDoc) changeMembersInTurn(ctx context.Context, turn stored.Turn, f func(*amending) error) (commit.ID, error) {
	if err := d.stored.CheckRemoved(); err != nil {
		return commit.ID{}, err
	}
	var m amending
	var refused error // the pending edits of others must still be written
	_, err := turn.Write(ctx, func(c *stored.Change) error {
		if err := c.MergeHeads(); err != nil {
			return err
		}
		m = amending{Change: c, core: c.State.Core}
		refused = f(&m)
		if m.last == (commit.ID{}) {
			return nil
		}
		if m.removes {
			if err := c.Rekey(); err != nil {
				return err
			}
		}
		return c.Supply()
	})
	if err := cmp.Or(err, refused); err != nil {
		return commit.ID{}, err
	}
	return m.last, nil
}
