package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Card returns this device's contact card, with which a manager invites it to a private document.
func (r *Replica) Card() commit.Card { return commit.NewCard(r.o.Key, r.person()) }

// person returns the label of this device's person; zero for a device that is not linked.
func (r *Replica) person() commit.Person { return commit.Person{} }

// PrivateOptions describes a new private document.
type PrivateOptions struct {
	// Recovery is the card of an offline key that can replace the owners. It is required, and fixed for good.
	Recovery commit.Card
	// Members have their roles from the first commit.
	Members []commit.Grant
}

func (r *Replica) privateGenesis(o PrivateOptions) crdt.PrivateGenesis {
	return crdt.PrivateGenesis{Wall: uint64(time.Now().UnixMilli()), Person: r.person(), Recovery: o.Recovery, Members: o.Members}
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

// Private reports whether the document has version 2.
func (d *Doc) Private() bool { return d.private }

// Devices returns the members of a private document, with its recovery key and keepers.
func (d *Doc) Devices(ctx context.Context) ([]crdt.Device, error) {
	return ask(ctx, d, func(s *state) []crdt.Device { return s.core.Devices() })
}

// Amend changes the membership of a private document: see [crdt.Doc.Amend]. In the same write it replaces the key
// after a removal, and wraps the keys for new members. It returns the amendment's ID once all that is on disk.
func (d *Doc) Amend(ctx context.Context, a crdt.Amendment) (commit.ID, error) {
	if err := d.enter(ctx); err != nil {
		return commit.ID{}, fmt.Errorf("change members of %s: %w", d.id, err)
	}
	defer d.turn.release()
	var id commit.ID
	var refused error
	_, err := d.step(ctx, func(c *change) (err error) {
		if err := c.mergeHeads(); err != nil {
			return err
		}
		id, refused, err = c.amend(a)
		return err
	})
	if err := cmp.Or(err, d.explainRole(ctx, refused)); err != nil {
		return commit.ID{}, err
	}
	return id, nil
}

// amend makes an amendment and the commits that must follow it. After a refusal the state is intact, and the pending
// edits of others can still be written.
func (c *change) amend(a crdt.Amendment) (id commit.ID, refused, err error) {
	b, head, report, refused := c.state.core.Amend(c.key, c.now, a)
	if refused != nil {
		return id, refused, nil
	}
	c.add(b)
	c.report.Void, c.report.Restored = report.Void, report.Restored
	if a.Remove != nil {
		if err := c.rekey(); err != nil {
			return id, nil, err
		}
	}
	return head.ID, nil, c.supply()
}

// rekey starts a new epoch if an edit needs one.
func (c *change) rekey() error { return c.repeat(c.state.core.Rekey) }

// supply wraps keys for the readers that lack them.
func (c *change) supply() error { return c.repeat(c.state.core.Supply) }

// repeat adds the commits of a method until it makes none.
func (c *change) repeat(next func(ed25519.PrivateKey, uint64) (block.Block, crdt.Head, error)) error {
	for {
		b, _, err := next(c.key, c.now)
		if err != nil || b.Size() == 0 {
			return err
		}
		c.add(b)
	}
}

// supplyKeys wraps keys for the readers that lack them, as a concurrent invitation or removal may leave them.
func (d *Doc) supplyKeys(ctx context.Context) error {
	if owes, err := ask(ctx, d, func(s *state) bool { return s.core.Owes() }); err != nil || !owes {
		return err
	}
	if err := d.enter(ctx); err != nil {
		return err
	}
	defer d.turn.release()
	_, err := d.step(ctx, func(c *change) error { return cmp.Or(c.mergeHeads(), c.supply()) })
	return err
}
