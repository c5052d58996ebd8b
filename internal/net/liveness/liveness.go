// Package liveness is the one judge of whether a connected peer is still there. It runs a [silence.Machine] for each
// peer, sends the only probe, and closes the connections that are dead. Other packages read the state with [Of], and
// say with [Expect] or [Check] that they wait. The states promise this, and [silence.State] has the details:
//
//	Moving  the peer has shown life within silence.QuietTime, though perhaps not on the caller's stream
//	Quiet   it is connected and silent, and nobody has asked: it may be idle or gone
//	Probed  it is silent, and has yet to answer a probe; its streams are intact, and Moving or Away follows in seconds
//	Away    it has no connection, so none of its streams will bring more
//
// So a peer that is Moving after it was Probed is reachable: if it still does not answer a request, the line is not the
// cause, unless other data fills it. Each connection is judged by itself, and a dead one fails its streams.
//
// The functions need no setup, and work on any libp2p host. Only Check blocks. Arrivals count if the muxer meters them, or
// if a stream is read through [netpath.Reader]. [Watch] adds the probes that nobody asks for.
package liveness

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// judgesKey names a host's judges in its peerstore, under its own ID.
const judgesKey = "p2pnode/liveness"

// Of returns the state of a peer. It makes a system call for each connection over TCP.
func Of(h host.Host, p peer.ID) silence.State {
	state, _ := judgesOf(h).step(h, p, silence.Event{Kind: silence.Look})
	return state
}

// Expect says that the caller waits for an answer of a peer and none comes, and returns the peer's state. A Quiet peer
// becomes Probed. A Moving one is left alone, so the caller repeats the call for as long as it waits; a connection has
// one probe at a time, however many call.
func Expect(h host.Host, p peer.ID) silence.State {
	state, _ := expect(h, p)
	return state
}

// Ask is Expect for a caller that would rather sit out an outage: the connection is closed only if a second one along
// the same path works, or where none can be tried, after as long a silence as would end an idle connection.
func Ask(h host.Host, p peer.ID) { judgesOf(h).step(h, p, silence.Event{Kind: silence.Ask}) }

// Check is Expect, and waits until the peer's dead connections are closed, or ctx ends.
func Check(ctx context.Context, h host.Host, p peer.ID) {
	_, verdicts := expect(h, p)
	for _, settled := range verdicts {
		select {
		case <-settled:
		case <-ctx.Done():
		}
	}
}

// expect probes a silent peer's relays too: the same outage may have killed the way to them.
func expect(h host.Host, p peer.ID) (_ silence.State, verdicts []<-chan struct{}) {
	all, e := judgesOf(h), silence.Event{Kind: silence.Expect}
	state, settled := all.step(h, p, e)
	if state == silence.Moving {
		return state, nil
	}
	for _, relay := range redial.RelaysOf(h.Peerstore().Addrs(p)) {
		_, settled := all.step(h, relay, e)
		verdicts = append(verdicts, settled)
	}
	return state, append(verdicts, settled)
}

// Hold has a relay probed every few seconds, until Release. A connection that dies with a NAT's mapping is then replaced
// before anybody needs it.
func Hold(h host.Host, relay peer.ID) { judgesOf(h).step(h, relay, silence.Event{Kind: silence.Hold}) }

// Release ends Hold.
func Release(h host.Host, relay peer.ID) {
	judgesOf(h).step(h, relay, silence.Event{Kind: silence.Release})
}

// Watch judges all connections of a host until ctx ends: those whose muxer's ping has no answer, and the older ones of a
// peer that connects again.
func Watch(ctx context.Context, h host.Host) {
	all := judgesOf(h)
	tell := func(kind silence.EventKind, c network.Conn) {
		all.step(h, c.RemotePeer(), silence.Event{Kind: kind, Conn: c.ID()})
	}
	h.SetStreamHandler(abandonedID, func(s network.Stream) {
		defer s.Close()
		tell(silence.Abandoned, s.Conn())
	})
	defer h.RemoveStreamHandler(abandonedID)

	notice := &network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) {
			if followsAbandoned(h, c) {
				go tellAbandoned(ctx, h, c)
			}
			tell(silence.Opened, c)
		},
		DisconnectedF: func(_ network.Network, c network.Conn) { tell(silence.Look, c) },
	}
	h.Network().Notify(notice)
	defer h.Network().StopNotify(notice)

	for _, c := range h.Network().Conns() {
		tell(silence.Look, c)
	}
	<-ctx.Done()
}

// judges holds the machines of one host that are not idle, so at most one for each peer that is connected or held.
type judges struct {
	mu     sync.Mutex // guards the following field, and its values
	byPeer map[peer.ID]*judge
}

