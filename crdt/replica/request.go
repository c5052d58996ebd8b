package replica

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// StatusError is a peer's refusal of a request.
type StatusError struct {
	Peer   peer.ID
	Status wire.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("peer %s answers: %s", e.Peer, e.Status) }

// request sends a request about the document. It returns the status of the reply and the stream with the rest of it,
// which the caller must release. For a private document a signer, unless nil, authorises it in place of the host's key.
func (d *Doc) request(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	r := d.replica
	req.Topic, req.Proof = wire.Topic(d.id), wire.Proof(d.id, r.o.Host.ID(), to)
	return d.version.sendRequest(ctx, signer, to, req)
}

// requestOK is request for which any status but OK is a *StatusError.
func (d *Doc) requestOK(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, error) {
	st, status, err := d.request(ctx, signer, to, req)
	if err == nil && status != wire.OK {
		st.Release()
		return nil, &StatusError{to, status}
	}
	return st, err
}

// exchange sends an encoded request. Its results are those of Doc.request.
func (r *Replica) exchange(ctx context.Context, to peer.ID, id protocol.ID, request []byte) (*stream.Stream, wire.Status, error) {
	st, first, err := stream.Request(ctx, r.o.Host, to, id, request)
	if err != nil {
		return nil, 0, err
	}
	status, err := wire.StatusOf(first)
	if err != nil {
		st.Release()
		r.o.OnFault(to, fault.DocMalformed)
		return nil, 0, err
	}
	return st, status, nil
}

// isBusy reports whether err is a refusal for lack of capacity, by the peer or by the resource
// manager of either side. The request is safe to repeat, and may succeed later.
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

// isDenied reports whether err means that a peer lacks a private document, or denies that this device is a member.
func isDenied(err error) bool {
	if answer, ok := errors.AsType[*StatusError](err); ok && answer.Status == wire.Unknown {
		return true
	}
	return errors.Is(err, errRemoved)
}

// withSlot calls f as one of the syncer.PullsMax requests that may be under way. A peer answers no more than that for
// one requester.
func (r *Replica) withSlot(ctx context.Context, f func() error) error {
	select {
	case r.pulls <- struct{}{}:
		defer func() { <-r.pulls }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
