// Package exchange fetches blocks from untrusted peers and serves them: by CID over bitswap, and as whole DAGs over
// the swarm protocol.
//
// Call [New] and [Exchange.Run], then open a [Session] per download. [Session.Get] fetches a block and
// [Session.FetchDAG] a DAG. Blocks live in a [blockstore.Store], a [Finder] finds providers, and
// Options.OnFault hears of misbehaving peers.
//
// # Design
//
// One state machine makes all decisions: internal/exchange/engine. This package is its driver. Run's goroutine, the
// loop, owns the engine and waits only for events. All I/O and hashing run elsewhere and report back as events. Read
// driver.go first.
//
// Bitswap names each block by its CID. In the swarm protocol a peer first sends the DAG's inner nodes, from which
// both sides number the leaves (internal/exchange/skeleton), so that a few bytes can request or announce thousands of them.
// The wire formats are internal/exchange/wire and internal/exchange/frame.
//
// Invariant: a block is returned only after it is verified, and announced only after it is stored. A peer's memory
// cost is bounded by the bytes it has sent, and by limits.go.
//
// # The path of a block
//
//  1. A Session posts a want or a DAG to the loop (session.go, fetch.go).
//  2. internal/exchange/fetch chooses a source. The driver tells it of peers (peers.go) and of their paths (estimate.go),
//     and looks up providers for it (find.go).
//  3. Requests leave through stream.go (swarm_peer.go, bitswap_peer.go), or over HTTP (http_providers.go). dialect.go
//     adapts to boxo and Helia.
//  4. At the other end, internal/exchange/upload schedules the replies of both protocols. outgoing.go and slices.go read
//     and send the blocks, on the connection that paths.go names.
//  5. Arriving messages are decoded under limits (inbound.go, frames.go) and hashed (hash.go). Waiting Gets return
//     at once, while a bounded queue of writes stores the blocks (save.go).
//
// access.go, screen.go and deny.go restrict which blocks are named to a peer, served and stored.
//
// # Terms
//
//   - In a DAG, a node is an inner block, and a leaf is a block without links.
//   - A channel is one peer's fetch of one DAG from another, numbered within their control stream.
//   - A near peer has a loopback or private address and a LAN's round trip, and is exempt from the bandwidth limits (near.go).
package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Finder searches for a block's providers. The sequence ends with the search; an error comes
// last.
type Finder interface {
	FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error]
}

// FaultKind is a way for a peer to misbehave, in any protocol. Its methods Protocol and String name it, and Weight
// returns its penalty to a peer score, from 0 to 100.
type FaultKind = fault.Kind

// Options configures an Exchange. With the zero value it serves and stores nothing, and asks
// only connected peers.
type Options struct {
	// Store holds the blocks to serve and receives fetched ones.
	Store blockstore.Store
	// StoreCopies promises that Store keeps no reference to a block's bytes after a successful Put. The exchange then
	// reuses the memory of leaves that it has returned to no caller. Default: each block has its own.
	StoreCopies bool
	// Copier reads blocks for serving without hashing them. Default: Store.Get.
	Copier Copier
	// MayServe reports whether a peer may have a block. If not, the node answers as if it lacked
	// the block. The Store indexes by multihash, so the answer must not depend on the CID's version
	// or codec. It must be safe for concurrent use and not block; call Reconsider when its answers
	// change. Default: always true.
	MayServe func(peer.ID, cid.Cid) bool
	// Outsider reports whether to hide unrestricted sessions from a peer. It must be safe for
	// concurrent use and not block; call Reconsider when its answers change. Default: always false.
	Outsider func(peer.ID) bool
	// Screen keeps the CIDs of sessions without Restrict from the peers that it does not clear. It does not cover Ask,
	// Offer and the Finder. Default: all peers but outsiders may learn them.
	Screen Screen
	// Secret reports whether only restricted sessions may follow a block's links. Below a root that
	// is not secret, such a node counts as missing until a peer sends it. It must not block.
	// Default: always false.
	Secret func(cid.Cid) bool
	// Finder searches for providers. Default: none.
	Finder Finder
	// Public replaces Finder for sessions without Restrict or SearchBy, and finds their providers again if the recorded
	// addresses are stale. It needs Finder. Default: Finder alone.
	Public PublicRouter
	// Web fetches those sessions' blocks from the providers with an HTTP address that Public finds. Default: none.
	Web Web
	// Deny returns an error for a block that must not be stored, and keeps a DAG that has one out of swarms. The caller
	// must not request such a block, nor MayServe permit it. It must not block. Default: always nil.
	Deny func(cid.Cid) error
	// Links returns a block's links in order, or an error if it is not a DAG node. Default: none,
	// and DAGs are fetched block by block.
	Links func(block.Block) ([]cid.Cid, error)
	// IsLeaf reports whether a stored block is known to have no links. It saves reading a whole file before its first
	// leaf is served. Default: every block that is not raw is read.
	IsLeaf func(cid.Cid) bool
	// Paths chooses the connections that carry blocks. Default: libp2p chooses.
	Paths Paths
	// LossyPaths names, once a second, each peer whose path loses packets without a queue. Such a peer is served beside
	// the others instead of in turn. The channel must not be closed. Default: no path is known to.
	LossyPaths <-chan peer.ID
	// OnFault is called for each fault of a peer. It must not block. Default: none.
	OnFault func(peer.ID, FaultKind)
	// Score returns a peer's score. Peers below 0 are asked last. It must not block. Default: 0.
	Score func(peer.ID) float64
	// Ban is called for a peer that sent data that no honest peer sends, and decides whether to disconnect and ban
	// it. It must not block. Default: a one-hour ban.
	Ban func(peer.ID)
	// OnSend observes the blocks that are served. Default: none.
	OnSend SendObserver
	// Logger receives events for operators. Default: discarded.
	Logger *slog.Logger
	// Limits are the initial bandwidth limits: see SetLimits. Default: unlimited.
	Limits Limits
	// LimitLAN applies the limits to near peers too. Default: they are exempt.
	LimitLAN bool

	// unsavedSizeMax is the bytes of fetched blocks that may await the store before reading from peers pauses. It is
	// 16 MiB, plus 1 MiB for every two blocks that the CPU hashes at once; tests lower it.
	unsavedSizeMax int64
}

