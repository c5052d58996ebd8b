// Package connstats reads the counters of the transport below a libp2p connection, from quic-go or from the kernel's
// TCP, and sets a TCP socket's congestion control. It draws no conclusions from them.
package connstats

import (
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/quic-go/quic-go"
)

// Stats is the state of a connection's transport. Sizes are in bytes, and counts begin with the connection.
type Stats struct {
	RTT    time.Duration // smoothed
	Window int64         // the congestion window

	// MinRTT is the least round trip of any packet, and Jitter the mean deviation of round trips from RTT. Both are 0 for
	// TCP on other systems than Linux.
	MinRTT, Jitter time.Duration

	Sent     int64 // excludes Lost
	Lost     int64
	Received int64

	// Segments counts the packets that have brought data, also those that wait behind a lost one and are not yet in
	// Received. Only Linux's TCP reports it.
	Segments int64

	// Acknowledged is what the peer's kernel has confirmed. Only Linux's TCP reports it.
	Acknowledged int64

	// Timeouts is how many retransmissions in a row have gone unanswered. Only Linux's TCP reports it.
	Timeouts int
}

// Of returns the counters of a connection. There are none for a relayed one, or for other transports than QUIC and TCP.
func Of(c network.Conn) (_ Stats, ok bool) {
	if socket := SocketOf(c); socket != nil {
		return socket.Stats()
	}
	var q *quic.Conn
	if !c.As(&q) {
		return Stats{}, false
	}
	s := q.ConnectionStats()
	return Stats{
		RTT: s.SmoothedRTT, Window: int64(s.CongestionWindow),
		MinRTT: s.MinRTT, Jitter: s.MeanDeviation,
		Sent: int64(s.BytesSent - s.BytesLost), Lost: int64(s.BytesLost), Received: int64(s.BytesReceived),
	}, true
}

// TCP is the sending side of a TCP connection: the kernel's [Socket], which describes the methods, or a model of one.
type TCP interface {
	Stats() (_ Stats, ok bool)
	UseBBR() bool
	DefaultsToBBR() bool
	UseDefault()
}

// SocketOf returns the socket that a connection offers through its As method, or nil.
func SocketOf(c network.Conn) (s TCP) {
	c.As(&s)
	return s
}
