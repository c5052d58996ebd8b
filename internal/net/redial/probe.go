package redial

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// QuietTime is how long a peer that owes data may be silent before it is probed. The transports' own timeouts
	// take 30 s and more.
	QuietTime = 2 * time.Second
	// A probe may take probeTime, or replacedTime if the peer has connected anew, and probeTrips round trips more.
	probeTime    = 4 * time.Second
	replacedTime = time.Second
	probeTrips   = 4
	// noteInterval is how often a Reader calls Heard at most.
	noteInterval = 200 * time.Millisecond
	// replacedMax is how many connections Watch probes at a time.
	replacedMax = 64

	// greeting opens multistream-select. Every libp2p peer answers it, whichever protocols it speaks.
	greeting = "\x13/multistream/1.0.0\n"
	// heardKey names a peer's last arrival in the peerstore, where all protocols of a host see it.
	heardKey = "p2pnode/heard"
)

type arrival struct {
	conn string
	at   time.Time
}

// Heard notes that data has arrived on a connection. On a slow line the answer to a probe queues behind that data.
func Heard(h host.Host, c network.Conn) {
	_ = h.Peerstore().Put(c.RemotePeer(), heardKey, arrival{c.ID(), time.Now()}) // without it the probe alone decides
}

// Reader reads from a stream, and calls Heard as data arrives.
func Reader(h host.Host, s network.Stream) io.Reader { return &reader{host: h, stream: s} }

type reader struct {
	host   host.Host
	stream network.Stream
	noted  time.Time
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.stream.Read(p)
	if n > 0 && time.Since(r.noted) > noteInterval {
		r.noted = time.Now()
		Heard(r.host, r.stream.Conn())
	}
	return n, err
}

func lastArrival(h host.Host, p peer.ID) arrival {
	v, _ := h.Peerstore().Get(p, heardKey) // nil if nothing has arrived
	last, _ := v.(arrival)
	return last
}

// HeardSince reports whether Heard was called for a peer after t.
func HeardSince(h host.Host, p peer.ID, t time.Time) bool { return lastArrival(h, p).at.After(t) }

func heardSince(h host.Host, c network.Conn, t time.Time) bool {
	last := lastArrival(h, c.RemotePeer())
	return last.conn == c.ID() && last.at.After(t)
}

// Probe closes the connections to a peer that are dead. It sends nothing to a peer that has just sent data. Otherwise
// it probes the peer's relays too: the same outage may have killed the way to them.
func Probe(ctx context.Context, h host.Host, p peer.ID) {
	lately := time.Now().Add(-QuietTime)
	if HeardSince(h, p, lately) {
		return
	}

	var probes sync.WaitGroup
	defer probes.Wait()
	for _, q := range append(relaysOf(h.Peerstore().Addrs(p)), p) {
		for _, c := range h.Network().ConnsToPeer(q) {
			if !heardSince(h, c, lately) {
				probes.Go(func() { closeIfDead(ctx, h, c, probeTime) })
			}
		}
	}
}

// closeIfDead closes a connection that is silent for limit after a probe. A refused stream is a sign of life too.
func closeIfDead(ctx context.Context, h host.Host, c network.Conn, limit time.Duration) {
	began := time.Now()
	before, _ := connstats.Of(c)
	probe, cancel := context.WithTimeout(ctx, limit+probeTrips*h.Peerstore().LatencyEWMA(c.RemotePeer()))
	defer cancel()

	if greet(probe, c) == nil {
		Heard(h, c)
		return
	}

	timedOut := probe.Err() != nil && ctx.Err() == nil
	if timedOut && !heardSince(h, c, began) && !movedSince(c, before) {
		_ = c.Close() // the peer cannot be told
	}
}

// movedSince reports whether a connection's transport has carried data that a probe may be queued behind. A dead one
// receives nothing, and can send only its congestion window.
func movedSince(c network.Conn, before connstats.Stats) bool {
	const packetSize = 1200 // bytes; the kernel of a stopped process still acknowledges the probe itself
	now, ok := connstats.Of(c)
	return ok && (now.Received-before.Received > packetSize || now.Sent-before.Sent > before.Window+16*packetSize)
}

// greet sends a probe: it opens a stream, writes the greeting and waits for the first byte of the answer.
func greet(ctx context.Context, c network.Conn) error {
	s, err := c.NewStream(network.WithAllowLimitedConn(ctx, "probe"))
	if err != nil {
		return err
	}
	reset := func() { _ = s.Reset() } // it fails only on a stream that has ended
	defer reset()
	defer context.AfterFunc(ctx, reset)()

	if _, err := io.WriteString(s, greeting); err != nil {
		return err
	}
	_, err = io.ReadFull(s, make([]byte, 1))
	return err
}

// Watch probes the older connections of each peer that connects again, until ctx ends. The peer may have abandoned them
// during an outage, and libp2p would still prefer them for new streams.
func Watch(ctx context.Context, h host.Host) {
	// libp2p's notification must not block, so it only queues the connections.
	type pair struct{ old, fresh network.Conn }
	queue := make(chan pair, replacedMax)
	notice := &network.NotifyBundle{ConnectedF: func(n network.Network, fresh network.Conn) {
		for _, old := range n.ConnsToPeer(fresh.RemotePeer()) {
			// A relayed connection that a direct one replaces has a grace period, however slow it is.
			if old != fresh && (!relayed(old) || relayed(fresh)) {
				select {
				case queue <- pair{old, fresh}:
				default: // the transport's timeout ends it
				}
			}
		}
	}}
	h.Network().Notify(notice)
	defer h.Network().StopNotify(notice)

	// Probe the queued connections, at most replacedMax at a time.
	var probes sync.WaitGroup
	defer probes.Wait()
	for slots := make(chan struct{}, replacedMax); ; {
		select {
		case <-ctx.Done():
			return
		case r := <-queue:
			slots <- struct{}{}
			probes.Go(func() {
				defer func() { <-slots }()
				retire(ctx, h, r.old, r.fresh)
			})
		}
	}
}

// retire closes an old connection if it is dead and a fresh one works.
func retire(ctx context.Context, h host.Host, old, fresh network.Conn) {
	greeted, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	if greet(greeted, fresh) != nil {
		return // a mere test of the path replaces nothing
	}

	limit := replacedTime
	if fresh.Stat().Opened.Sub(old.Stat().Opened) <= QuietTime {
		limit = probeTime // more likely, both peers have dialled at once
	}
	closeIfDead(ctx, h, old, limit)

	// libp2p punches no hole while it has a direct connection. The peer's next dial starts a punch.
	if old.IsClosed() && !relayed(old) && relayed(fresh) && fresh.Stat().Direction == network.DirInbound {
		_ = fresh.Close()
	}
}

func relayed(c network.Conn) bool { return maddr.IsRelayed(c.RemoteMultiaddr()) }
