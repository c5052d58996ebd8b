package exchange

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/web"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// protocols are the versions of bitswap, the best first.
var protocols = []protocol.ID{wire.Protocol120, wire.Protocol110, wire.Protocol100}

// Protocols returns the supported protocols, preferred first.
func Protocols() []protocol.ID { return slices.Concat(swarmProtocols, protocols) }

// refresh makes the loop recheck whether a peer is connected, and which protocols it speaks.
type refresh struct{ peer peer.ID }

// arrival is an event that brings blocks. size bytes of Exchange.unsaved are held for them.
type arrival struct {
	event  any
	size   int64
	buffer *recycle.Buffer // of a leaf, which the engine delivers at once or never
}

// ofSession is an event of a session. It is dropped if the session has ended, since nothing would free its state.
type ofSession struct {
	id    uint64
	event fetch.Event
}

// driver is the state of the loop; only the loop touches it. It holds the engine, and the streams and goroutines that
// carry out its actions.
type driver struct {
	x      *Exchange
	engine *engine.Engine

	bitswapPeers map[peer.ID]*bitswapPeer
	swarmPeers   map[peer.ID]*swarmPeer
	resting      map[peer.ID]*rest // former swarm peers

	finds  map[cid.Cid]context.CancelFunc
	gets   map[uint64]context.CancelFunc // by Seq
	writes map[uint64]write              // by Seq
	walks  map[skeleton.Key]brokenWalk

	nodeWaits map[chan<- struct{}]uint64 // the session of each AwaitNodes
	inquiries map[*inquiry]chan<- bool

	kept   int64           // bytes of the current arrival that were queued for the store
	buffer *recycle.Buffer // of the current arrival
}

func newDriver(x *Exchange) *driver {
	return &driver{
		x: x,
		engine: engine.New(engine.Options{
			Seed:           x.newSeed(),
			WritingSizeMax: int(memsize.Fit(servingSizeMax)),
			Search:         x.o.Finder != nil,
			Path:           x.path,
			Outsider:       x.o.Outsider,
			Clearance:      x.clearance(),
			MayServe:       x.o.MayServe,
		}),
		bitswapPeers: make(map[peer.ID]*bitswapPeer),
		swarmPeers:   make(map[peer.ID]*swarmPeer),
		resting:      make(map[peer.ID]*rest),
		finds:        make(map[cid.Cid]context.CancelFunc),
		gets:         make(map[uint64]context.CancelFunc),
		writes:       make(map[uint64]write),
		walks:        make(map[skeleton.Key]brokenWalk),
		nodeWaits:    make(map[chan<- struct{}]uint64),
		inquiries:    make(map[*inquiry]chan<- bool),
	}
}

// loop feeds the engine until Run ends.
func (d *driver) loop(ctx context.Context) {
	defer d.close()
	d.applyLimits(ctx)
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case in := <-d.x.inputs:
			d.handle(ctx, in)
		case <-d.x.changed.ready:
			d.reconsider(ctx)
		case p := <-d.x.o.LossyPaths:
			d.step(ctx, engine.PathLossy{Peer: p})
		case <-timer.C:
			d.step(ctx, engine.Wake{})
		}

		// Any input may have ended a wait, changed the brake's rate, or moved the engine's next deadline.
		d.endNodeWaits()
		d.x.brake.set(int64(d.engine.Uploads.BrakeRate()))
		if next := d.engine.Next(); next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(max(time.Until(next), 0))
		}
	}
}

// close ends all streams. The loop's context has ended, so nothing more is sent.
func (d *driver) close() {
	for _, p := range d.bitswapPeers {
		d.x.spawn(p.close)
	}
	for _, p := range d.swarmPeers {
		d.x.spawn(p.close)
	}
}

// async runs f outside the loop, and posts its result unless that is nil.
func (d *driver) async(ctx context.Context, f func() any) {
	d.x.spawn(func() {
		if in := f(); in != nil {
			d.x.post(ctx, in)
		}
	})
}

// handle takes an input. Most are events of the engine, and some of those end work of the driver's too.
func (d *driver) handle(ctx context.Context, in any) {
	switch in := in.(type) {
	case func(context.Context, *driver):
		in(ctx, d)
	case refresh:
		d.refresh(ctx, in.peer)
	case arrival:
		// The event's blocks may be queued for the store, which deliver counts in d.kept. Those bytes stay reserved
		// until their Put ends; the rest is free again at once.
		d.kept, d.buffer = 0, in.buffer
		d.handle(ctx, in.event)
		d.buffer = nil
		in.buffer.Release()
		d.x.unsaved.Release(in.size - d.kept)
	case ofSession:
		if e, ok := d.x.stillHolds(in); ok {
			d.step(ctx, e)
		}
	case fetch.Close:
		d.step(ctx, in)
		maps.DeleteFunc(d.walks, func(key skeleton.Key, _ brokenWalk) bool { return !d.engine.Downloads.Fetches(key) })
	case fetch.Found:
		delete(d.finds, in.Cid)
		d.step(ctx, in)
	case bitswap.Received:
		d.hearWants(in)
		d.step(ctx, in)
	case swarm.Served:
		delete(d.writes, in.Seq)
		d.step(ctx, in)
	case swarm.Loaded:
		d.loaded(ctx, in)
	case web.Got:
		delete(d.gets, in.Seq)
		d.step(ctx, in)
	default:
		d.step(ctx, in)
	}
}