// Exchange fetches and serves blocks while Run runs.
type Exchange struct {
	host host.Host
	o    Options
	log  *slog.Logger

	newSeed func() uint64 // seeds the loop's random generators; tests replace it

	inputs          chan any // see driver.handle
	started         atomic.Bool
	stopped         chan struct{} // closed when the loop has ended
	unsaved         *semaphore.Weighted
	dials           *semaphore.Weighted
	matching        *semaphore.Weighted // a slot for each core, to look up descriptions and build leaves
	packing         *semaphore.Weighted // the same, to describe and compress
	codec           pack.Codec
	hashes          chan hashJob        // buffers a batch less one job
	gathering       *semaphore.Weighted // held by the hasher that receives from hashes
	up              *pacer              // paces sent blocks to the upload limit
	brake           *pacer              // paces sent blocks while they queue up in the router
	down            *pacer              // paces received blocks to the download limit
	lan             lanConns
	missGate        *missGate
	wantedHashes    wantedHashes
	saves           chan struct{} // holds a token when queue may not be empty
	offers          offers
	publicProviders *publicProviders
	changed         changed
	banned          *lru.Cache[peer.ID, time.Time] // until when
	sliced          *leafCache
	idle            sync.Pool    // of *outgoing
	buffers         recycle.Pool // of inbound messages
	asked           sync.Map     // the connected peers that were asked for a block over bitswap
	nextID          atomic.Uint64
	findErr         atomic.Pointer[error] // of the last search that failed
	served          connmgr.DecayingTag   // nil if the host has no such tags; set before the loop begins
	tasks           sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	closing    bool
	waiting    map[cid.Cid][]*waiter
	pending    map[cid.Cid]received // delivered, not stored yet
	queue      []block.Block        // the pending blocks for which no Put has begun
	saved      recentlySaved
	sessions   map[uint64]*Session
	inbound    map[peer.ID]*inbound
	receptions map[channelID]*reception // written only by the loop, which reads it without mu
	preferred  map[peer.ID]bool
}

// ErrStopped is returned by Get after Run has ended.
var ErrStopped = errors.New("exchange stopped")

// New returns an exchange over h that does nothing until Run.
func New(h host.Host, o Options) *Exchange {
	if o.Store == nil {
		o.Store = emptyStore{}
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.OnFault == nil {
		o.OnFault = fault.Ignore
	}
	if o.Score == nil {
		o.Score = func(peer.ID) float64 { return 0 }
	}
	if o.unsavedSizeMax <= 0 {
		o.unsavedSizeMax = memsize.Fit(16<<20 + int64(block.BatchSize()/2)<<20)
	}
	o.unsavedSizeMax = max(o.unsavedSizeMax, 2*wire.MessageSizeMax)

	banned, _ := lru.New[peer.ID, time.Time](bannedMax) // it fails only without a size
	return &Exchange{
		host:            h,
		o:               o,
		log:             o.Logger.With("part", "exchange"),
		lan:             lanConns{onLAN: make(map[network.Conn]bool)},
		newSeed:         rand.Uint64,
		inputs:          make(chan any, inputsMax),
		stopped:         make(chan struct{}),
		unsaved:         semaphore.NewWeighted(o.unsavedSizeMax),
		dials:           semaphore.NewWeighted(dialsMax),
		matching:        semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0))),
		packing:         semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0))),
		gathering:       semaphore.NewWeighted(1),
		hashes:          make(chan hashJob, block.BatchSize()-1),
		sliced:          newLeafCache(),
		missGate:        newMissGate(),
		wantedHashes:    newWantedHashes(),
		publicProviders: newPublicProviders(),
		saves:           make(chan struct{}, 1),
		changed:         changed{ready: make(chan struct{}, 1), peers: make(map[peer.ID]bool)},
		waiting:         make(map[cid.Cid][]*waiter),
		pending:         make(map[cid.Cid]received),
		saved:           recentlySaved{has: make(map[cid.Cid]bool)},
		sessions:        make(map[uint64]*Session),
		inbound:         make(map[peer.ID]*inbound),
		receptions:      make(map[channelID]*reception),
		banned:          banned,
		preferred:       make(map[peer.ID]bool),
		up:              newPacer(o.Limits.UpBytesPerSec, paceBurst),
		brake:           newPacer(0, brakeBurst),
		down:            newPacer(o.Limits.DownBytesPerSec, paceBurst),
	}
}

