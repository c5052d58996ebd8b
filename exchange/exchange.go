// Package exchange fetches blocks from peers and serves them: over bitswap, by their names,
// and to and from peers that speak the swarm protocol DAGs, by the numbers of their leaves.
//
// It is not a store and not a search: it keeps blocks in a blockstore.Store,
// finds peers through a Finder, and tells a Judge how they behave. What to ask
// of whom is decided by two machines, in exchange/swap for blocks and in exchange/swarm
// for DAGs; the bytes are made by exchange/wire and exchange/frame; this package is the
// driver between the machines and the world.
//
// A block of a DAG that is fetched whole is the swarm's, unless no peer of the swarm has
// it: then it is asked for by name. What came one way is asked for no more the other way.
// Peers that speak bitswap alone take part in swarms too: bitswap_peer.go translates the
// swarm machine's requests. One scheduler, exchange/internal/upload, serves both protocols.
//
// One goroutine (Run's) owns the machines and never waits for anything but the
// next event: reading, hashing, storing, writing, dialing and searching each
// happen elsewhere and come back as events.
//
// Invariant: a block is handed out only after it was verified, and announced
// only after it was stored. Memory for strangers is bounded by the bytes that
// they have sent, and by limits.go.
package exchange

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange/swap"
	"github.com/p2pnode/p2pnode/exchange/swarm"
	"github.com/p2pnode/p2pnode/exchange/wire"
)

// Finder names peers that may have a block. The sequence ends when the search
// has; an error is yielded last.
type Finder interface {
	FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error]
}

// Judge knows what peers have earned. Both methods return at once.
type Judge interface {
	// Score is below 0 for a peer that is to be asked last.
	Score(peer.ID) float64
	Report(peer.ID, Fault)
}

// Fault is a way for a peer to misbehave.
type Fault = swap.Fault

// The faults that a Judge hears of.
const (
	FaultJunk      = swap.FaultJunk
	FaultPromise   = swap.FaultPromise
	FaultStall     = swap.FaultStall
	FaultFlood     = swap.FaultFlood
	FaultFrame     = Fault(swarm.FaultFrame)
	FaultNodes     = Fault(swarm.FaultNodes)
	FaultMalformed = Fault("malformed message")
	FaultSlow      = Fault("message too slow")
)

// Options says how to build an Exchange. The zero value works: it serves and
// keeps nothing, and asks connected peers only.
type Options struct {
	// Store holds the blocks that are served, and gets those that are fetched.
	Store blockstore.Store
	// Copier copies what the Store holds and a peer gets. Default: it is read like all else.
	Copier Copier
	// MayServe reports whether a peer may have a block. If not, the peer gets the answers of a node
	// that lacks it. The Store knows blocks by multihash, so the answer must not depend on the CID's
	// version or codec. It returns at once, from any goroutine, and Reconsider must follow a change of
	// its answers. Default: every peer may have every block.
	MayServe func(peer.ID, cid.Cid) bool
	// Outsider reports whether a peer must hear nothing of the sessions that have no Restrict. It returns
	// at once, from any goroutine, and Reconsider must follow a change of its answers. Default: no peer is one.
	Outsider func(peer.ID) bool
	// Secret reports whether the links of a block are only for restricted sessions. Below a root that is
	// not secret, such a node counts as missing until a peer sends it. It returns at once. Default: none is.
	Secret func(cid.Cid) bool
	// Finder searches for peers that have a block. Default: none.
	Finder Finder
	// Links are those of a block, in their order; an error means that it cannot be a node
	// of a DAG. Default: none, and DAGs are fetched block by block.
	Links func(block.Block) ([]cid.Cid, error)
	// Judge hears of misbehaviour. Default: nobody.
	Judge Judge
	// Ban is told of a peer that has sent what no honest peer does, and decides whether to
	// disconnect it and keep it away. It returns at once. Default: the exchange does so for an hour.
	Ban func(peer.ID)
	// OnSend observes the blocks that are served. Default: none.
	OnSend SendObserver
	// Logger gets what an operator may want to know. Default: discarded.
	Logger *slog.Logger
	// UnsavedSizeMax is how many bytes of blocks may wait for the store before
	// reading from peers pauses. Default 16 MiB.
	UnsavedSizeMax int64
	// ServingSizeMax is how many bytes of replies may be under way. A write that has timed out
	// counts only against peers that have lost a reply. Default 64 MiB.
	ServingSizeMax int
	// DialsMax is how many providers are dialed at a time. Default 8.
	DialsMax int
	// Limits bound what goes to peers and comes from them. SetLimits changes them.
	// Default: unlimited.
	Limits Limits
}

