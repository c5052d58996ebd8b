package multipath

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/net/connstream"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// protocolID carries a request for lanes, of two bytes: their kind and their number. It has no answer.
const protocolID protocol.ID = "/p2pnode/lanes/1"

const (
	// connsMax is how many connections carry blocks to one peer. libp2p accepts eight from a peer.
	connsMax = 6
	// Each TCP lane takes an entry in the routers of both peers. QUIC lanes share that of the main connection.
	tcpLanesMax  = 6
	quicLanesMax = 20
	// dialRateMax is how many lanes a second all peers together can have this host dial, after a burst.
	dialRateMax = 1
	// A connection is idle if it moves less than idleSize bytes, which covers its keepalives, in idleTime, or on a
	// long path in the time of a slow start.
	idleTime = 10 * time.Second
	idleSize = 16 << 10
)

// kind is the transport of a lane.
type kind byte

const (
	overTCP  kind = 1
	overQUIC kind = 2
)

// kindOf returns the transport of an address, or 0 if no lane can use it.
func kindOf(a ma.Multiaddr) kind {
	switch {
	case maddr.IsPlainTCP(a):
		return overTCP
	case maddr.IsPlainQUIC(a):
		return overQUIC
	}
	return 0
}

// budget limits the lanes to all peers together.
type budget map[kind]*semaphore.Weighted

func newBudget() budget {
	return budget{overTCP: semaphore.NewWeighted(tcpLanesMax), overQUIC: semaphore.NewWeighted(quicLanesMax)}
}

// request is for count more lanes beside a main connection.
type request struct {
	main  network.Conn
	kind  kind
	count int
}

func (l *lanes) readRequest(s network.Stream, requests chan<- request) {
	defer s.Close()
	_ = s.SetReadDeadline(time.Now().Add(l.timeout(s.Conn()))) // it fails only on a stream that has ended
	var message [2]byte
	if _, err := io.ReadFull(s, message[:]); err != nil {
		return
	}
	select {
	case requests <- request{s.Conn(), kind(message[0]), int(message[1])}:
	default: // the budget could not serve so many
	}
}

// lanes is a Service while it runs.
type lanes struct {
	*Service
	host  host.Host
	tasks sync.WaitGroup
}

// timeout returns how long a request may take. A dial may take twice as long.
func (l *lanes) timeout(main network.Conn) time.Duration {
	return netpath.OfConn(l.host, main).Timeout(redial.AsideTime)
}

// offered reports whether the peer of a connection accepts lanes.
func (l *lanes) offered(main network.Conn) bool {
	id, _ := l.host.Peerstore().FirstSupportedProtocol(main.RemotePeer(), protocolID) // "" on an error
	return id != ""
}

// ask has lanes opened by the side that dialled the main connection, since the other may be unable to. It does not wait.
func (l *lanes) ask(ctx context.Context, r request) {
	if !Inbound(r.main) {
		l.open(ctx, r)
		return
	}
	l.tasks.Go(func() {
		if err := l.sendRequest(ctx, r); err != nil {
			l.log.Debug("ask for lanes", "peer", r.main.RemotePeer(), "err", err)
		}
	})
}

func (l *lanes) sendRequest(ctx context.Context, r request) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout(r.main))
	defer cancel()
	s, err := connstream.Open(ctx, r.main, protocolID)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	defer s.Close()
	_, err = s.Write([]byte{byte(r.kind), byte(r.count)})
	return err
}

// open dials as many of the requested lanes as the limits allow. It does not wait.
func (l *lanes) open(ctx context.Context, r request) {
	addr := l.address(r)
	if addr == nil {
		return
	}
	slots := l.dialBudget[r.kind]
	room := connsMax - len(l.host.Network().ConnsToPeer(r.main.RemotePeer()))
	if r.kind != kindOf(r.main.RemoteMultiaddr()) {
		room++ // it is to replace the others
	}
	for range min(r.count, room) {
		if !l.dials.Allow() || !slots.TryAcquire(1) {
			return
		}
		l.tasks.Go(func() {
			defer slots.Release(1)
			lane, err := l.dial(ctx, r.main, addr)
			if err != nil {
				l.log.Debug("open a lane", "peer", r.main.RemotePeer(), "err", err)
				return
			}
			l.closeWhenIdle(ctx, lane)
		})
	}
}

// address returns where to dial a lane, or nil. It has the IP address at which this host has dialled the peer, so a
// request cannot aim a dial at a third party.
func (l *lanes) address(r request) ma.Multiaddr {
	remote := r.main.RemoteMultiaddr()
	if Inbound(r.main) || kindOf(remote) == 0 || r.kind == 0 {
		return nil
	}
	known := l.host.Peerstore().Addrs(r.main.RemotePeer())
	for _, a := range slices.Insert(known, 0, remote) {
		if kindOf(a) == r.kind && a[0].Equal(&remote[0]) {
			return a
		}
	}
	return nil
}

// dial opens a lane, and hands it to the host.
func (l *lanes) dial(ctx context.Context, main network.Conn, addr ma.Multiaddr) (*dialledLane, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*l.timeout(main))
	defer cancel()
	c, err := redial.Aside(ctx, l.host.Network(), main.RemotePeer(), addr)
	if err != nil {
		return nil, err
	}
	if main.IsClosed() { // the lane must not undo a disconnection
		_ = c.Close()
		return nil, swarm.ErrConnClosed
	}
	lane := &dialledLane{c}
	select {
	case l.dialled <- lane:
		return lane, nil
	case <-ctx.Done():
		_ = c.Close()
		return nil, ctx.Err()
	}
}

// closeWhenIdle returns once a lane is closed, or has become the main connection.
func (l *lanes) closeWhenIdle(ctx context.Context, lane *dialledLane) {
	isOther := func(s network.Stream) bool { return !slices.Contains(l.bulk, s.Protocol()) }
	var before int64
	for backoff.Sleep(ctx, max(idleTime, slowStartTrips*netpath.Of(l.host, lane.RemotePeer()).MinRTT)) {
		conns := l.host.Network().ConnsToPeer(lane.RemotePeer())
		i := slices.IndexFunc(conns, func(c network.Conn) bool { return dialledLaneOf(c) == lane })
		if i <= 0 { // the oldest connection is the main one
			return
		}
		stats, ok := connstats.Of(conns[i])
		moved := stats.Sent + stats.Received
		if ok && moved-before < idleSize && !slices.ContainsFunc(conns[i].GetStreams(), isOther) {
			_ = conns[i].Close() // nothing is left to send
			return
		}
		before = moved
	}
}
