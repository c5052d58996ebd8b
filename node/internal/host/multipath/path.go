package multipath

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// samplesPerTrip is how often the counters are read: a shallow queue fills and drains within a round trip.
	samplesPerTrip = 8
	// quietTime is how long a path is watched without traffic.
	quietTime = 5 * time.Second
	// bulkSize is how many bytes of blocks make a transfer worth a lane's handshake.
	bulkSize = 256 << 10
	// tcpTrips is how many round trips a TCP lane takes from its request, with one to spare.
	tcpTrips = 6
	// askPause is how long it takes until missing lanes are asked for again.
	askPause = 30 * time.Second
	// timeoutsMax is how many retransmissions in a row a lane may lose, as in a black hole for large packets.
	timeoutsMax = 4
	// drainTime is how long unused flows may take to send their last blocks. Later traffic on them is another protocol's.
	drainTime = 8 * time.Second
	// tellPause is how often the exchange hears that a path is still lossy.
	tellPause = time.Second
	// packetSize is the bytes of a full packet. Less is a keepalive or an acknowledgement, which measures no round trip.
	packetSize = 1200
)

// path is the way to one peer, while blocks are sent on it.
type path struct {
	main      network.Conn
	wasChosen atomic.Bool // for a write

	mu         sync.Mutex // guards the following fields
	flows      []*flow    // oldest first
	classifier classifier
	trial      trial
	plan       plan
	remedyAt   time.Time // when the plan last had the remedy
	size       int64     // bytes of blocks so far
	setDepth   func(int)
	activeAt   time.Time // of the last write or traffic
	sampledAt  time.Time // of the last traffic
	toldAt     time.Time // when the exchange last heard of its loss
	tcp, more  asked     // for a lane with BBR, and for lanes like the main connection
}

// asked is the state of a path's requests for lanes of one purpose.
type asked struct {
	at    time.Time
	kind  kind
	slots int64 // of Service.askBudget
}

func newPath(main network.Conn, stats connstats.Stats, t trial) *path {
	now := time.Now()
	p := &path{main: main, setDepth: func(int) {}, activeAt: now, sampledAt: now, classifier: newClassifier(), trial: t}
	p.tcp.kind, p.more.kind = overTCP, kindOf(main.RemoteMultiaddr())
	p.add(now, main, stats)
	p.plan = plan{use: slices.Clone(p.flows)}
	return p
}

func (p *path) add(now time.Time, c network.Conn, stats connstats.Stats) {
	socket := connstats.SocketOf(c)
	f := &flow{conn: c, kind: kindOf(c.RemoteMultiaddr()), hasBBR: socket != nil && socket.UseBBR()}
	f.onlyBBR = f.hasBBR && socket.DefaultsToBBR()
	f.update(now, stats)
	p.classifier.observe(now, f.kind, stats)
	p.flows = append(p.flows, f)
	p.setCongestionControl(f)
}

// rtt returns the round trip of the main connection without a queue.
func (p *path) rtt() time.Duration { return p.classifier.gauges[p.flows[0].kind].base() }

func (p *path) choose(size int, setDepth func(int)) route {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.size += int64(size)
	p.setDepth = setDepth
	p.activeAt = time.Now()
	f := p.plan.next()
	f.writes++
	return route{p, f}
}

// route implements exchange.Route.
type route struct {
	path *path
	flow *flow
}

func (r route) Conn() network.Conn { return r.flow.conn }

func (r route) Overtaken(left int) bool {
	r.path.mu.Lock()
	defer r.path.mu.Unlock()
	return r.path.plan.overtakes(time.Now(), r.flow, left)
}

func (r route) Done() {
	r.path.mu.Lock()
	defer r.path.mu.Unlock()
	r.flow.writes--
}