// Exchange fetches and serves blocks while Run runs.
type Exchange struct {
	host host.Host
	o    Options
	log  *slog.Logger

	inputs  chan any // see driver.handle
	started atomic.Bool
	stopped chan struct{} // closed when the loop has ended
	unsaved *semaphore.Weighted
	dials   *semaphore.Weighted
	hashes  chan hashJob
	up      *pacer // of blocks that are sent
	brake   *pacer // the same, while they queue up in the router
	down    *pacer // of blocks that are received
	gate    *gate
	kinds   kinds
	saves   chan struct{} // a token when there may be something to save
	offers  offers
	changed changed
	idle    sync.Pool // of *outgoing
	nextID  atomic.Uint64
	findErr atomic.Pointer[error] // of the last search that failed
	served  connmgr.DecayingTag   // nil if the host has no such tags; set before the loop begins
	tasks   sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	closing    bool
	waiting    map[cid.Cid][]*waiter
	pending    map[cid.Cid]block.Block // delivered, not stored yet
	queue      []block.Block           // of these, those that no Put has begun for
	saved      recentlySaved
	sessions   map[uint64]*Session
	inbound    map[peer.ID]*inbound
	receptions map[channelID]*reception // written only by the loop, which reads it without mu
	banned     map[peer.ID]time.Time
}

// ErrStopped is returned by Get when the exchange does not run any more.
var ErrStopped = errors.New("exchange stopped")

