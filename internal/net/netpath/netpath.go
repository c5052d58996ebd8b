// Package netpath estimates the path to a connected peer: its round trip, and whether bytes move on it. Every timeout
// that waits for a peer derives from this estimate, so that a slow line is not mistaken for a dead one.
//
// The package sends nothing and needs no setup, so it works on any host. It reads what the layers below have measured
// since the handshake: QUIC or the kernel's TCP, the muxer, and failing those the peerstore's latency and [Reader].
//
// Invariant: a peer can stretch a timeout only up to a limit, however it delays or trickles.
package netpath

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-yamux/v5"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

const (
	// RTTMax is the longest round trip that is believed. The fullest queues of modems hold about that much.
	RTTMax = 10 * time.Second
	// packetSize is the bytes of a full packet. Less is a keepalive or an acknowledgement.
	packetSize = 1200
)

// Estimate is the state of a path at one moment. The zero value is a path of which nothing is known.
type Estimate struct {
	// RTT is the round trip with the present queues, and MinRTT without them. Both are 0 if unknown.
	RTT, MinRTT time.Duration
	// Heard is when the muxer or a Reader last got bytes.
	Heard time.Time

	conns []reading
}

// reading holds the counters of one connection.
type reading struct {
	conn  network.Conn
	stats connstats.Stats
	heard time.Time
}

// Meter measures a connection above its transport. A connection may offer one through its As method.
type Meter interface {
	// RTT returns the round trip, or 0 if that is unknown.
	RTT() time.Duration
	// Heard returns when bytes last arrived.
	Heard() time.Time
}

// Of estimates the path to a peer over all connections. It does not block, and makes a system call for each over TCP.
func Of(h host.Host, p peer.ID) Estimate {
	var all Estimate
	for _, c := range h.Network().ConnsToPeer(p) {
		one := OfConn(h, c)
		all.RTT = max(all.RTT, one.RTT)
		all.MinRTT = leastKnown(all.MinRTT, one.MinRTT)
		if one.Heard.After(all.Heard) {
			all.Heard = one.Heard
		}
		all.conns = append(all.conns, one.conns...)
	}
	return all
}

// OfConn estimates the path of one connection.
func OfConn(h host.Host, c network.Conn) Estimate {
	stats, _ := connstats.Of(c) // zero if there are none
	above, heard := measureAbove(c)
	if last := LastHeard(h, c); last.After(heard) {
		heard = last
	}

	// The kernel sees only the way to a proxy that splits TCP, as satellite modems do.
	rtt := cmp.Or(max(stats.RTT, above), h.Peerstore().LatencyEWMA(c.RemotePeer()))
	rtt = min(rtt, RTTMax)
	least := leastKnown(cmp.Or(stats.MinRTT, stats.RTT), rtt)
	return Estimate{RTT: rtt, MinRTT: least, Heard: heard, conns: []reading{{c, stats, heard}}}
}

// measureAbove returns what a connection's muxer knows. yamux pings as soon as it starts.
func measureAbove(c network.Conn) (rtt time.Duration, heard time.Time) {
	var meter Meter
	if c.As(&meter) {
		return meter.RTT(), meter.Heard()
	}
	var session *yamux.Session
	if c.As(&session) {
		return session.RTT(), time.Time{}
	}
	return 0, time.Time{}
}

func leastKnown(a, b time.Duration) time.Duration { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// MovedSince reports whether the path has carried data in either direction since an earlier estimate. An answer may
// be queued behind that data.
func (e Estimate) MovedSince(before Estimate) bool {
	return slices.ContainsFunc(e.conns, func(now reading) bool { return now.movedSince(before.readingOf(now.conn)) })
}

// AcknowledgedSince reports whether the peer's kernel has confirmed any bytes since an earlier estimate. That shows a
// working path, but not a working peer. It is always false for other transports than Linux's TCP.
func (e Estimate) AcknowledgedSince(before Estimate) bool {
	return slices.ContainsFunc(e.conns, func(now reading) bool {
		return now.stats.Acknowledged > before.readingOf(now.conn).stats.Acknowledged
	})
}

// readingOf returns zero counters for a connection that is newer than the estimate.
func (e Estimate) readingOf(c network.Conn) reading {
	for _, r := range e.conns {
		if r.conn == c {
			return r
		}
	}
	return reading{}
}

func (r reading) movedSince(before reading) bool {
	now, then := r.stats, before.stats
	if r.heard.After(before.heard) || now.Received-then.Received > packetSize || now.Segments > then.Segments {
		return true
	}

	// A dead connection can still send its congestion window, and the kernel of a stopped process acknowledges requests.
	return now.Sent-then.Sent > then.Window+16*packetSize
}

const (
	// pieceTime is how long one piece of a write may occupy the path.
	pieceTime = 250 * time.Millisecond
	// pieceSizeMin keeps the headers of yamux and TLS below 1 %.
	pieceSizeMin = 4 << 10
	// piecesMin is how many pieces of a size a connection must have carried before it gets larger ones.
	piecesMin = 16
	// pieceSizeBlind is for a path of unknown rate. With yamux's header it is one TLS record.
	pieceSizeBlind = 16<<10 - 12
	// nearRTT is the round trip below which a path is taken to be fast.
	nearRTT = 5 * time.Millisecond
)

// PieceSize returns how many bytes, up to most, to write to a stream at a time. yamux makes a frame of each write, and
// hands only whole frames to the reader, to whom a large one on a slow line looks like silence.
func PieceSize(c network.Conn, most int) int {
	var session *yamux.Session
	if !c.As(&session) {
		return most
	}

	stats, counted := connstats.Of(c)
	rtt := cmp.Or(stats.RTT, session.RTT())
	if rtt < nearRTT {
		return most
	}
	if !counted {
		return min(pieceSizeBlind, most)
	}

	// A first window says nothing of the rate, so a piece is at most half a window.
	size := stats.Window * int64(pieceTime) / int64(max(rtt, 2*pieceTime))

	// A reset takes the unfinished frame with it, and some middleboxes reset every connection after a few bytes.
	size = min(size, stats.Sent/piecesMin)
	return int(min(max(size, pieceSizeMin), int64(most)))
}
