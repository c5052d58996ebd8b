// Package engine is the exchange as one state machine. It joins the two schedulers and the wire states of the protocols,
// and gives each event to the part that it concerns. It has no I/O, clock or goroutine: package exchange drives it on
// real streams, and exchangetest in a simulated network.
//
//	                   ┌─ swarm ───┐
//	fetch.Scheduler ←──┼─ bitswap ─┼──→ upload.Scheduler
//	                   └─ web
//
// A step takes the events of this package and of fetch, swarm, bitswap and web, and returns the actions of those and of
// package machine. Actions are to be begun in order, and none waits for another.
//
// Invariant: the seed and the events decide the actions.
package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/web"
)

// Options tunes an Engine. The zero value works. fetch.Options explains those that it has too.
type Options struct {
	Seed           uint64
	WritingSizeMax int // see upload.Options

	Search    bool
	Path      func(peer.ID) fetch.Path
	Outsider  func(peer.ID) bool
	Clearance func(peer.ID, cid.Cid) fetch.Clearance
	// MayServe reports whether a peer may have a block; if not, the block counts as absent. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
}

// Events that concern several parts.
type (
	// Peer says in which protocols a peer is connected, and is repeated when anything has changed. The requests of a
	// protocol that it no longer names are void in both directions. Without any, the peer is gone.
	Peer struct {
		ID      peer.ID
		Swarm   bool
		Rejoins bool // its control stream has broken, and it is about to speak the swarm protocol again
		Bitswap bool
		Caps    bitswap.Caps

		RTT       time.Duration // 0 if unknown
		Conns     int
		Near      bool    // exempt from the bandwidth limits
		Preferred bool    // asked about new content before others
		Score     float64 // below 0 is bad
	}
	// PathLossy means that the path to a peer loses packets without a queue. It is repeated each second.
	PathLossy struct{ Peer peer.ID }
	// Held means that the store has these blocks from now on.
	Held struct{ Blocks []machine.Sized }
	// Dropped means that the store has refused these blocks, which were delivered.
	Dropped struct{ Cids []cid.Cid }
	// Removed means that the store no longer has these blocks.
	Removed struct{ Cids []cid.Cid }
	// Reconsider means that a function of the options or of a fetch.Restrict has new answers for these peers, or for any if
	// there are none.
	Reconsider struct{ Peers []peer.ID }
	// Limits sets the bandwidth limits in bytes/s. 0 is none.
	Limits struct{ Up, Down int64 }
	// Wake means that the time returned by Next has come.
	Wake struct{}
)

// Engine is the state of the exchange. Its exported parts answer questions between steps, and must not be changed
// then. It is not safe for concurrent use.
type Engine struct {
	Downloads *fetch.Scheduler
	Uploads   *upload.Scheduler
	Swarm     *swarm.Machine
	Bitswap   *bitswap.Machine

	web       *web.Machine
	core      machine.Core
	upLimit   flow.UploadLimit
	downLimit flow.DownloadLimit
}

// New returns an engine without peers.
func New(o Options) *Engine {
	e := &Engine{core: machine.Core{Rand: rand.New(rand.NewPCG(o.Seed, 0x5a0a2))}}
	core := &e.core

	e.Uploads = upload.New(&core.Alarms, upload.Options{Limit: &e.upLimit, WritingSizeMax: o.WritingSizeMax})
	e.Downloads = fetch.New(core, fetch.Options{
		Search: o.Search, Limit: &e.downLimit, Path: o.Path, Outsider: o.Outsider, Clearance: o.Clearance, MayServe: o.MayServe,
	})

	e.Swarm = swarm.New(core, swarm.Options{Downloads: e.Downloads, Uploads: e.Uploads, MayServe: o.MayServe})
	e.Bitswap = bitswap.New(core, bitswap.Options{Downloads: e.Downloads, Uploads: e.Uploads, Shared: e.Swarm.Shared, MayServe: o.MayServe})
	e.web = web.New(core, e.Downloads)
	e.Downloads.Catalog = e.Swarm
	return e
}

