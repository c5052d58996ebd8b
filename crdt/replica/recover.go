package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// RecoverOptions describes a recovery. Doc is required.
type RecoverOptions struct {
	Doc commit.ID
	// From are members or keepers that have the document. Without any, it must be here, as after Import.
	From []peer.AddrInfo
	// Name is the local name of a new document; "" for none.
	Name string
	// Lost is the key of the device or person to remove. Default: the owner, if all others are of one person.
	Lost commit.Author
	RemoveOptions
}

// Recover makes this device an owner of a private document in place of a lost or stolen one. It needs no role: the
// recovery key fetches the document, signs the removal and the grant, replaces the document's key, and supplies this
// device with the earlier ones. The key is not stored. Recover then syncs for up to five seconds.
//
// The error is [ErrRecoveryKey] for another document's key. A repeated recovery with an earlier cut voids more.
func (r *Replica) Recover(ctx context.Context, key RecoveryKey, o RecoverOptions) (d *Doc, removal Removal, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, removal, err
	}
	defer admitted.End(&err)
	if d, err = r.fetchAs(ctx, key, o); err == nil {
		removal, err = d.recover(ctx, key.signing(), o)
	}
	if err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	for _, p := range o.From {
		d.introduceMember(ctx, clonePeer(p))
	}
	d.syncBriefly(ctx)
	return d, removal, nil
}

// fetchAs returns the document with what its peers show to the recovery key.
func (r *Replica) fetchAs(ctx context.Context, key RecoveryKey, o RecoverOptions) (*Doc, error) {
	d, signed := r.byID(o.Doc), withSigner(ctx, key.signing())
	switch {
	case o.Doc == commit.ID{}, d == nil && len(o.From) == 0:
		return nil, fmt.Errorf("%w: name a member or keeper that has it, or import an export first", ErrUnknown)
	case len(o.From) == 0:
		d.pullBriefly(signed)
		return d, nil
	case !r.Online():
		return nil, ErrOffline
	}
	return r.obtain(ctx, o.Doc, o.Name, func(d *Doc, _ bool) error {
		var failures []error
		for _, p := range o.From { // from all: a removal voids what it has not seen
			err := r.withPeer(ctx, clonePeer(p), func() error { return d.fetch(signed, clonePeer(p)) })
			if isRefusal(err) {
				err = fmt.Errorf("%w, or the peer lacks the document: %w", ErrRecoveryKey, err)
			}
			if err != nil {
				failures = append(failures, err)
			}
		}
		if len(failures) < len(o.From) {
			return nil
		}
		return errors.Join(failures...)
	})
}

// pullBriefly pulls from the connected members that answer in time. The caller goes on in any case.
func (d *Doc) pullBriefly(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncFirstTime)
	defer cancel()
	members, _ := d.Devices(ctx)
	for _, p := range d.replica.connected(members) {
		_, _ = d.pull(ctx, p)
	}
}

// recover commits as the recovery key. That takes a copy of the document, since a crdt.Doc has one author.
func (d *Doc) recover(ctx context.Context, key ed25519.PrivateKey, o RecoverOptions) (removal Removal, err error) {
	if !d.private {
		return removal, fmt.Errorf("only a private document has a recovery key: %w", crdt.ErrVersion)
	}
	a, err := d.archive(ctx)
	if err != nil {
		return removal, err
	}
	s := &state{shelf: newShelf(d.replica.store)}
	m := &amending{change: &change{state: s, key: key, now: uint64(time.Now().UnixMilli())}}
	err = d.study(func() (err error) {
		s.shelf.keep(a.Blocks...)
		if s.core, err = a.Open(commit.AuthorOf(key), s.shelf); err != nil {
			return err
		}
		if err := s.core.Unlock(key); err != nil {
			return err
		}
		if _, err := a.Import(s.core); err != nil {
			return err
		}
		m.core = s.core
		removal, err = m.recover(d.replica.Card(), o)
		return err
	})
	if err != nil || len(m.own) == 0 {
		return Removal{}, err
	}
	heads, err := s.core.Heads()
	if err != nil {
		return Removal{}, err
	}
	return removal, d.storeOwn(ctx, m.own, heads)
}

// recover makes a card's device an owner, and removes the lost one.
func (m *amending) recover(card commit.Card, o RecoverOptions) (Removal, error) {
	if m.core.Role(commit.AuthorOf(m.key)) != commit.Recovery {
		return Removal{}, fmt.Errorf("%w: it belongs to another document", ErrRecoveryKey)
	}
	before := roster(m.core.Devices())
	lost, err := before.lostOwner(card.Device, o)
	if err == nil {
		err = m.mergeHeads()
	}
	if err != nil {
		return Removal{}, err
	}
	grants := []commit.Grant{{Card: card, Role: commit.Owner}}
	var x crdt.Removal
	switch {
	case lost != commit.Author{}:
		if x, err = target(m.core, lost, o.Device); err == nil {
			x.Cut = o.Cut
			err = revoke(m.core, m.amend, x, grants)
		}
	case m.core.Role(card.Device) < commit.Owner: // concurrent recoveries have left no owner
		err = m.amend(crdt.Amendment{Grants: grants})
	default:
		return Removal{}, nil
	}
	if err != nil {
		return Removal{}, err
	}
	removal := compare(before, m.core.Devices(), x)
	removal.Commit = m.last
	removal.Invited = roster(removal.Invited).filter(func(d crdt.Device) bool { return d.Card.Device != card.Device })
	return removal, cmp.Or(m.rekey(), m.supply())
}

// lostOwner returns whom a recovery by a device removes: zero if there is no other owner.
func (r roster) lostOwner(me commit.Author, o RecoverOptions) (commit.Author, error) {
	if o.Lost != (commit.Author{}) {
		return o.Lost, nil
	}
	owners := r.filter(func(m crdt.Device) bool { return m.Role == commit.Owner && m.Card.Device != me })
	switch {
	case len(owners) == 0 && len(o.Cut) > 0:
		return commit.Author{}, fmt.Errorf("a cut needs the key of the lost device, and no other owner is left: %w", crdt.ErrMember)
	case len(owners) == 0:
		return commit.Author{}, nil
	case len(owners) == 1, !o.Device && len(owners.of(owners[0].Card.Person)) == len(owners):
		return owners[0].Card.Device, nil
	}
	return commit.Author{}, fmt.Errorf("the document has %d owners; name the lost one: %w", len(owners), crdt.ErrMember)
}

// storeOwn adds commits that were made in a copy of the document.
func (d *Doc) storeOwn(ctx context.Context, blocks []block.Block, heads []crdt.Head) error {
	if err := d.enter(ctx); err != nil {
		return err
	}
	defer d.turn.release()
	c, err := d.step(ctx, func(c *change) error { return c.apply(blocks, heads) })
	if err == nil && len(c.report.Rejected) > 0 {
		return c.report.Rejected[0].Err
	}
	d.announceSoon()
	return err
}
