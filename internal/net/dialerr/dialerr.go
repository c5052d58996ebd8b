// Package dialerr classifies libp2p dial errors (connection refused, timeout, NAT without a relay, failed hole punching,
// wrong pre-shared key) and gives each class a description and a remedy. It dials nothing itself.
//
// Invariant: an unrecognised error is Unknown, never a guess.
package dialerr

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Cause is why a peer, or one of its addresses, could not be reached.
type Cause string

// The causes. Their values appear in JSON and must not change.
const (
	Unknown   Cause = "unknown"
	Refused   Cause = "refused"       // nothing listens on the port
	Silent    Cause = "no answer"     // the dial timed out
	Router    Cause = "router"        // the peer has only private addresses: it is behind NAT
	Routers   Cause = "both routers"  // both the peer and this node are behind NAT
	Unrelayed Cause = "left relay"    // the relay is down, or the peer has no reservation there
	Limited   Cause = "limited relay" // hole punching failed, and the relay carries no content
	Key       Cause = "other key"     // the security handshake failed
	Stranger  Cause = "other peer"    // another peer answers there
	Banned    Cause = "banned"
	Filtered  Cause = "filtered"        // this node dials none of the peer's addresses
	Nowhere   Cause = "no address"      // no address is known
	Skipped   Cause = "not tried"       // this node cannot dial such an address, or has just done so
	NoWay     Cause = "no way"          // no route to the network
	Clock     Cause = "clock is behind" // of this machine

	Stalled      Cause = "handshake timed out"
	StalledOrKey Cause = "handshake timed out or other key" // a wrong key can make both sides wait for more bytes
	Dropped      Cause = "handshake cut"
	DroppedOrKey Cause = "handshake cut or other key" // the side that notices a wrong key first hangs up

	OwnFilter Cause = "own filter" // the address that the user has named is in this node's filters
	Rejected  Cause = "rejected"   // the peer closed the connection just after the handshake

	RelayFull   Cause = "relay full"   // the relay has no free circuit
	RelayDenies Cause = "relay denies" // the relay's policy excludes one of the two peers
)

// ErrNoHole means that only a limited relay leads to a peer, and hole punching has failed.
var ErrNoHole = errors.New("hole punching between the NAT routers failed, and the limited relay carries no content")

// Miss is an address at which a peer was not reached.
type Miss struct {
	Addr  ma.Multiaddr
	Cause Cause
}

// Misses returns the failed addresses that a dial's error lists.
func Misses(err error) []Miss {
	var list []Miss
	for _, d := range dials(err) {
		for _, t := range d.DialErrors {
			list = append(list, Miss{t.Address, ofAddr(t.Address, t.Cause)})
		}
	}
	return list
}

// dials returns the dial errors that err wraps. There may be several, from successive dials.
func dials(err error) []*swarm.DialError {
	if d, ok := err.(*swarm.DialError); ok {
		return []*swarm.DialError{d}
	}
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		return dials(e.Unwrap())
	case interface{ Unwrap() []error }:
		var all []*swarm.DialError
		for _, err := range e.Unwrap() {
			all = append(all, dials(err)...)
		}
		return all
	}
	return nil
}

// Of classifies a dial error.
func Of(err error) Cause {
	switch {
	case isBan(err):
		return Banned
	case isFiltered(err):
		return Filtered
	case errors.Is(err, swarm.ErrNoAddresses):
		return Nowhere
	case errors.Is(err, ErrNoHole):
		return Limited
	}
	if c := sum(Misses(err)); c != Unknown {
		return c
	}
	if timedOut(err) {
		return Silent
	}
	return Unknown
}

// isBan reports whether the gater has refused the peer itself. libp2p has the same error for one refused address.
func isBan(err error) bool {
	all := dials(err)
	if len(all) == 0 {
		return isGated(err)
	}
	return slices.ContainsFunc(all, func(d *swarm.DialError) bool { return isGated(d.Cause) })
}

// isFiltered reports whether the gater has left no address to dial.
func isFiltered(err error) bool {
	wasTried := func(d *swarm.DialError) bool { return !errors.Is(d.Cause, swarm.ErrNoGoodAddresses) }
	return isGated(err) && !slices.ContainsFunc(dials(err), wasTried)
}

func isGated(err error) bool { return errors.Is(err, swarm.ErrGaterDisallowedConnection) }

// byPriority returns the causes in order. An earlier one explains a dial, whatever happened at the other addresses.
func byPriority() []Cause {
	return []Cause{Clock, RelayFull, RelayDenies, Unrelayed, Key, Stalled, Dropped, Refused, Stranger, Silent, NoWay, Skipped}
}

