package replica

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// StatusError is a peer's refusal of a request.
type StatusError struct {
	Peer   peer.ID
	Status wire.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("peer %s answers: %s", e.Peer, e.Status) }

// request sends a request about the document. It returns the status of the reply and the stream
// with the rest of it, which the caller must release.
func (d *Doc) request(ctx context.Context, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	r := d.replica
	req.Topic, req.Proof = wire.Topic(d.id), wire.Proof(d.id, r.o.Host.ID(), to)
	switch {
	case d.private:
		return d.requestPrivate(ctx, to, req)
	case req.Kind == wire.Hello:
		return r.exchange(ctx, to, wire.HelloProtocol, req.Append(nil))
	}
	return r.exchange(ctx, to, wire.Protocol, req.Append(nil))
}

// exchange sends the bytes of a request, and returns what request does.
func (r *Replica) exchange(ctx context.Context, to peer.ID, id protocol.ID, request []byte) (*stream.Stream, wire.Status, error) {
	st, first, err := stream.Request(ctx, r.o.Host, to, id, request)
	if err != nil {
		return nil, 0, err
	}
	status, err := wire.StatusOf(first)
	if err != nil {
		st.Release()
		r.o.Judge.Report(to, FaultMalformed)
		return nil, 0, err
	}
	return st, status, nil
}
