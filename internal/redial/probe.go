package redial

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

const (
	// QuietTime is how long a peer that owes data may be silent before it is probed. The transports' own timeouts
	// take 30 s and more.
	QuietTime = 2 * time.Second
	// A probe may take probeTime, or replacedTime if the peer has connected anew, and probeTrips round trips more.
	probeTime    = 4 * time.Second
	replacedTime = time.Second
	probeTrips   = 4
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

func heardSince(h host.Host, c network.Conn, t time.Time) bool {
	v, _ := h.Peerstore().Get(c.RemotePeer(), heardKey)
	last, ok := v.(arrival)
	return ok && last.conn == c.ID() && last.at.After(t)
}

// Probe closes the connections to a peer that are dead. It sends nothing on one that has just carried data.
func Probe(ctx context.Context, h host.Host, p peer.ID) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for _, c := range h.Network().ConnsToPeer(p) {
		if !heardSince(h, c, time.Now().Add(-QuietTime)) {
			probes.Go(func() { closeIfDead(ctx, h, c, probeTime) })
		}
	}
}

// closeIfDead reports whether it has closed the connection. A refused stream is a sign of life too.
func closeIfDead(ctx context.Context, h host.Host, c network.Conn, limit time.Duration) bool {
	began := time.Now()
	probe, cancel := context.WithTimeout(ctx, limit+probeTrips*h.Peerstore().LatencyEWMA(c.RemotePeer()))
	defer cancel()
	if greet(probe, c) == nil {
		Heard(h, c)
		return false
	}
	if probe.Err() == nil || ctx.Err() != nil || heardSince(h, c, began) {
		return false
	}
	_ = c.Close() // the peer cannot be told
	return true
}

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

// Watch probes the older connections of each peer that connects anew, until ctx ends. The peer may have given them
// up during an outage, and libp2p would still prefer them for new streams.
func Watch(ctx context.Context, h host.Host) {
	type pair struct{ old, fresh network.Conn }
	replaced := make(chan pair, replacedMax)
	notice := &network.NotifyBundle{ConnectedF: func(n network.Network, fresh network.Conn) {
		for _, old := range n.ConnsToPeer(fresh.RemotePeer()) {
			if time.Since(old.Stat().Opened) > QuietTime && old != fresh {
				select {
				case replaced <- pair{old, fresh}:
				default: // the transport's timeout ends it
				}
			}
		}
	}}
	h.Network().Notify(notice)
	defer h.Network().StopNotify(notice)
	var probes sync.WaitGroup
	defer probes.Wait()
	for slots := make(chan struct{}, replacedMax); ; {
		select {
		case <-ctx.Done():
			return
		case r := <-replaced:
			slots <- struct{}{}
			probes.Go(func() {
				defer func() { <-slots }()
				closeIfDead(ctx, h, r.old, replacedTime)
				// libp2p punches no hole while it has a direct connection. The peer's next dial starts a punch.
				if r.old.IsClosed() && !relayed(r.old) && relayed(r.fresh) && r.fresh.Stat().Direction == network.DirInbound {
					_ = r.fresh.Close()
				}
			})
		}
	}
}

func relayed(c network.Conn) bool {
	return slices.ContainsFunc(c.RemoteMultiaddr(), func(part ma.Component) bool { return part.Code() == ma.P_CIRCUIT })
}
