package nat

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// pingEvery is how often a relay with a reservation is pinged. The keep-alives of QUIC and
	// yamux need 30 to 45 s to notice that a NAT has forgotten a connection.
	pingEvery = 5 * time.Second
	// pingTime is how long an answer may take on an idle connection.
	pingTime = 2 * time.Second
	// busyPingTime is how long it may take behind relayed data on a slow link.
	busyPingTime = 8 * time.Second
	// sideDialTime bounds one test of the path.
	sideDialTime = 3 * time.Second
	// youngTime is the age up to which a connection needs no check.
	youngTime = 3 * time.Second
	// checksMax is how many checks may wait, and how many may run.
	checksMax = 64
)

// linkChecker closes connections to relays that look open but carry nothing, as after the reboot of a NAT, a sleep or a new
// address. While such a connection exists libp2p opens streams on it, and dials no other.
type linkChecker struct {
	suspects chan peer.ID // relays to ping
}

func newLinkChecker() *linkChecker {
	return &linkChecker{suspects: make(chan peer.ID, checksMax)}
}

// suspect schedules checks of the connections to relays. It never blocks.
func (l *linkChecker) suspect(relays ...peer.ID) {
	for _, p := range relays {
		select {
		case l.suspects <- p:
		default:
		}
	}
}

// run makes the checks, one at a time for each connection, until ctx ends.
func (l *linkChecker) run(ctx context.Context, h host.Host) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	running, ended := make(map[network.Conn]bool), make(chan network.Conn, checksMax)
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-ended:
			delete(running, c)
		case p := <-l.suspects:
			for _, c := range directConns(h.Network(), p) {
				if !running[c] && len(running) < checksMax && time.Since(c.Stat().Opened) >= youngTime {
					running[c] = true
					tasks.Go(func() { checkRelay(ctx, h, c); ended <- c })
				}
			}
		}
	}
}

// checkRelay closes a connection that stays silent although a new one to the same address works. It does not close
// it during an outage: the connection may survive, and the relay would miss the close and go on using it.
func checkRelay(ctx context.Context, h host.Host, c network.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	var pinging sync.WaitGroup
	defer pinging.Wait()
	defer cancel()
	pinging.Go(func() { answers(ctx, c); cancel() }) // an answer or the end of the connection ends the check

	timeout := pingTime
	if slices.ContainsFunc(c.GetStreams(), isCircuit) {
		timeout = busyPingTime
	}
	before := netpath.OfConn(h, c)
	for wait := max(pingTime, before.Timeout(0)); backoff.Sleep(ctx, wait) && pathIsDown(ctx, h.Network(), c); wait = redialPauseMin {
		before = netpath.OfConn(h, c)
		timeout = pingTime // an outage explains the silence, not a queue
	}
	if backoff.Sleep(ctx, max(timeout, before.Timeout(0))) && !netpath.OfConn(h, c).MovedSince(before) {
		_ = c.Close()
	}
}

// pathIsDown reports whether a second connection along the path of c fails. It is false if none can be tried.
func pathIsDown(ctx context.Context, n network.Network, c network.Conn) bool {
	if c.Stat().Direction != network.DirOutbound {
		return false
	}
	side, err := sideDial(ctx, n, c.RemotePeer(), c.RemoteMultiaddr())
	if err == nil {
		_ = side.Close()
	}
	return err != nil && !errors.Is(err, errors.ErrUnsupported)
}

func isCircuit(s network.Stream) bool {
	return s.Protocol() == proto.ProtoIDv2Hop || s.Protocol() == proto.ProtoIDv2Stop
}

// answers reports whether a peer responds on a connection before ctx ends. A refusal of the ping is a response too.
func answers(ctx context.Context, c network.Conn) bool {
	s, err := c.NewStream(network.WithAllowLimitedConn(ctx, "ping"))
	if err == nil {
		defer s.Close()
		defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
		_ = multistream.SelectProtoOrFail(ping.ID, s) // one round trip
	}
	return ctx.Err() == nil && !c.IsClosed()
}

// sideDial makes a connection that the host does not learn of. The error is errors.ErrUnsupported if no transport
// can dial the address.
func sideDial(ctx context.Context, n network.Network, p peer.ID, at ma.Multiaddr) (transport.CapableConn, error) {
	s, ok := n.(*swarm.Swarm)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	t := s.TransportForDialing(at)
	if t == nil {
		return nil, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, sideDialTime)
	defer cancel()
	return t.Dial(ctx, at, p)
}