// Next returns when Step must be called with Wake, unless another event comes first; zero for never.
func (e *Engine) Next() time.Time { return e.core.Alarms.Next() }

// Step takes an event and returns the resulting actions, which are valid until the next Step. now never goes backwards.
func (e *Engine) Step(now time.Time, event any) []machine.Action {
	core := &e.core
	clear(core.Actions)
	core.Now, core.Actions = now, core.Actions[:0]
	e.Uploads.Advance(now)

	// The event comes before the alarms that are due: it may withdraw a permission that they would use.
	e.handle(event)
	core.Alarms.Ring(now)
	for k := range core.Actions {
		if ban, ok := core.Actions[k].(machine.Ban); ok {
			e.describe(Peer{ID: ban.Peer})
		}
	}

	e.Downloads.Schedule()
	e.Uploads.Run()
	core.Outboxes.Flush()
	return core.Actions
}

func (e *Engine) handle(event any) {
	switch event := event.(type) {
	case swarm.Event:
		e.Swarm.Handle(event)
	case bitswap.Event:
		e.Bitswap.Handle(event)
	case web.Event:
		e.web.Handle(event)
	case fetch.Close:
		e.Downloads.Handle(event)
		e.web.Prune()
	case fetch.Event:
		e.Downloads.Handle(event)
	case Peer:
		e.describe(event)
	case PathLossy:
		e.Swarm.NoteLoss(event.Peer)
		e.Bitswap.NoteLoss(event.Peer)
	case Held:
		e.Swarm.Held(event.Blocks)
		e.Bitswap.Held(event.Blocks)
	case Dropped:
		e.Swarm.Dropped(event.Cids)
		e.Bitswap.Dropped(event.Cids)
	case Removed:
		e.Swarm.Removed(event.Cids)
	case Reconsider:
		e.Downloads.Reconsider(event.Peers)
		e.Swarm.ReconsiderPeers(event.Peers)
		e.Bitswap.Reconsider(event.Peers)
	case Limits:
		e.upLimit.Set(event.Up)
		e.downLimit.Set(event.Down)
	case Wake:
	default:
		panic(fmt.Sprintf("engine: %T is no event", event))
	}
}

// describe gives a peer one source, whichever protocols it speaks. The swarm protocol carries its DAGs if it has that.
func (e *Engine) describe(p Peer) {
	source := e.Downloads.Peer(p.ID)
	isUp := p.Swarm || p.Bitswap
	if source == nil && !isUp {
		return
	}
	if source == nil {
		source = e.Downloads.AddSource(p.ID)
	}

	t := fetch.Traits{Rejoins: p.Rejoins, Patience: bitswap.Patience, Conns: p.Conns, Near: p.Near, Preferred: p.Preferred, Score: p.Score}
	source.MeasureRTT(p.RTT)
	if p.Bitswap {
		peer := e.Bitswap.PeerUp(p.ID, source, p.Caps, source.RTT(), p.Near)
		t.Blocks, t.Inquiries = peer, !p.Caps.BlocksOnly
		if t.Inquiries && !p.Rejoins {
			t.DAGs = peer
		}
	}
	if p.Swarm {
		t.DAGs, t.Swarm, t.Patience = e.Swarm.PeerUp(p.ID, source, source.RTT(), p.Near), true, swarm.Patience
	}

	if !p.Swarm {
		e.Swarm.PeerDown(p.ID)
	}
	if !p.Bitswap {
		e.Bitswap.PeerDown(p.ID)
	}
	if isUp {
		source.Describe(t)
	} else {
		source.Remove()
	}
}

// Invariants returns an error if an invariant of any part is broken. It is slow, and meant for tests.
func (e *Engine) Invariants() error {
	return errors.Join(e.Downloads.Invariants(), e.Swarm.Invariants(), e.Bitswap.Invariants(), e.Uploads.Check())
}
