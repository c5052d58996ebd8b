package netpath

import (
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// noteInterval is how often a Reader calls Heard at most.
	noteInterval = 200 * time.Millisecond
	// heardKey names a peer's last arrival in the peerstore, where all protocols of a host see it.
	heardKey = "p2pnode/heard"
)

type arrival struct {
	conn string
	at   time.Time
}

// Heard notes that data has arrived on a connection. Some connections have no counters that would show it.
func Heard(h host.Host, c network.Conn) {
	_ = h.Peerstore().Put(c.RemotePeer(), heardKey, arrival{c.ID(), time.Now()}) // without it the transport's counters decide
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

// LastHeard returns when Heard was called for a connection, or zero if the peer's last arrival was on another.
func LastHeard(h host.Host, c network.Conn) time.Time {
	if last := lastArrival(h, c.RemotePeer()); last.conn == c.ID() {
		return last.at
	}
	return time.Time{}
}

// HeardSince reports whether the muxer or a Reader has got bytes on the path after t.
func (e Estimate) HeardSince(t time.Time) bool { return e.Heard.After(t) }
