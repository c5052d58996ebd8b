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
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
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
	buffer *recycle.Buffer // of a leaf, which the swarm machine delivers at once or never
}

// walked are verified nodes of a DAG.
type walked struct {
	event swarm.Walked
	nodes []block.Block
}

// driver is the state of the loop; only the loop touches it.
type driver struct {
	x            *Exchange
	swap         *swap.Machine
	swarm        *swarm.Machine
	upLimit      *flow.Pace     // shared by both machines
	downLimit    *flow.Appetite // shared by both machines
	uploads      *upload.Scheduler
	finds        map[cid.Cid]context.CancelFunc
	parked       map[uint64][]cid.Cid // by session: wants that wait until the swarm machine has decided its claims
	orders       map[uint64]swarm.Order
	restrictions map[uint64]swarm.Restrict // by session
	webs         map[uint64]*webFetch      // by session
	remotes      map[peer.ID]*remote       // peers that speak bitswap
	members      map[peer.ID]*member
	writes       map[uint64]write // by Seq
	walks        map[swarm.Key]brokenWalk
	resting      map[peer.ID]*rest // former members
	bitswapPeers map[peer.ID]*bitswapPeer
	nodeWaits    map[chan<- struct{}]uint64 // the session of each AwaitNodes
	inquiries    map[*inquiry]chan<- bool
	kept         int64           // bytes of the current arrival that were queued for the store
	buffer       *recycle.Buffer // of the current arrival
	after        []func()        // see later
}

// newDriver builds the state machines of both protocols, for Run. They share one upload scheduler and the bandwidth
// limits, since they share the node's link.
func newDriver(x *Exchange) *driver {
	pace, appetite := new(flow.Pace), new(flow.Appetite)
	uploads := upload.New(upload.Options{Pace: pace, WritingSizeMax: int(memsize.Fit(servingSizeMax))})
	swarms := swarm.New(swarm.Options{
		Seed: x.newSeed(), Uploads: uploads, Appetite: appetite, MayServe: x.o.MayServe, Outsider: x.o.Outsider, Clearance: x.clearance(), Path: x.path,
	})
	swaps := swap.New(swap.Options{
		Seed: x.newSeed(), Search: x.o.Finder != nil, Uploads: uploads, Shared: swarms.Shared, Appetite: appetite, MayServe: x.o.MayServe,
		Outsider: x.o.Outsider, Clearance: x.clearance(), Covers: swarms.Covers, Path: x.path,
	})
	return &driver{
		x:            x,
		swap:         swaps,
		swarm:        swarms,
		upLimit:      pace,
		downLimit:    appetite,
		uploads:      uploads,
		finds:        make(map[cid.Cid]context.CancelFunc),
		parked:       make(map[uint64][]cid.Cid),
		orders:       make(map[uint64]swarm.Order),
		restrictions: make(map[uint64]swarm.Restrict),
		webs:         make(map[uint64]*webFetch),
		remotes:      make(map[peer.ID]*remote),
		members:      make(map[peer.ID]*member),
		writes:       make(map[uint64]write),
		walks:        make(map[swarm.Key]brokenWalk),
		resting:      make(map[peer.ID]*rest),
		nodeWaits:    make(map[chan<- struct{}]uint64),
		inquiries:    make(map[*inquiry]chan<- bool),
		bitswapPeers: make(map[peer.ID]*bitswapPeer),
	}
}

// loop feeds the machines until Run ends.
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
			d.stepSwarm(ctx, swarm.PathLossy{Peer: p})
			d.stepSwap(ctx, swap.PathLossy{Peer: p})
		case <-timer.C:
			d.wake(ctx)
		}

		// Any input may have deferred some work, changed the brake's rate, or moved the machines' next deadline.
		d.runDeferred()
		d.endNodeWaits()
		d.x.brake.set(int64(d.uploads.BrakeRate()))
		if next := d.next(); next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(max(time.Until(next), 0))
		}
	}
}