// run watches the path until it is quiet or closed.
func (p *path) run(ctx context.Context, l *lanes) {
	defer p.end(l)
	for !p.main.IsClosed() {
		p.mu.Lock()
		now := time.Now()
		p.step(ctx, l, now)
		depth, setDepth := p.plan.depth, p.setDepth
		quiet := now.Sub(p.activeAt)
		quietMax := netpath.Estimate{RTT: p.rtt()}.Timeout(quietTime)
		pause := max(rttMin, p.rtt()/samplesPerTrip, quiet/samplesPerTrip)
		p.mu.Unlock()

		setDepth(depth)
		if quiet > quietMax || !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

func (p *path) end(l *lanes) {
	p.mu.Lock()
	setDepth, t := p.setDepth, p.trial
	for _, f := range p.flows {
		if f.hasBBR {
			connstats.SocketOf(f.conn).UseDefault() // nobody watches it any more
		}
	}
	for _, a := range []asked{p.tcp, p.more} {
		if a.slots > 0 {
			l.askBudget[a.kind].Release(a.slots)
		}
	}
	p.mu.Unlock()
	setDepth(0)
	l.forget(p, t)
}

// step measures the path, makes a plan, and carries it out.
func (p *path) step(ctx context.Context, l *lanes, now time.Time) {
	mayHaveLanes := p.size >= bulkSize && p.more.kind != 0 && l.offered(p.main)
	if mayHaveLanes {
		p.findLanes(now, l.host.Network().ConnsToPeer(p.main.RemotePeer()))
	}

	before := p.trial.stage
	p.trial.step(now, p.sample(now))
	if t := p.trial; t.stage != before {
		l.log.Debug("path changed", "peer", p.main.RemotePeer(), "stage", t.stage.String(), "verdict", t.verdict, "rtt", p.rtt(),
			"plain_rate", int(t.plain.rate()), "plain_loss", t.plain.loss(), "remedy_rate", int(t.remedy.rate()), "remedy_loss", t.remedy.loss())
	}

	if main := p.flows[0]; main.kind == overQUIC {
		main.lag.observe(now, main.stats, p.rtt())
	}

	hadRemedy := p.plan.remedy
	p.plan = makePlan(now, p.trial.stage, p.flows)
	if p.plan.remedy {
		p.remedyAt = now
	}
	for _, f := range p.flows {
		if p.plan.remedy != hadRemedy {
			p.setCongestionControl(f)
		}
		if f.conn != p.main && f.stats.Timeouts >= timeoutsMax {
			l.tasks.Go(func() { liveness.CloseDead(l.host, f.conn) }) // its blocks are then sent again
		}
	}

	if mayHaveLanes {
		p.askForLanes(ctx, l, now)
	}
	if p.trial.stage == trying || p.trial.stage == resting {
		l.noteLoss(p.loss(now))
	}
	p.tellExchange(l, now)
}

// tellExchange reports a lossy path. Behind a policer, which ends the trial, the loss means that the link is full.
func (p *path) tellExchange(l *lanes, now time.Time) {
	lossy := p.trial.stage == trying || p.trial.stage == checking
	if !lossy || now.Sub(p.toldAt) < tellPause {
		return
	}
	select {
	case l.lossy <- p.main.RemotePeer():
		p.toldAt = now
	default:
	}
}

// findLanes adds the connections that run beside the main one, and removes the closed ones. Older connections may be
// left from before the peer's restart.
func (p *path) findLanes(now time.Time, conns []network.Conn) {
	p.flows = slices.DeleteFunc(p.flows, func(f *flow) bool { return f.conn != p.main && f.conn.IsClosed() })
	ip := p.main.RemoteMultiaddr()[0]
	for _, c := range conns[slices.Index(conns, p.main)+1:] {
		known := slices.ContainsFunc(p.flows, func(f *flow) bool { return f.conn == c })
		if known || c.IsClosed() || !c.RemoteMultiaddr()[0].Equal(&ip) {
			continue
		}
		if stats, ok := connstats.Of(c); ok {
			p.add(now, c, stats)
		}
	}
}

// sample measures all flows.
func (p *path) sample(now time.Time) sample {
	draining := !p.plan.remedy && now.Sub(p.remedyAt) < drainTime
	s := sample{mixed: p.plan.remedy && p.plan.isPlain()}
	for _, f := range p.flows {
		moved, queued := p.measure(now, f)
		s.tally = s.plus(moved)
		if !queued {
			s.unqueued += moved.lost
		}
		if draining && f != p.plan.use[0] && moved.sent >= packetSize {
			s.mixed = true
		}
	}
	s.rtt, s.lossy = p.rtt(), p.classifier.isLossy()

	if s.sent+s.lost >= packetSize {
		s.span = min(now.Sub(p.sampledAt), 2*s.rtt) // a longer pause says nothing of the path
		p.activeAt, p.sampledAt = now, now
	}
	return s
}

// measure returns the bytes that a flow has moved since the last call, and whether its loss came with a queue.
func (p *path) measure(now time.Time, f *flow) (moved tally, queued bool) {
	stats, ok := connstats.Of(f.conn)
	if !ok {
		return tally{}, false
	}

	moved = tally{sent: stats.Sent - f.stats.Sent, lost: stats.Lost - f.stats.Lost}
	if moved.sent+moved.lost >= packetSize {
		p.classifier.observe(now, f.kind, stats)
	}
	if moved.lost >= packetSize && !f.outage.explains(now, stats) {
		queued = p.classifier.lost(now, f.kind)
	}
	f.update(now, stats)

	// BBR's start overflows even a deep queue, which must not fail its trial. If that goes on, the path stops being lossy.
	if p.plan.remedy && p.classifier.hasDeepQueue(now, f.kind) {
		moved.lost = 0
	}
	return moved, queued
}

// setCongestionControl gives a flow BBR only as the remedy.
func (p *path) setCongestionControl(f *flow) {
	switch {
	case !f.hasBBR:
	case p.plan.remedy:
		connstats.SocketOf(f.conn).UseBBR()
	default:
		connstats.SocketOf(f.conn).UseDefault()
	}
}

// askForLanes asks for TCP as soon as a transfer begins, because the first loss would leave no time for its handshake.
// Further connections are the second choice.
func (p *path) askForLanes(ctx context.Context, l *lanes, now time.Time) {
	hasTCP := slices.ContainsFunc(p.flows, func(f *flow) bool { return f.kind == overTCP })
	forBBR := (p.tcp.slots == 0 || p.plan.remedy) && l.bbrAllowed()
	if !hasTCP && (forBBR || p.flows[0].lag.found) {
		p.ask(ctx, l, now, &p.tcp, 1)
	}
	awaitsTCP := !hasTCP && now.Sub(p.tcp.at) < tcpTrips*p.rtt()
	if p.plan.conns > len(p.flows) && !awaitsTCP {
		p.ask(ctx, l, now, &p.more, connsMax-len(p.flows))
	}
}

func (p *path) ask(ctx context.Context, l *lanes, now time.Time, a *asked, count int) {
	if now.Sub(a.at) < askPause {
		return
	}
	for a.slots < int64(count) && l.askBudget[a.kind].TryAcquire(1) {
		a.slots++
	}
	if a.slots > 0 {
		a.at = now
		l.ask(ctx, request{p.main, a.kind, min(count, int(a.slots))})
	}
}

func (p *path) loss(now time.Time) Loss {
	var sent, lost int64
	for _, f := range p.flows {
		sent += f.stats.Sent
		lost += f.stats.Lost
	}

	l := Loss{
		Peer: p.main.RemotePeer(), At: now, Share: float64(lost) / float64(max(1, sent+lost)), RTT: p.rtt(),
		BBR: p.plan.usesBBR(), Conns: len(p.plan.use),
	}
	if t := p.trial; t.stage == resting {
		l.Verdict, l.RemedyShare, l.RemedyRate = t.verdict, t.remedy.loss(), t.remedy.rate()
	}
	return l
}
