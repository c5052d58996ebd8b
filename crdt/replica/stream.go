package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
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

// isBusy reports whether err is a refusal for lack of capacity, by the peer or by the resource
// manager of either side. The request had no effect, and may succeed later.
func isBusy(err error) bool {
	var answer *StatusError
	var reset *network.StreamError
	switch {
	case errors.As(err, &answer):
		return answer.Status == wire.Busy
	case errors.As(err, &reset):
		return reset.ErrorCode == network.StreamResourceLimitExceeded || reset.ErrorCode == network.StreamRateLimited
	}
	return errors.Is(err, network.ErrResourceLimitExceeded)
}

// withSlot calls f as one of the pullsMax requests that may be under way. A peer answers no more
// than that for one requester.
func (r *Replica) withSlot(ctx context.Context, f func() error) error {
	select {
	case r.pulls <- struct{}{}:
		defer func() { <-r.pulls }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