// Run serves and fetches until ctx ends, and waits for its goroutines. It can be called once.
func (x *Exchange) Run(ctx context.Context) error {
	if !x.started.CompareAndSwap(false, true) {
		return errors.New("run exchange: Run can be called only once")
	}
	if err := x.o.Limits.Check(); err != nil {
		close(x.stopped)
		return fmt.Errorf("run exchange: %w", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	x.served = x.newServedTag()
	if x.served != nil {
		defer x.served.Close()
	}

	// Deferred calls run in reverse: the tasks are cancelled first, and waited for last.
	defer x.sliced.clear()
	defer x.wait()
	defer close(x.stopped) // before wait: tasks may be posting
	defer cancel()

	for range min(max(runtime.GOMAXPROCS(0), hashersMin), hashersMax) {
		x.spawn(func() { x.runHasher(ctx) })
	}
	for range putsMax {
		x.spawn(func() { x.runSaver(ctx) })
	}
	x.spawn(func() { x.missGate.run(ctx) })
	if err := x.listen(ctx); err != nil {
		return fmt.Errorf("run exchange: %w", err)
	}
	defer x.unlisten()

	newDriver(x).loop(ctx)
	return nil
}

// spawn starts a goroutine that Run waits for. It does nothing and returns false if Run is about to return.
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

// report logs a fault and passes it on.
func (x *Exchange) report(p peer.ID, k fault.Kind) {
	x.log.Debug("peer misbehaves", "peer", p, "fault", k.String())
	x.o.OnFault(p, k)
}

// post sends the loop an input. It fails when the exchange has stopped or ctx has ended.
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

// call runs f in the loop, with Run's context, and waits for the result that f sends, then or later.
// reply buffers one value.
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

// Announce reports that the store now has these blocks, which answers waiting peers and Gets.
// Blocks that the exchange fetched need no Announce.
func (x *Exchange) Announce(cids ...cid.Cid) {
	if x.started.Load() { // otherwise no peer or Get is waiting
		x.spawn(func() { x.announce(context.Background(), cids) })
	}
}

func (x *Exchange) announce(ctx context.Context, cids []cid.Cid) {
	var held engine.Held
	for _, c := range cids {
		if size, err := x.o.Store.Size(ctx, c); err == nil {
			held.Blocks = append(held.Blocks, machine.Sized{Cid: c, Size: size})
		}
		if x.hasWaiter(c) {
			if b, err := x.o.Store.Get(ctx, c); err == nil {
				x.post(ctx, func(ctx context.Context, d *driver) { d.deliverStored(ctx, b) })
			}
		}
	}
	if len(held.Blocks) > 0 {
		x.post(ctx, held)
	}
}

// emptyStore is the store of an exchange that was given none.
type emptyStore struct{}

func (emptyStore) Get(_ context.Context, c cid.Cid) (block.Block, error) {
	return block.Block{}, &block.NotFoundError{Cid: c}
}
func (emptyStore) Put(context.Context, ...block.Block) error { return nil }
func (emptyStore) Size(_ context.Context, c cid.Cid) (int, error) {
	return 0, &block.NotFoundError{Cid: c}
}
func (emptyStore) Delete(context.Context, ...cid.Cid) error { return nil }
func (emptyStore) All(context.Context) iter.Seq2[cid.Cid, error] {
	return func(func(cid.Cid, error) bool) {}
}

// AnnounceNow is Announce in the caller's goroutine: a FetchDAG that follows it does not request these blocks.
func (x *Exchange) AnnounceNow(ctx context.Context, cids ...cid.Cid) { x.announce(ctx, cids) }

// Forget reports that the store no longer has these blocks, so that peers stop counting on them.
func (x *Exchange) Forget(ctx context.Context, cids ...cid.Cid) {
	if x.started.Load() && len(cids) > 0 { // otherwise no peer has heard of them
		x.post(ctx, engine.Removed{Cids: slices.Clone(cids)})
	}
}
