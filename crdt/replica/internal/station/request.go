package station

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// refusal shows the layers below package replica the status in its exported error.
type refusal struct {
	error
	status wire.Status
}

func (r refusal) Unwrap() error { return r.error }

// Refusal returns a peer's status as an error.
func (s *Station) Refusal(by peer.ID, status wire.Status) error {
	return refusal{s.StatusError(by, status), status}
}

// HasStatus reports whether err is a refusal with this status.
func HasStatus(err error, status wire.Status) bool {
	r, ok := errors.AsType[refusal](err)
	return ok && r.status == status
}

// Exchange sends an encoded request. The caller must release the stream with the rest of the reply.
func (s *Station) Exchange(ctx context.Context, to peer.ID, id protocol.ID, request []byte) (*stream.Stream, wire.Status, error) {
	st, first, err := stream.Request(ctx, s.Host, to, id, request)
	if err != nil {
		return nil, 0, err
	}
	status, err := wire.StatusOf(first)
	if err != nil {
		st.Release()
		s.OnFault(to, fault.DocMalformed)
		return nil, 0, err
	}
	return st, status, nil
}

// IsBusy reports whether err is a refusal for lack of capacity, by the peer or by the resource
// manager of either side. The request is safe to repeat, and may succeed later.
func IsBusy(err error) bool {
	if HasStatus(err, wire.Busy) {
		return true
	}
	if reset, ok := errors.AsType[*network.StreamError](err); ok {
		return reset.ErrorCode == network.StreamResourceLimitExceeded || reset.ErrorCode == network.StreamRateLimited
	}
	return errors.Is(err, network.ErrResourceLimitExceeded)
}

// IsDenied reports whether err means that a peer lacks a private document, or denies that this device is a member.
func IsDenied(err error) bool {
	return HasStatus(err, wire.Unknown) || errors.Is(err, ErrRemoved)
}

// ErrRemoved is a refusal that has come with the proof of this device's removal.
var ErrRemoved = fmt.Errorf("%w: %w", crdt.ErrRole, stored.ErrRemoved)

// WithSlot calls f as one of the syncer.PullsMax requests that may be under way. A peer answers no more than that for
// one requester.
func (s *Station) WithSlot(ctx context.Context, f func() error) error {
	select {
	case s.pulls <- struct{}{}:
		defer func() { <-s.pulls }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// WithPeer connects to a peer and makes a request. It does both again if the request has found an earlier connection
// dead, as after the peer's crash and restart.
func (s *Station) WithPeer(ctx context.Context, p peer.AddrInfo, request func() error) error {
	earlier := s.Host.Network().ConnsToPeer(p.ID)
	attempt := func() error {
		if err := s.dial(ctx, p); err != nil {
			return err
		}
		return request()
	}
	err := attempt()
	if err != nil && ctx.Err() == nil && slices.ContainsFunc(earlier, network.Conn.IsClosed) {
		return attempt()
	}
	return err
}

func (s *Station) dial(ctx context.Context, p peer.AddrInfo) error {
	ctx, cancel := context.WithTimeout(ctx, supplierDialTime)
	defer cancel()
	return redial.Connect(ctx, s.Host, p)
}

// supplierDialTime is how long a member other than the ticket's issuer gets to accept a connection.
const supplierDialTime = 10 * time.Second
