package replica

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// handleStream answers a request while Run is active, and otherwise resets the stream.
func (r *Replica) handleStream(s network.Stream) {
	if !r.station.Lingering(func(ctx context.Context) { r.serve(ctx, s) }) {
		_ = s.Reset() // it fails only if the peer has reset the stream already
	}
}

// serve handles a stream that a peer has opened: a member's feed, or a single request about a document. A request is
// answered with Busy if too many are being served, in all or for that peer.
func (r *Replica) serve(ctx context.Context, s network.Stream) {
	st := stream.New(ctx, s)
	defer st.Stop()
	defer s.Close()
	respond := r.public.respond
	switch s.Protocol() {
	case spaces.FarewellProtocol:
		respond = r.respondToFarewell
	case wire.PrivateProtocol:
		respond = r.private.respond
		if r.mesh.ServeFeed(ctx, st) {
			return
		}
	}
	done, ok := r.station.TryServe()
	if !ok {
		st.Reply(wire.Busy)
		return
	}
	defer done()
	from := s.Conn().RemotePeer()
	if !r.station.TakeServeSlot(from) {
		st.Reply(wire.Busy)
		return
	}
	if d := respond(ctx, st, from); d != nil {
		d.carrier.RecordPeer(ctx, from) // it may wait for the disk, while the peer sends its next request
	}
}

// respondToFarewell answers a reader who leaves a workspace, and frees the peer's slot.
func (r *Replica) respondToFarewell(ctx context.Context, st *stream.Stream, from peer.ID) *Doc {
	defer r.station.ReleaseServeSlot(from)
	r.spaces.AnswerFarewell(ctx, st, from)
	return nil
}

// respond reads and answers a request of wire.PrivateProtocol, and frees the peer's slot.
// It returns the document if the peer is a member.
func (x *privateShelf) respond(ctx context.Context, st *stream.Stream, from peer.ID) *Doc {
	r := x.replica
	defer r.station.ReleaseServeSlot(from)
	data, err := st.Rest(wire.PrivateRequestSizeMax)
	var d *Doc
	switch {
	case err != nil || len(data) == 0:
		st.Abort()
		return nil
	case wire.Kind(data[0]) == wire.Compare:
		err = r.mesh.AnswerCompare(st, from, data)
	case wire.Kind(data[0]) == wire.Locate:
		err = r.mesh.AnswerLocate(st, from, data)
	default:
		var req wire.Request
		if req, err = wire.DecodePrivateRequest(data); err == nil {
			d = x.answer(ctx, st, from, req)
		}
	}
	if errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrLimit) {
		r.o.OnFault(from, fault.DocMalformed)
	}
	if err != nil {
		st.Abort()
	}
	return d
}

// answer answers a request about one document. Until the client is admitted, every failure looks as if the
// document were not here.
func (x *privateShelf) answer(ctx context.Context, st *stream.Stream, from peer.ID, req wire.Request) (member *Doc) {
	r := x.replica
	d := x.find(req.Topic)
	if d == nil || !proven.Verify(d.id, from, r.o.Host.ID(), req.Proof) {
		st.Reply(wire.Unknown)
		return nil
	}

	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()
	defer st.ReplyBusyIfLate()()

	// A peer that redeems a ticket is no member yet, so redeemCard does its own checks.
	err := d.stored.GuardPeer(ctx, from, func(ctx context.Context) error {
		if req.Kind == wire.Redeem {
			return d.redeemCard(ctx, st, from, req.Secret, req.Card)
		}
		if !d.members.Admit(ctx, st, from, req) {
			return nil
		}
		member = d.Doc
		r.set.Counts.Served.Add(1)
		switch req.Kind {
		case wire.Survey:
			if len(req.Ranges) == 0 && d.place.IsArriving() { // it asks whether the whole document is here
				st.Reply(wire.Unknown)
				return nil
			}
			return d.carrier.AnswerSurvey(ctx, st, req.Ranges)
		case wire.Push:
			return d.members.AnswerPush(ctx, st, from, req.Have)
		}
		return d.carrier.Send(ctx, st, from, req)
	})

	switch {
	case errors.Is(err, stream.ErrLate):
	case err != nil && member == nil && req.Kind != wire.Redeem:
		st.Reply(wire.Unknown)
	case err != nil:
		r.log.Info("serve document", "doc", d.id, "peer", from, "err", err)
		st.Abort()
	}
	return member
}