// New returns an exchange over h that does nothing until Run.
func New(h host.Host, o Options) *Exchange {
	if o.Store == nil {
		o.Store = nowhere{}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.UnsavedSizeMax <= 0 {
		o.UnsavedSizeMax = 16 << 20
	}
	o.UnsavedSizeMax = max(o.UnsavedSizeMax, 2*wire.MessageSizeMax)
	if o.DialsMax <= 0 {
		o.DialsMax = 8
	}
	return &Exchange{
		host:       h,
		o:          o,
		log:        o.Logger.With("part", "exchange"),
		inputs:     make(chan any, inputsMax),
		stopped:    make(chan struct{}),
		unsaved:    semaphore.NewWeighted(o.UnsavedSizeMax),
		dials:      semaphore.NewWeighted(int64(o.DialsMax)),
		hashes:     make(chan hashJob),
		gate:       newGate(),
		kinds:      newKinds(),
		saves:      make(chan struct{}, 1),
		changed:    changed{ready: make(chan struct{}, 1), peers: make(map[peer.ID]bool)},
		waiting:    make(map[cid.Cid][]*waiter),
		pending:    make(map[cid.Cid]block.Block),
		saved:      recentlySaved{has: make(map[cid.Cid]bool)},
		sessions:   make(map[uint64]*Session),
		inbound:    make(map[peer.ID]*inbound),
		receptions: make(map[channelID]*reception),
		banned:     make(map[peer.ID]time.Time),
		up:         newPacer(o.Limits.UpBytesPerSec, paceBurst),
		brake:      newPacer(0, brakeBurst),
		down:       newPacer(o.Limits.DownBytesPerSec, paceBurst),
	}
}

// Run serves and fetches until ctx ends, and waits for all that it started. It
// can be called once.
func (x *Exchange) Run(ctx context.Context) error {
	if !x.started.CompareAndSwap(false, true) {
		return errors.New("run exchange: it was run before")
	}
	if err := x.o.Limits.Check(); err != nil {
		return fmt.Errorf("run exchange: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	if x.served = x.newServedTag(); x.served != nil {
		defer x.served.Close()
	}
	defer x.wait()
	defer close(x.stopped) // before wait: tasks may be posting
	defer cancel()
	for range min(max(runtime.GOMAXPROCS(0), hashersMin), hashersMax) {
		x.spawn(func() { x.hashing(ctx) })
	}
	for range putsMax {
		x.spawn(func() { x.saving(ctx) })
	}
	x.spawn(func() { x.gate.run(ctx) })
	if err := x.listen(ctx); err != nil {
		return fmt.Errorf("run exchange: %w", err)
	}
	defer x.unlisten()
	newDriver(x).loop(ctx)
	return nil
}

// spawn runs a part of Run. It does nothing if Run is about to return.
func (x *Exchange) spawn(f func()) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closing {
		return false
	}
	x.tasks.Go(f)
	return true
}

func (x *Exchange) wait() {
	x.mu.Lock()
	x.closing = true
	x.mu.Unlock()
	x.tasks.Wait()
}

// post gives the loop something to do. It fails when the exchange has stopped
// or ctx has ended.
func (x *Exchange) post(ctx context.Context, in any) error {
	select {
	case x.inputs <- in:
		return nil
	case <-x.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// call runs f in the loop, with Run's context, and waits for the result that f sends, then or
// later. reply has room for one.
func call[T any](ctx context.Context, x *Exchange, f func(ctx context.Context, d *driver, reply chan<- T)) (result T, err error) {
	reply := make(chan T, 1)
	if err := x.post(ctx, func(ctx context.Context, d *driver) { f(ctx, d, reply) }); err != nil {
		return result, err
	}
	select {
	case result = <-reply:
	case <-x.stopped:
		err = ErrStopped
	case <-ctx.Done():
		err = ctx.Err()
	}
	return result, err
}

// sleep reports whether d has passed before done was closed.
func sleep(d time.Duration, done <-chan struct{}) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
		return false
	}
}

// Announce says that the store holds these blocks from now on: peers, and Gets,
// that wait for them are answered. Blocks that the exchange fetched need no Announce.
func (x *Exchange) Announce(cids ...cid.Cid) {
	if x.started.Load() { // else nobody waits
		x.spawn(func() { x.announce(context.Background(), cids) })
	}
}

func (x *Exchange) announce(ctx context.Context, cids []cid.Cid) {
	var held swap.Held
	for _, c := range cids {
		if size, err := x.o.Store.Size(ctx, c); err == nil {
			held.Blocks = append(held.Blocks, swap.Sized{Cid: c, Size: size})
		}
		if len(x.stillWaited([]cid.Cid{c})) > 0 {
			if b, err := x.o.Store.Get(ctx, c); err == nil {
				x.post(ctx, func(ctx context.Context, d *driver) { d.gained(ctx, b) })
			}
		}
	}
	if len(held.Blocks) > 0 {
		x.post(ctx, held)
	}
}

// nowhere is the store of an exchange that was given none.
type nowhere struct{}

func (nowhere) Get(_ context.Context, c cid.Cid) (block.Block, error) {
	return block.Block{}, &block.NotFoundError{Cid: c}
}
func (nowhere) Put(context.Context, ...block.Block) error { return nil }
func (nowhere) Size(_ context.Context, c cid.Cid) (int, error) {
	return 0, &block.NotFoundError{Cid: c}
}
func (nowhere) Delete(context.Context, ...cid.Cid) error { return nil }
func (nowhere) All(context.Context) iter.Seq2[cid.Cid, error] {
	return func(func(cid.Cid, error) bool) {}
}
