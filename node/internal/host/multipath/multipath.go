// Package multipath keeps transfers fast on links that lose packets. QUIC's Reno and TCP's cubic take every loss for
// congestion, so 0.3 % of random loss leaves them a few percent of a long link. BBR ignores such loss, and several
// connections each back off alone.
//
// A sender watches the path to each peer that it sends blocks to. Beside the main connection it may ask for lanes:
// further libp2p connections between the same two addresses. While the path loses packets without a queue (loss.go),
// blocks go over TCP with BBR, or else over up to connsMax connections. That remedy stays only while it raises the
// rate without raising the loss, which it does not behind a policer or a shallow queue.
//
// Blocks also move to a TCP lane, without BBR, if QUIC leaves a long line idle (lag.go).
//
// Read trial.go and plan.go first, which decide; path.go measures and acts.
// lanes.go opens and closes lanes, and transports.go hands them to the host.
//
// Invariant: on any other path, new blocks take one connection with its usual congestion control. BBR
// would leave a download beside ours a tenth of a link with a shallow queue.
package multipath

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

const (
	// pathsMax is how many paths are watched at a time. With more downloaders, their connections fill the uplink together.
	pathsMax = 32
	// rttMin is the round trip below which any congestion control recovers from a loss in time.
	rttMin = 10 * time.Millisecond
	// restsMax is how many peers' failed trials are remembered between transfers.
	restsMax = 256
	// reportTime is how long LastLoss remembers a lossy path.
	reportTime = time.Hour
)

// Service watches the paths of one host. Lanes need the transports of its methods TCP and QUIC.
// Its methods are safe for concurrent use.
type Service struct {
	bulk       []protocol.ID
	log        *slog.Logger
	dialled    chan transport.CapableConn // lanes on their way to a listener
	newPaths   chan *path
	lossy      chan peer.ID
	dials      *rate.Limiter
	bbrAllowed func() bool

	// The lanes that this host has dialled, and those that it has asked for as a sender.
	dialBudget, askBudget budget

	mu        sync.Mutex // guards the following fields
	listening bool
	paths     map[network.Conn]*path // by main connection
	rests     map[peer.ID]trial      // of quiet paths, so that the next transfer does not try the remedy at once
	lastLoss  Loss
}

// New returns a service that does nothing until Run. Idle streams of the bulk protocols keep no lane open.
func New(log *slog.Logger, bulk ...protocol.ID) *Service {
	return &Service{
		bulk:       bulk,
		log:        log,
		dialled:    make(chan transport.CapableConn),
		newPaths:   make(chan *path, pathsMax),
		lossy:      make(chan peer.ID, pathsMax),
		dials:      rate.NewLimiter(dialRateMax, quicLanesMax),
		bbrAllowed: sync.OnceValue(connstats.BBRAllowed),
		dialBudget: newBudget(),
		askBudget:  newBudget(),
		paths:      make(map[network.Conn]*path),
		rests:      make(map[peer.ID]trial),
	}
}

// socketTransport is a transport of the node's user, whose connections may offer a connstats.TCP.
type socketTransport interface{ OffersSockets() bool }

// InUse reports whether a host listens through the service's transports, or through one that offers its sockets.
// Otherwise there is no point in Run.
func (s *Service) InUse(h host.Host) bool {
	if s.takesLanes() {
		return true
	}
	return slices.ContainsFunc(h.Network().ListenAddresses(), func(a ma.Multiaddr) bool {
		t, ok := patch.Transport(h, a).(socketTransport)
		return ok && t.OffersSockets()
	})
}

// takesLanes reports whether there is a listener that hands lanes to the host.
func (s *Service) takesLanes() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listening
}

// Run watches paths and opens lanes until ctx ends.
func (s *Service) Run(ctx context.Context, h host.Host) {
	l := &lanes{Service: s, host: h}
	defer l.tasks.Wait()
	requests := make(chan request, pathsMax)
	if s.takesLanes() {
		h.SetStreamHandler(protocolID, func(stream network.Stream) { l.readRequest(stream, requests) })
		defer h.RemoveStreamHandler(protocolID)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			l.open(ctx, r)
		case p := <-s.newPaths:
			l.tasks.Go(func() { p.run(ctx, l) })
		}
	}
}

// Choose implements exchange.Paths.
func (s *Service) Choose(main network.Conn, size int, setDepth func(int)) exchange.Route {
	p := s.pathOf(main)
	if p == nil {
		return nil
	}

	// The path's first plan would come after the end of a short first write, which the exchange takes for a fast path.
	if !p.wasChosen.Swap(true) {
		setDepth(1)
	}
	return p.choose(size, setDepth)
}

// Watch implements exchange.Paths.
func (s *Service) Watch(c network.Conn) {
	if connstats.SocketOf(c) != nil { // without lanes, BBR is the only remedy
		s.pathOf(c)
	}
}

// Lossy returns the channel for exchange.Options.LossyPaths.
func (s *Service) Lossy() <-chan peer.ID { return s.lossy }

// pathOf returns the path of a connection, and begins to watch it. It returns nil if that is not worthwhile.
func (s *Service) pathOf(main network.Conn) *path {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.paths[main]; p != nil {
		return p
	}
	if len(s.paths) == pathsMax || isLoopback(main) {
		return nil
	}
	stats, ok := connstats.Of(main)
	if !ok || stats.RTT < rttMin {
		return nil
	}
	p := newPath(main, stats, s.rests[main.RemotePeer()])
	delete(s.rests, main.RemotePeer())
	s.paths[main] = p
	s.newPaths <- p // it has room for all paths
	return p
}

// forget ends the watch of a path, whose trial was t.
func (s *Service) forget(p *path, t trial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.paths, p.main)

	maps.DeleteFunc(s.rests, func(_ peer.ID, old trial) bool { return time.Since(old.until) > holdMax })
	failed := t.stage == checking || t.stage == resting
	if failed && len(s.rests) < restsMax {
		s.rests[p.main.RemotePeer()] = t
	}
}

// Loss describes a path that lost packets without a queue.
type Loss struct {
	Peer  peer.ID
	At    time.Time
	Share float64 // of the sent bytes, 0 to 1
	RTT   time.Duration
	BBR   bool // blocks went over TCP with BBR
	Conns int  // that carried blocks

	// Set if BBR or further lanes have been given up:
	Verdict     Verdict
	RemedyShare float64 // of their bytes that were lost, 0 to 1
	RemedyRate  float64 // bytes/s that they delivered
}

// LastLoss returns the latest lossy path on which this host has sent blocks, if there was one within an hour.
func (s *Service) LastLoss() (_ Loss, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastLoss, time.Since(s.lastLoss.At) < reportTime
}

func (s *Service) noteLoss(l Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastLoss = l
}
