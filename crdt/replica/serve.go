package replica

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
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
	if s.Protocol() == wire.PrivateProtocol {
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