// close ends all streams. The loop's context has ended, so nothing more is sent.
func (d *driver) close() {
	for _, r := range d.remotes {
		d.x.spawn(r.close)
	}
	for _, m := range d.members {
		d.x.spawn(m.close)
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

// later runs f after the current actions. An action must not step its own machine at once, which
// would overwrite the actions still to come.
func (d *driver) later(f func()) { d.after = append(d.after, f) }

// runDeferred runs the functions passed to later.
func (d *driver) runDeferred() {
	for len(d.after) > 0 {
		f := d.after[0]
		d.after = d.after[1:]
		f()
	}
}

// handle takes an input. Events that only concern one machine go straight to it.
func (d *driver) handle(ctx context.Context, in any) {
	// The order of the cases matters: swap.Event and swarm.Event match every event of their machine, so each follows
	// the events that need more than a step.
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
	case walked:
		for _, b := range in.nodes {
			d.deliverAndCancel(ctx, swarm.Deliver{Block: b, From: in.event.Peer})
		}
		d.stepSwarm(ctx, in.event)
	case swap.Received:
		// A bitswap message may also answer an inquiry, show that a member has a root, or bring leaves that the swarm
		// machine has requested. Swap gets the rest.
		d.hearWants(in)
		d.answerInquiries(ctx, in)
		d.noteRootProvider(ctx, in)
		d.stepSwap(ctx, d.takeBitswapLeaves(ctx, in))
		d.confirm(ctx, in)
	case swap.Receiving:
		d.stepSwap(ctx, in)
		if d.bitswapPeers[in.Peer] != nil {
			d.stepSwarm(ctx, swarm.Receiving{Peer: in.Peer, Size: in.Size})
		}
	case swap.Want:
		if d.x.sessionOpen(in.Session) {
			d.want(ctx, in)
		}
	case swap.CloseSession:
		delete(d.parked, in.Session)
		delete(d.orders, in.Session)
		delete(d.restrictions, in.Session)
		delete(d.webs, in.Session)
		d.stepSwarm(ctx, swarm.Leave{ID: in.Session})
		maps.DeleteFunc(d.walks, func(key swarm.Key, _ brokenWalk) bool { return len(d.swarm.Fetches(key)) == 0 })
		d.stepSwap(ctx, in)
	case swap.Held:
		d.held(ctx, in)
	case swap.Found:
		delete(d.finds, in.Cid)
		d.stepSwap(ctx, in)
	case swap.Provider:
		d.stepSwarm(ctx, swarm.Provider{Peer: in.Peer, Root: in.Cid})
		d.stepSwap(ctx, in)
	case swap.Event:
		d.stepSwap(ctx, in)
	case swarm.Fetch:
		if d.x.sessionOpen(in.ID) { // otherwise no CloseSession would end the fetch
			d.orders[in.ID] = in.Order
			restriction := d.restrictions[in.ID]
			in.May, in.Audience, in.Public = restriction.May, restriction.Audience, restriction.Public
			d.stepSwap(ctx, swap.Begin{Session: in.ID, Root: in.Root})
			d.stepSwarm(ctx, in)
		}
	case swarm.Served:
		delete(d.writes, in.Seq)
		d.stepSwarm(ctx, in)
	case swarm.Loaded:
		d.loaded(ctx, in)
	case swarm.Event:
		d.stepSwarm(ctx, in)
	}
}

// held tells both machines of newly stored blocks.
func (d *driver) held(ctx context.Context, e swap.Held) {
	d.stepSwap(ctx, e)
	same := swarm.Held{Blocks: make([]swarm.Sized, len(e.Blocks))}
	for i, b := range e.Blocks {
		same.Blocks[i] = swarm.Sized(b)
	}
	d.stepSwarm(ctx, same)
}

// next returns when a machine needs its next Wake, or zero if neither does.
func (d *driver) next() time.Time {
	a, b := d.swap.Next(), d.swarm.Next()
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (d *driver) wake(ctx context.Context) {
	d.stepSwap(ctx, swap.Wake{})
	d.stepSwarm(ctx, swarm.Wake{})
}

// applyLimits passes the current bandwidth limits to the machines.
func (d *driver) applyLimits(ctx context.Context) {
	l := d.x.Limits()
	d.upLimit.Set(l.UpBytesPerSec)
	d.downLimit.Set(l.DownBytesPerSec)
	d.wake(ctx)
}

// changeLimits applies new limits, under which other peers may be near.
func (d *driver) changeLimits(ctx context.Context) {
	for _, p := range slices.Sorted(maps.Keys(d.remotes)) {
		d.refresh(ctx, p)
	}
	d.applyLimits(ctx)
}

// stepSwap feeds the swap machine an event and carries out its actions.
func (d *driver) stepSwap(ctx context.Context, e swap.Event) {
	x := d.x
	for _, a := range d.swap.Step(time.Now(), e) {
		switch a := a.(type) {
		case swap.Send:
			d.send(ctx, a)
		case swap.Look:
			d.async(ctx, func() any { return x.look(ctx, a) })
		case swap.Recheck:
			x.Announce(a.Cids...)
		case swap.Serve:
			if r := d.remotes[a.Peer]; r != nil {
				d.async(ctx, func() any { return x.serve(ctx, r, a) })
			}
		case swap.Deliver:
			d.deliver(received{Block: a.Block}, a.From, nil)
		case swap.Fail:
			d.later(func() { d.failWant(ctx, a) })
		case swap.Find:
			d.find(ctx, a)
		case swap.StopFind:
			if cancel := d.finds[a.Cid]; cancel != nil {
				cancel()
			}
		case swap.Dial:
			d.async(ctx, func() any { return x.dial(ctx, a.Peer) })
		case swap.Report:
			x.report(a.Peer, a.Fault)
		case swap.Ban:
			d.ban(ctx, a.Peer, a.For)
		}
	}
}

// stepSwarm feeds the swarm machine an event and carries out its actions.
func (d *driver) stepSwarm(ctx context.Context, e swarm.Event) {
	x := d.x
	for _, a := range d.swarm.Step(time.Now(), e) {
		switch a := a.(type) {
		case swarm.Send:
			d.sendFrames(ctx, a)
		case swarm.Load:
			d.async(ctx, func() any { return x.load(ctx, a) })
		case swarm.Check:
			d.async(ctx, func() any { return x.check(ctx, a) })
		case swarm.ServeNodes:
			if m := d.members[a.Peer]; m != nil {
				leaves := d.swarm.Leaves(a.Key)
				d.beginWrite(ctx, a.Seq, write{channel: channelID{a.Peer, a.Channel}}, func(ctx context.Context) swarm.Served { return x.serveNodes(ctx, m, a, leaves) })
			}
		case swarm.Serve:
			if m := d.members[a.Peer]; m != nil {
				d.beginLeaves(ctx, m, a)
			}
		case swarm.ServeSlice:
			if m := d.members[a.Peer]; m != nil {
				d.beginWrite(ctx, a.Seq, write{channel: channelID{a.Peer, a.Slice.Channel}}, func(ctx context.Context) swarm.Served { return x.serveSlice(ctx, m, a) })
			}
		case swarm.Join:
			d.async(ctx, func() any { return x.join(ctx, a) })
		case swarm.Deliver:
			d.deliverAndCancel(ctx, a)
		case swarm.Settled:
			d.later(func() { d.reroute(ctx, a.IDs) })
		case swarm.Lack:
			d.handOverToSwap(ctx, a)
		case swarm.Report:
			x.report(a.Peer, a.Fault)
			if a.Fault == fault.ExchangeStall {
				d.checkControl(ctx, a.Peer)
			}
		case swarm.Ban:
			d.ban(ctx, a.Peer, a.For)
		}
	}
}
