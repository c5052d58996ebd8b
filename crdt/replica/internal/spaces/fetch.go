package spaces

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
)

// ErrStaleBase means that a member has sent a compacted history that the ticket does not confirm.
var ErrStaleBase = errors.New("its compacted history lacks changes of membership that the ticket names; try again when the issuer is online")

// FetchesMax is how many documents of a workspace are fetched at once. It leaves a slot for one that the user opens.
const FetchesMax = syncer.PullsMax - 1

var (
	errNoSupplier = fmt.Errorf("%w: no connected member or keeper has the whole document for this device yet; try again when a manager is online, or after a recovery settle the workspace with its key", stream.ErrUnreachable)
	ErrForeign    = fmt.Errorf("%w: the entry names a document of another workspace or recovery key", store.ErrUnknown)
)

// await returns a listed document, which it fetches unless it is here.
func (w *Workspace) await(ctx context.Context, id commit.ID) (*stored.Doc, error) {
	err := retry.Do(ctx, membersync.BriefTime, func(err error) bool { return err == errNoSupplier }, func() error {
		err := w.fetch(ctx, id)
		if err == errNoSupplier {
			w.index.spaces.mesh.DialSoon(w.index.mesh.Circle())
		}
		return err
	})
	if d := w.space.doc(id); d != nil && (err == nil || errors.Is(err, stored.ErrRemoved)) {
		return d.stored, nil
	}
	if d := w.index.spaces.docs.Lookup(id); d != nil && d.Damage() != nil { // as Replica.Open does, so that it can be rebuilt
		return d, d.Damage()
	}
	return nil, cmp.Or(err, ErrForeign)
}

// lacks reports whether a listed document, or this device's role in it, has yet to arrive.
func (w *Workspace) lacks(ctx context.Context, id commit.ID) bool {
	if d := w.local(ctx, id); d != nil {
		return !d.isWhole()
	}
	return !w.space.isForeign(id)
}

// suppliers returns the connected members: first this device's inviter and the higher roles, which can grant a missing
// role at once, and last the keepers.
func (w *Workspace) suppliers() []peer.ID {
	members := slices.Clone(w.Team().Members)
	me, _ := members.Find(w.index.set.Author)
	rank := func(m crdt.Device) commit.Role {
		switch {
		case m.Keeper:
			return commit.None
		case m.Card.Device == me.By:
			return commit.Recovery
		}
		return m.Role
	}
	slices.SortStableFunc(members, func(a, b crdt.Device) int { return cmp.Compare(rank(b), rank(a)) })
	return members.Connected(w.index.station.Host)
}

// fetch gets a listed document from the first supplier that has it, unless it is here.
func (w *Workspace) fetch(ctx context.Context, id commit.ID) error {
	if !w.lacks(ctx, id) {
		return nil
	}
	if err := cmp.Or(w.index.stored.Alive(), w.index.stored.CheckRemoved()); err != nil {
		return err
	}
	if !w.index.station.Online() {
		return fmt.Errorf("it has not been fetched yet: %w", netswitch.ErrOffline)
	}

	err := errNoSupplier
	denials := 0
	for _, p := range w.suppliers() {
		if refusal := membersync.CheckOffer(ctx, w.index.station, p, id, nil); refusal != nil {
			if station.IsDenied(refusal) {
				denials++
			}
			continue
		}
		err = w.fetchFrom(ctx, p, id, nil)
		if err == nil {
			return w.space.doc(id).SetArrived(ctx)
		}
		if errors.Is(err, ErrForeign) {
			return err
		}
		if station.IsDenied(err) { // since its offer, it has dropped the document or heard of this device's removal
			err = errNoSupplier
		}
	}

	// No member has the whole if, say, its creator was removed while sending it. The parts merge by ordinary sync.
	d := w.space.doc(id)
	if d.IsArriving() && d.granted.Load() && denials == w.index.mesh.Circle().Len() {
		return d.SetArrived(ctx)
	}
	return err
}

// fetchFrom gets a listed document from one member. For signer, see carrier.Doc.Request.
func (w *Workspace) fetchFrom(ctx context.Context, p peer.ID, id commit.ID, signer ed25519.PrivateKey) error {
	return w.index.spaces.docs.Obtain(ctx, id, func(d *Doc, isNew bool) error {
		before := w.index.station.Host.Network().ConnsToPeer(p)
		err := d.carrier.Fetch(ctx, signer, peer.AddrInfo{ID: p})
		if err != nil && ctx.Err() == nil && d.carrier.HasLost(p, before, err) {
			err = fmt.Errorf("%w: %w", stream.ErrUnreachable, err)
		}
		if isNew { // also after a failure: a part may have arrived
			return cmp.Or(w.checkFetched(context.WithoutCancel(ctx), d, p), err)
		}
		return err
	})
}

// checkFetched refuses a document of another workspace, and a keeper's base from before a removal, which the removed
// member may have forged.
func (w *Workspace) checkFetched(ctx context.Context, d *Doc, from peer.ID) error {
	if w.local(ctx, d.id) == nil {
		if w.space.isForeign(d.id) {
			return ErrForeign
		}
		return nil // nothing has arrived
	}
	team := w.Team()
	device, _ := roster.Device(from)
	supplier, _ := team.Members.Find(device)
	return d.stored.Use(ctx, func(s *stored.State) error {
		if supplier.Keeper && s.Core.Compacted() && reviewBy(s, team).LacksRemoval() {
			return ErrStaleBase
		}
		return nil
	})
}
