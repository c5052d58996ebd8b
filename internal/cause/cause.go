// Package cause says why a peer could not be reached, as somebody would who knows networks: what is
// wrong, and what to do. It reads the errors of libp2p's dials, and dials nobody itself.
//
// Invariant: what is not understood is Unknown, and never taken for something else.
package cause

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/errno"
)

// Cause is why a peer, or one of its addresses, could not be reached.
type Cause string

// The causes.
const (
	Unknown   Cause = "unknown"
	Refused   Cause = "refused"       // the machine is there, and the program is not
	Silent    Cause = "no answer"     // nothing came back
	Router    Cause = "router"        // it has private addresses only, which lead elsewhere from here
	Routers   Cause = "both routers"  // so has this node
	Unrelayed Cause = "left relay"    // its relay has no place for it any more, or is gone itself
	Limited   Cause = "limited relay" // which carries no more than it takes to punch a hole, and there is none
	Key       Cause = "other key"     // somebody answers who does not understand
	Stranger  Cause = "other peer"    // another peer answers there
	Banned    Cause = "banned"
	Nowhere   Cause = "no address"      // nobody knows one
	Skipped   Cause = "not tried"       // this node cannot dial such an address, or has just done so
	NoWay     Cause = "no way"          // this machine has no network that leads there
	Clock     Cause = "clock is behind" // of this machine
)

// ErrNoHole means that only a limited relay leads to a peer, and hole punching has failed.
var ErrNoHole = errors.New("the routers let no direct connection through, and the relay carries no data")

// Miss is an address at which a peer was not reached.
type Miss struct {
	Addr  ma.Multiaddr
	Cause Cause
}

// Misses are the addresses that a dial has tried, as its error names them.
func Misses(err error) []Miss {
	var list []Miss
	for _, d := range dials(err) {
		for _, t := range d.DialErrors {
			list = append(list, Miss{t.Address, ofAddr(t.Address, t.Cause)})
		}
	}
	return list
}

// dials are the dials of which an error tells: there may be several, one after the other.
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

// Of tells why a dial has failed.
func Of(err error) Cause {
	switch {
	case errors.Is(err, swarm.ErrGaterDisallowedConnection):
		return Banned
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

// telling orders the causes: those first that explain a dial, whatever became of other addresses.
func telling() []Cause {
	return []Cause{Clock, Unrelayed, Key, Refused, Stranger, Silent, NoWay, Skipped}
}

// sum is the cause that explains a dial with several addresses.
func sum(list []Miss) Cause {
	seen := make(map[Cause]bool)   // but for loopback addresses, which everybody has
	nearby := make(map[Cause]bool) // at these
	private, public := false, false
	for _, m := range list {
		switch {
		case manet.IsIPLoopback(m.Addr):
			nearby[m.Cause] = true
			continue
		case isRelayed(m.Addr):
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
	// Other homes have the same addresses: who refuses there, or answers under another name, says nothing.
	if private && !public && !seen[Key] && !seen[Clock] {
		return Router
	}
	for _, c := range telling() {
		if seen[c] {
			return c
		}
	}
	return Unknown
}

// ofAddr tells why one address did not lead to the peer.
func ofAddr(a ma.Multiaddr, err error) Cause {
	text := err.Error() // libp2p has no types for some
	var stranger sec.ErrPeerIDMismatch
	switch {
	case errors.Is(err, swarm.ErrDialBackoff), errors.Is(err, swarm.ErrNoTransport), errors.Is(err, swarm.ErrDialToSelf), errors.Is(err, swarm.ErrDialRefusedBlackHole),
		errors.Is(err, swarm.ErrGaterDisallowedConnection), errors.Is(err, context.Canceled):
		return Skipped
	case isRelayed(a):
		return Unrelayed
	case strings.Contains(text, "certificate has expired or is not yet valid"):
		return Clock
	case errors.As(err, &stranger), strings.Contains(text, "peer id mismatch"):
		return Stranger
	case errno.Is(err, errno.NetUnreachable):
		return NoWay
	case strings.Contains(text, "failed to negotiate security protocol"):
		return Key
	case errno.Is(err, errno.ConnRefused):
		return Refused
	case timedOut(err), errno.Is(err, errno.HostUnreachable):
		return Silent
	}
	return Unknown
}

// timedOut reports whether a deadline or the system ended a dial. Timeout does not know Windows' numbers.
func timedOut(err error) bool {
	var ne net.Error
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &ne) && ne.Timeout() || errno.Is(err, errno.TimedOut)
}

// From is the cause as it is for a node with these addresses of its own machine.
func (c Cause) From(own []ma.Multiaddr) Cause {
	if c == Router && !slices.ContainsFunc(own, manet.IsPublicAddr) {
		return Routers
	}
	return c
}

func isRelayed(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_CIRCUIT)
	return err == nil
}