// sum returns the one cause that best explains a dial of several addresses.
func sum(list []Miss) Cause {
	// Every machine has loopback addresses, so their failures count only if no other address was tried.
	seen := make(map[Cause]bool)   // at other addresses than loopback
	nearby := make(map[Cause]bool) // at loopback addresses
	private, public := false, false
	for _, m := range list {
		switch {
		case manet.IsIPLoopback(m.Addr):
			nearby[m.Cause] = true
			continue
		case maddr.IsRelayed(m.Addr):
			public = true
		case manet.IsPrivateAddr(m.Addr):
			private = true
		default:
			public = true
		}
		seen[m.Cause] = true
	}
	if len(seen) == 0 {
		seen = nearby
	}

	// A peer with only private addresses is behind NAT. Other homes use the same addresses, so a refusal or a wrong
	// peer ID there says nothing. A failed handshake does: it suggests that the peer was reached.
	if private && !public && !seen[Key] && !seen[Stalled] && !seen[Dropped] && !seen[Clock] {
		return Router
	}

	for _, c := range byPriority() {
		if seen[c] {
			return c
		}
	}
	return Unknown
}

// ofAddr classifies the failure at one address. The first matching case wins: a timeout during the handshake, for
// example, is Stalled and not Silent.
func ofAddr(a ma.Multiaddr, err error) Cause {
	text := err.Error() // libp2p has no types for some
	var stranger sec.ErrPeerIDMismatch
	switch {
	case errors.Is(err, swarm.ErrDialBackoff), errors.Is(err, swarm.ErrNoTransport), errors.Is(err, swarm.ErrDialToSelf), errors.Is(err, swarm.ErrDialRefusedBlackHole),
		isGated(err), errors.Is(err, context.Canceled):
		return Skipped
	case maddr.IsRelayed(a):
		return ofCircuit(err)
	case strings.Contains(text, "certificate has expired or is not yet valid"):
		return Clock
	case errors.As(err, &stranger), strings.Contains(text, "peer id mismatch"):
		return Stranger
	case errno.Is(err, errno.NetUnreachable):
		return NoWay
	case inHandshake(err) && timedOut(err):
		return Stalled
	case inHandshake(err) && (errors.Is(err, io.EOF) || errors.As(err, new(*net.OpError))):
		return Dropped
	case inHandshake(err): // bytes came, and made no sense
		return Key
	case errno.Is(err, errno.ConnRefused):
		return Refused
	case timedOut(err), errno.Is(err, errno.HostUnreachable):
		return Silent
	}
	return Unknown
}

// ofCircuit classifies a dial through a relay. libp2p gives the relay's status only as text.
func ofCircuit(err error) Cause {
	switch text := err.Error(); {
	case strings.Contains(text, "RESOURCE_LIMIT_EXCEEDED"):
		return RelayFull
	case strings.Contains(text, "PERMISSION_DENIED"):
		return RelayDenies
	case Of(err) == NoWay: // to the relay, which may lack this machine's address family
		return NoWay
	case len(dials(err)) == 0 && inHandshake(err) && timedOut(err): // with the peer, not with the relay
		return Stalled
	}
	return Unrelayed
}

func inHandshake(err error) bool {
	return strings.Contains(err.Error(), "failed to negotiate security protocol")
}

// timedOut reports whether a deadline or the system ended a dial. Timeout does not know Windows' numbers.
func timedOut(err error) bool {
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return true
	}
	return errors.Is(err, context.DeadlineExceeded) || errno.Is(err, errno.TimedOut)
}

// Denied reports whether the network has answered a dial, to say that the machine or its port is not there.
func Denied(err error) bool {
	return errno.Is(err, errno.ConnRefused) || errno.Is(err, errno.HostUnreachable)
}

// Gone reports whether the dial of a peer was Denied at another address than a loopback one, which every machine has.
func Gone(err error) bool {
	return anyAddr(err, func(t swarm.TransportError) bool { return Denied(t.Cause) && !manet.IsIPLoopback(t.Address) })
}

// Slow reports whether a peer has answered, but either side has given the handshake up. A QUIC listener does so
// silently, and sends a stateless reset when the dialler goes on to use the connection.
func Slow(err error) bool {
	_, isForgotten := errors.AsType[*quic.StatelessResetError](err)
	return isForgotten || Of(err) == Stalled
}

// Unanswered reports whether a dial has timed out, and the peer is not Gone.
func Unanswered(err error) bool {
	silent := timedOut(err) || anyAddr(err, func(t swarm.TransportError) bool { return timedOut(t.Cause) })
	return silent && !Gone(err)
}

// RelayUnanswered reports whether a dial through a relay has timed out. A relay that lacks the peer says so.
func RelayUnanswered(err error) bool {
	return anyAddr(err, func(t swarm.TransportError) bool { return maddr.IsRelayed(t.Address) && Unanswered(t.Cause) })
}

// anyAddr reports whether one of the failed addresses that a dial's error lists matches.
func anyAddr(err error, matches func(swarm.TransportError) bool) bool {
	return slices.ContainsFunc(dials(err), func(d *swarm.DialError) bool { return slices.ContainsFunc(d.DialErrors, matches) })
}

// From refines a cause by own, the addresses of this node's machine.
func (c Cause) From(own []ma.Multiaddr) Cause {
	if c == Router && !slices.ContainsFunc(own, manet.IsPublicAddr) {
		return Routers
	}
	if c == Stalled && !slices.ContainsFunc(own, maddr.IsQUIC) { // a node with a pre-shared key has no QUIC
		return StalledOrKey
	}
	if c == Dropped && !slices.ContainsFunc(own, maddr.IsQUIC) {
		return DroppedOrKey
	}
	return c
}
