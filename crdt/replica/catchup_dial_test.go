package replica_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// longLine is a Locator whose dials of one peer are answered after a round trip, and complete after several more.
type longLine struct {
	dialOnly
	limits *redial.Limits
	to     peer.AddrInfo
	rtt    time.Duration
	trips  time.Duration
}

func (l longLine) Dial(ctx context.Context, who peer.AddrInfo, _ func(commit.ID) bool) error {
	if who.ID != l.to.ID {
		return redial.Dial(ctx, l.host, who)
	}

	const silence = 5 * time.Second
	_, err := l.limits.Dial(ctx, l.to.Addrs[0], who.ID, silence, func(ctx context.Context, answered func()) (transport.CapableConn, error) {
		if !backoff.Sleep(ctx, l.rtt) {
			return nil, ctx.Err()
		}
		answered()
		if !backoff.Sleep(ctx, l.trips*l.rtt) {
			return nil, ctx.Err()
		}
		return nil, l.host.Connect(ctx, l.to)
	})
	return err
}

// behindRouter is a network in which only a limited relay leads to one peer, until a hole punch connects it.
type behindRouter struct {
	network.Network
	relayed peer.ID
	until   time.Time // when the relay closes the circuit
}

func (n behindRouter) Connectedness(p peer.ID) network.Connectedness {
	state := n.Network.Connectedness(p)
	if p == n.relayed && state != network.Connected && time.Now().Before(n.until) {
		return network.Limited
	}
	return state
}

type hostBehindRouter struct {
	host.Host
	relayed peer.ID
	until   time.Time
}

func (h hostBehindRouter) Network() network.Network {
	return behindRouter{h.Host.Network(), h.relayed, h.until}
}

// puncher is a Locator whose dials of one peer reach only a relay, and start a hole punch.
type puncher struct {
	dialOnly
	to    peer.ID
	start func()
}

func (l puncher) Dial(ctx context.Context, who peer.AddrInfo, _ func(commit.ID) bool) error {
	if who.ID != l.to {
		return redial.Dial(ctx, l.host, who)
	}
	l.start()
	return dialerr.ErrNoHole
}

// returnUnconnected lets Bob work and leave while Ann is away, so that only Cem has that work. Ann then starts without a
// connection. wire may replace her new host, and returns her Locator.
func (o *office) returnUnconnected(wire func(ann *person, cem peer.AddrInfo) replica.Locator) {
	store := o.ann.quit()
	o.bob.work(1000, "acme/plan")
	o.bob.quit()

	o.ann = &person{l: o.lab, host: o.host(1), store: store, judge: new(reports)}
	o.ann.nic = o.nic
	o.ann.run(1, replica.Options{Locator: wire(o.ann, *host.InfoFromHost(o.cem.host))})
}

func overLongLine(rtt, trips time.Duration) func(*person, peer.AddrInfo) replica.Locator {
	return func(ann *person, cem peer.AddrInfo) replica.Locator {
		return longLine{dialOnly{ann.host}, redial.NewLimits(ann.host.Peerstore(), ann.host.ID()), cem, rtt, trips}
	}
}

func TestRemovalWaitsForASlowHandshake(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		o.returnUnconnected(overLongLine(3*time.Second, 5))
		o.ann.dismiss(o.bob, &o.key)
		o.ann.hasWork("acme/plan")
		o.ann.hasPending("")
	})
}

func TestRemovalWaitsForAHolePunch(t *testing.T) { testHolePunch(t, 3*time.Second) }

func TestRemovalWaitsForASecondHolePunch(t *testing.T) { testHolePunch(t, 25*time.Second) }

func testHolePunch(t *testing.T, succeedsAfter time.Duration) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		o.returnUnconnected(func(ann *person, cem peer.AddrInfo) replica.Locator {
			direct := ann.host
			ann.host = hostBehindRouter{direct, cem.ID, time.Now().Add(time.Hour)}
			punch := func() { must.Succeed(t, direct.Connect(o.ctx, cem)) }
			return puncher{dialOnly{direct}, cem.ID, sync.OnceFunc(func() { time.AfterFunc(succeedsAfter, punch) })}
		})
		o.ann.dismiss(o.bob, &o.key)
		o.ann.hasWork("acme/plan")
		o.ann.hasPending("")
	})
}

// The relay has shown that Cem is online. The removal goes on without him, and he brings the work later.
func TestWorkBehindAFailedHolePunchStays(t *testing.T) {
	for _, circuit := range []time.Duration{time.Hour, 3 * time.Second} {
		inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
			o.returnUnconnected(func(ann *person, cem peer.AddrInfo) replica.Locator {
				ann.host = hostBehindRouter{ann.host, cem.ID, time.Now().Add(circuit)}
				return puncher{dialOnly{ann.host}, cem.ID, func() {}}
			})
			o.ann.dismiss(o.bob, &o.key)
			o.ann.hasPending("")
			o.connect(o.cem, o.ann)
			o.ann.hasWork("acme/plan")
		})
	}
}

func TestWorkBehindAVerySlowHandshakeStays(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		o.returnUnconnected(overLongLine(4500*time.Millisecond, 8))
		o.ann.dismiss(o.bob, nil)
		o.connect(o.cem, o.ann)
		o.ann.hasWork("acme/plan")
	})
}
