package redial

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// QuietTime is how long a peer that owes data may be silent before it is probed. The transports' own timeouts
	// take 30 s and more.
	QuietTime = 2 * time.Second
	// A probe may take probeTime, or replacedTime if the peer has connected anew, beyond the time of its path.
	probeTime    = 4 * time.Second
	replacedTime = time.Second
	// rebuildTrips is about how many round trips a new connection needs to reach the speed of the old one. A shorter
	// outage is cheaper to sit out.
	rebuildTrips = 20
	// replacedMax is how many connections Watch probes at a time.
	replacedMax = 64

	// greeting opens multistream-select. Every libp2p peer answers it, whichever protocols it speaks.
	greeting = "\x13/multistream/1.0.0\n"
)

// Probe closes the connections to a peer that are dead. It sends nothing to a peer that has just sent data. Otherwise
// it probes the peer's relays too: the same outage may have killed the way to them.
func Probe(ctx context.Context, h host.Host, p peer.ID) {
	lately := time.Now().Add(-QuietTime)
	if netpath.HeardSince(h, p, lately) {
		return
	}

	var probes sync.WaitGroup
	defer probes.Wait()
	for _, q := range append(relaysOf(h.Peerstore().Addrs(p)), p) {
		for _, c := range h.Network().ConnsToPeer(q) {
			if path := netpath.OfConn(h, c); !path.HeardSince(lately) {
				limit := max(path.Timeout(probeTime), rebuildTrips*path.MinRTT)
				probes.Go(func() { closeIfDead(ctx, h, c, limit) })
			}
		}
	}
}

// closeIfDead closes a connection that is silent after a probe, for limit and the time of this host's own queue. A
// refused stream is a sign of life too.
func closeIfDead(ctx context.Context, h host.Host, c network.Conn, limit time.Duration) {
	before, began := netpath.OfConn(h, c), time.Now()
	probe, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(limit, func() {
		awaitQueue(probe, h, c.RemotePeer(), began)
		cancel()
	})
	defer timeout.Stop()

	if greet(probe, c) == nil {
		netpath.Heard(h, c)
		return
	}

	timedOut := probe.Err() != nil && ctx.Err() == nil
	if timedOut && !netpath.OfConn(h, c).MovedSince(before) {
		abandon(h, c)
	}
}

// awaitQueue waits until an answer that a peer has sent by now must have arrived. A download from another peer can fill
// this host's line for seconds, which the round trip of an idle connection does not show. So it greets the peer that has
// sent data last, whose answer joins the same queue later. If none has sent any since the given time, there is no queue.
func awaitQueue(ctx context.Context, h host.Host, silent peer.ID, since time.Time) {
	var busy network.Conn
	for _, c := range h.Network().Conns() {
		if heard := netpath.LastHeard(h, c); c.RemotePeer() != silent && heard.After(since) {
			busy, since = c, heard
		}
	}
	if busy == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, netpath.RTTMax)
	defer cancel()
	_ = greet(ctx, busy) // only the time matters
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
	h.SetStreamHandler(abandonedID, func(s network.Stream) { closeAbandoned(h, s) })
	defer h.RemoveStreamHandler(abandonedID)

	// libp2p's notification must not block, so it only queues the work.
	queue := make(chan func(), replacedMax)
	enqueue := func(task func()) {
		select {
		case queue <- task:
		default: // the transport's timeout ends the old connection
		}
	}
	notice := &network.NotifyBundle{ConnectedF: func(n network.Network, fresh network.Conn) {
		if followsAbandoned(h, fresh) {
			enqueue(func() { tellAbandoned(ctx, h, fresh) })
		}
		for _, old := range n.ConnsToPeer(fresh.RemotePeer()) {
			// A relayed connection that a direct one replaces has a grace period, however slow it is.
			if old != fresh && (!relayed(old) || relayed(fresh)) {
				enqueue(func() { retire(ctx, h, old, fresh) })
			}
		}
	}}
	h.Network().Notify(notice)
	defer h.Network().StopNotify(notice)

	// Run the queued tasks, at most replacedMax at a time.
	var probes sync.WaitGroup
	defer probes.Wait()
	for slots := make(chan struct{}, replacedMax); ; {
		select {
		case <-ctx.Done():
			return
		case task := <-queue:
			slots <- struct{}{}
			probes.Go(func() {
				defer func() { <-slots }()
				task()
			})
		}
	}
}

// retire closes an old connection if it is dead and a fresh one works.
func retire(ctx context.Context, h host.Host, old, fresh network.Conn) {
	greeted, cancel := context.WithTimeout(ctx, netpath.OfConn(h, fresh).Timeout(probeTime))
	defer cancel()
	if greet(greeted, fresh) != nil {
		return // a mere test of the path replaces nothing
	}

	limit := replacedTime
	if fresh.Stat().Opened.Sub(old.Stat().Opened) <= QuietTime {
		limit = probeTime // more likely, both peers have dialled at once
	}
	closeIfDead(ctx, h, old, netpath.OfConn(h, fresh).Timeout(limit)) // the old estimate may date from before an outage

	// libp2p punches no hole while it has a direct connection. The peer's next dial starts a punch.
	if old.IsClosed() && !relayed(old) && relayed(fresh) && fresh.Stat().Direction == network.DirInbound {
		_ = fresh.Close()
	}
}

func relayed(c network.Conn) bool { return maddr.IsRelayed(c.RemoteMultiaddr()) }
