package redial

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

const (
	// switchesMax is how often a request is repeated on another connection.
	switchesMax = 3
	// switchTime is how far apart the two peers may see a punched connection replace a relayed one.
	switchTime = time.Second
	switchPoll = 20 * time.Millisecond
)

// Across calls request, and again if that fails because its connection to p was replaced by another: the old one was
// dead, or relayed and closed after its grace period, which earlier releases do not grant. Repeating the request must
// do no harm.
func Across(ctx context.Context, h host.Host, p peer.ID, request func() error) error {
	for n := 0; ; n++ {
		before := h.Network().ConnsToPeer(p)
		err := request()
		if err == nil || n == switchesMax || ctx.Err() != nil || !replaced(ctx, h, p, before, err) {
			return err
		}
	}
}

// replaced reports whether a request that failed with err should be repeated on another connection. before holds the
// connections that existed when the request began.
func replaced(ctx context.Context, h host.Host, p peer.ID, before []network.Conn, err error) bool {
	if len(before) > 0 && unsent(err) {
		return backoff.Sleep(ctx, switchTime) // the next attempt dials from the new address
	}

	// Repeat if an old connection has closed and another is open. While a direct connection may be replacing a relayed
	// one, wait up to switchTime for that to show.
	isOpen := func(c network.Conn) bool { return !c.IsClosed() }
	for end := time.Now().Add(switchTime); ; {
		now := h.Network().ConnsToPeer(p)
		lost := slices.ContainsFunc(before, network.Conn.IsClosed)
		if lost && slices.ContainsFunc(now, isOpen) {
			return true
		}

		switching := slices.ContainsFunc(before, relayed) && (lost || len(now) > 1)
		if !switching || time.Now().After(end) || !backoff.Sleep(ctx, switchPoll) {
			return false
		}
	}
}

// unsent reports whether the system has refused a datagram, as it does once our address is gone. QUIC then ends the
// connection at once, before another can replace it.
func unsent(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "write" && op.Addr != nil && op.Addr.Network() == "udp"
}

// Direct waits for hole punching if only a limited relay leads to a peer. The error is dialerr.ErrNoHole or that of ctx.
func Direct(ctx context.Context, h host.Host, p peer.ID) error {
	for end := time.Now().Add(PunchLimit(h, p)); h.Network().Connectedness(p) == network.Limited; {
		if time.Now().After(end) {
			return dialerr.ErrNoHole
		}
		if !backoff.Sleep(ctx, switchPoll) {
			return ctx.Err()
		}
	}
	return nil
}