// applyLimits passes the current bandwidth limits to the engine.
func (d *driver) applyLimits(ctx context.Context) {
	l := d.x.Limits()
	d.step(ctx, engine.Limits{Up: l.UpBytesPerSec, Down: l.DownBytesPerSec})
}

// changeLimits applies new limits, under which other peers may be near.
func (d *driver) changeLimits(ctx context.Context) {
	for _, p := range slices.Sorted(maps.Keys(d.bitswapPeers)) {
		d.refresh(ctx, p)
	}
	d.applyLimits(ctx)
}

// step feeds the engine an event and begins its actions. None of them steps the engine, which would overwrite the rest.
func (d *driver) step(ctx context.Context, event any) {
	for _, action := range d.engine.Step(time.Now(), event) {
		d.begin(ctx, action)
	}
}

func (d *driver) begin(ctx context.Context, action machine.Action) {
	x := d.x
	switch a := action.(type) {
	case machine.Report:
		x.report(a.Peer, a.Fault)
	case machine.Ban:
		d.ban(ctx, a.Peer)

	case fetch.Deliver:
		d.deliver(a)
	case fetch.Fail:
		x.fail(a)
	case fetch.Find:
		d.find(ctx, a)
	case fetch.StopFind:
		cancelIfRunning(d.finds, a.Cid)
	case fetch.Dial:
		d.async(ctx, func() any { return x.dial(ctx, a.Peer) })
	case fetch.Probe:
		d.probe(ctx, a.Peer)
	case fetch.Match:
		d.async(ctx, func() any { return x.match(ctx, a) })
	case fetch.Build:
		d.async(ctx, func() any { return x.build(ctx, a) })
	case fetch.Join:
		d.async(ctx, func() any { return x.join(ctx, a) })

	case bitswap.Send:
		d.send(ctx, a)
	case bitswap.Look:
		d.async(ctx, func() any { return x.look(ctx, a) })
	case bitswap.Recheck:
		x.Announce(a.Cids...)
	case bitswap.Serve:
		if p := d.bitswapPeers[a.Peer]; p != nil {
			d.async(ctx, func() any { return x.serve(ctx, p, a) })
		}
	case bitswap.Answer:
		d.answerInquiries(a)

	case swarm.Send:
		d.sendFrames(ctx, a)
	case swarm.Load:
		d.async(ctx, func() any { return x.load(ctx, a) })
	case swarm.Check:
		d.async(ctx, func() any { return x.check(ctx, a) })
	case swarm.ServeNodes:
		d.beginNodes(ctx, a)
	case swarm.Serve:
		d.beginLeaves(ctx, a)
	case swarm.ServeSlice:
		d.beginSlice(ctx, a)

	case web.Get:
		d.get(ctx, a)
	case web.Stop:
		cancelIfRunning(d.gets, a.Seq)
	}
}

func cancelIfRunning[K comparable](running map[K]context.CancelFunc, key K) {
	if cancel := running[key]; cancel != nil {
		cancel()
	}
}

// deliver hands a block on, and tags its sender so that the connection manager trims others first.
func (d *driver) deliver(a fetch.Deliver) {
	if d.x.failIfDenied(a.Block.Cid()) {
		return
	}
	b := received{Block: a.Block, buffer: d.buffer, mixed: a.Mixed}
	if a.Withheld {
		b.owners = a.Sessions
	}
	d.kept += d.x.deliver(b, a.From, a.Sessions)
	if p := d.bitswapPeers[a.From]; p != nil && !p.tagged {
		p.tagged = true
		d.x.host.ConnManager().TagPeer(a.From, connTag, connValue)
	}
}

// deliverStored hands out a block that has reached the store without the exchange, and withdraws the wants for it.
func (d *driver) deliverStored(ctx context.Context, b block.Block) {
	for _, w := range d.x.takeWaiting(b.Cid()) {
		d.step(ctx, fetch.Drop{Session: w.s.id, Cids: []cid.Cid{b.Cid()}})
		w.wake(result{b: b, unproven: true})
	}
}