// judgesOf makes a host's judges at their first use.
func judgesOf(h host.Host) *judges {
	v, _ := h.Peerstore().Get(h.ID(), judgesKey) // nil if there are none
	all, ok := v.(*judges)
	if !ok {
		all = &judges{byPeer: make(map[peer.ID]*judge)}
		_ = h.Peerstore().Put(h.ID(), judgesKey, all) // a peerstore on disk refuses it; callers then share no probe
	}
	return all
}

// judge drives the machine of one peer. It has no goroutine but those of its probes, which end with their connections.
type judge struct {
	all     *judges
	host    host.Host
	peer    peer.ID
	machine silence.Machine
	timer   *time.Timer
	probes  map[string]*probe // by connection
	settled chan struct{}     // closed at the next step that leaves the machine Settled
}

// step passes an event to a peer's machine. It returns the state, and a channel that is closed once the machine is Settled.
func (all *judges) step(h host.Host, p peer.ID, e silence.Event) (silence.State, <-chan struct{}) {
	all.mu.Lock()
	defer all.mu.Unlock()
	j := all.byPeer[p]
	if j == nil {
		j = &judge{all: all, host: h, peer: p, probes: make(map[string]*probe), settled: make(chan struct{})}
		all.byPeer[p] = j
	}
	settled := j.settled
	j.step(e)
	return j.machine.State(), settled
}

// step is called with the judges' mu held.
func (j *judge) step(e silence.Event) {
	conns := make(map[string]network.Conn)
	var readings []silence.Conn
	for _, c := range j.host.Network().ConnsToPeer(j.peer) {
		if !c.IsClosed() {
			conns[c.ID()], readings = c, append(readings, j.read(c))
		}
	}
	for _, a := range j.machine.Step(time.Now(), readings, e) {
		j.do(a, conns[a.Conn])
	}

	if j.machine.Settled() {
		close(j.settled)
		j.settled = make(chan struct{})
	}
	if j.timer != nil {
		j.timer.Stop()
	}
	if next := j.machine.Next(); !next.IsZero() {
		j.timer = time.AfterFunc(time.Until(next), j.look)
	}
	if j.machine.Idle() {
		delete(j.all.byPeer, j.peer)
	}
}

func (j *judge) look() { j.all.step(j.host, j.peer, silence.Event{Kind: silence.Look}) }

func (j *judge) read(c network.Conn) silence.Conn {
	path, stat, running := netpath.OfConn(j.host, c), c.Stat(), j.probes[c.ID()]
	return silence.Conn{
		ID: c.ID(), Opened: stat.Opened, Heard: path.Heard,
		Delay: path.Timeout(0), MinRTT: path.MinRTT,
		Moved:    running != nil && path.MovedSince(running.before),
		Reached:  running != nil && path.AcknowledgedSince(running.before),
		Pinged:   c.As(new(netpath.Meter)),
		Relayed:  maddr.IsRelayed(c.RemoteMultiaddr()),
		Relaying: running != nil && slices.ContainsFunc(c.GetStreams(), isCircuit),
		Inbound:  stat.Direction == network.DirInbound,
	}
}

func isCircuit(s network.Stream) bool {
	return s.Protocol() == proto.ProtoIDv2Hop || s.Protocol() == proto.ProtoIDv2Stop
}

// do carries out an action without waiting. c is nil for a connection that has closed.
func (j *judge) do(a silence.Action, c network.Conn) {
	running := j.probes[a.Conn]
	switch a.Kind {
	case silence.Probe:
		running = &probe{host: j.host, conn: c, began: time.Now(), before: netpath.OfConn(j.host, c)}
		j.probes[a.Conn] = running
		j.run(running, running.send)
	case silence.AwaitQueue:
		j.run(running, running.awaitQueue)
	case silence.AwaitPath:
		j.run(running, running.awaitPath)
	case silence.Stop:
		for _, cancel := range running.cancels {
			cancel()
		}
		delete(j.probes, a.Conn)
	case silence.CloseDead:
		go func() { CloseDead(j.host, c); j.look() }()
	case silence.Repunch:
		go c.Close()
	}
}

// run starts a part of a probe, and tells the machine its outcome unless the probe has been stopped.
func (j *judge) run(p *probe, part func(context.Context) silence.EventKind) {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancels = append(p.cancels, cancel)
	go func() {
		outcome := part(ctx)
		j.all.mu.Lock()
		defer j.all.mu.Unlock()
		if ctx.Err() == nil {
			j.step(silence.Event{Kind: outcome, Conn: p.conn.ID()})
		}
	}()
}
