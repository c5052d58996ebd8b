package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// fetchWork fetches what the readers have, and a writer who is about to lose that role. Neither will repeat its edits.
func (d *publicDoc) fetchWork(ctx context.Context, who commit.Author) error {
	r := d.replica
	roles, _ := stored.Query(ctx, &d.stored, func(s *stored.State) map[commit.Author]commit.Role { return s.Core.Members() }) // the revocation reports any error
	mayRevoke := roles[r.author] == commit.Manage && who != r.author
	if !mayRevoke || roles[who] < commit.Write || !r.station.Online() {
		return nil
	}

	_, dials := r.o.Topics.(Introducer) // otherwise the program decides which peers are connected
	var members []catchup.Member
	for device, role := range roles {
		if device == who || role == commit.Read {
			members = append(members, &publicHolder{doc: d.carrier, peer: roster.Peer(device), dials: dials, leaves: device == who})
		}
	}

	// Most readers have no role. The leaving member could pose as any number of them, so they get what is left of its time.
	var others []catchup.Member
	for _, id := range r.station.Host.Network().Peers() {
		device, _ := roster.Device(id) // the zero Author has no role
		if d.carrier.Proven().Has(id) && roles[device] == commit.None {
			others = append(others, &publicHolder{doc: d.carrier, peer: id, leaves: true})
		}
	}

	c := catchup.New()
	c.Ask(ctx, members)
	c.Ask(ctx, others)
	err := c.Fetch(ctx, []commit.ID{d.id})
	if c.Lacks(d.id) {
		r.departures.WarnMissed(d.id)
	}
	return err
}

// publicHolder is a peer that has a public document. It implements catchup.Member.
// Such a peer reports no version, so each is pulled.
type publicHolder struct {
	doc    *carrier.Doc
	peer   peer.ID
	dials  bool
	leaves bool
}

func (h *publicHolder) Leaves() bool { return h.leaves }

func (h *publicHolder) Differs(commit.ID) (wire.Digest, bool) { return wire.Digest{}, true }

// KeepAlive has no message to send. Dial restores a connection that was closed meanwhile.
func (h *publicHolder) KeepAlive(context.Context) {}

func (h *publicHolder) isConnected() bool { return redial.Connected(h.doc.Station().Host, h.peer) }

func (h *publicHolder) Dial(ctx context.Context) (restored bool) {
	at := h.doc.Station()
	if !h.dials || !at.Online() || h.isConnected() {
		return false
	}
	_ = redial.Dial(ctx, at.Host, peer.AddrInfo{ID: h.peer}) // the connection shows the outcome
	_ = redial.Direct(ctx, at.Host, h.peer)
	return h.isConnected()
}

func (h *publicHolder) Ask(ctx context.Context) (online bool) {
	liveness.Check(ctx, h.doc.Station().Host, h.peer)
	h.Dial(ctx)
	return h.isConnected()
}

func (h *publicHolder) Pull(ctx context.Context, _ commit.ID) (moved bool, err error) {
	switch {
	case !h.doc.Station().Online():
		return false, fmt.Errorf("%w: %w", catchup.ErrFinal, netswitch.ErrOffline)
	case !h.isConnected():
		return false, errors.New("the connection has closed")
	}

	moved, err = h.doc.From(h.peer, nil).PullToEnd(ctx)
	isOffline := !moved && catchup.IsRefusal(err) && !station.IsBusy(err) && h.isConnected()
	switch {
	case station.IsDenied(err): // it lacks the document
		return moved, nil
	case isOffline, catchup.IsFinal(err):
		return moved, fmt.Errorf("%w: %w", catchup.ErrFinal, err)
	}
	return moved, err
}
