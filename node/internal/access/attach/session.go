package attach

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

const (
	// searchCodec marks the key under which a session searches for members. It is in multicodec's private range.
	searchCodec = 0x300a77
	// reachDelay is how long the connected members have to answer, before a search syncs with the others.
	reachDelay = time.Second
	// lateTime is how long after the end of a session the blocks that it has asked for may still arrive.
	lateTime = 10 * time.Second
)

// ErrUnavailable means that no reachable member has a block of an attachment. It comes with block.ErrNotFound.
var ErrUnavailable = errors.New("no reachable member or keeper has the attachment")

// A Session gets the blocks of one attachment: from the store, or else from members. It is safe for concurrent use.
type Session struct {
	set     *Set
	root    cid.Cid
	scope   access.Scope
	network *exchange.Session // nil when offline
	start   func()            // of the network's use; only the first call counts
	used    atomic.Bool       // start was called
	dag     atomic.Pointer[exchange.FetchOptions]
}

// NewSession starts a session that lives until ctx ends.
func (s *Set) NewSession(ctx context.Context, root cid.Cid) *Session {
	g := &Session{set: s, root: root, scope: access.AttachmentScope(root)}
	if s.exchange == nil {
		return g
	}
	g.network = s.exchange.Session(ctx)
	g.network.Restrict(func(p peer.ID) bool { return s.flowOf(p, g.scope) != 0 })
	g.network.SearchBy(cid.NewCidV1(searchCodec+root.Type(), root.Hash()))
	g.start = sync.OnceFunc(func() {
		g.used.Store(true)
		release := s.o.Blocks.Use(g.scope.Label())
		s.spawn(context.Background(), func(life context.Context) {
			defer release()
			g.keepGreeting(life, ctx.Done())
			backoff.Sleep(life, lateTime)
		})
	})
	return g
}

// keepGreeting greets the members that are connected, connect or are added, until done is closed.
func (g *Session) keepGreeting(ctx context.Context, done <-chan struct{}) {
	s := g.set
	identified, err := s.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return // searches find the members too
	}
	ctx, cancel := context.WithCancel(ctx)
	var greeter sync.WaitGroup
	defer func() { cancel(); _ = identified.Close(); greeter.Wait() }() // it never fails

	// The greeter starts a round after each newly identified peer and each change of the set. It takes the channel
	// before greeting, so that it misses no change during a round.
	wake := make(chan struct{}, 1)
	greeter.Go(func() {
		for ctx.Err() == nil {
			changed := s.nextChange()
			s.greet(ctx, g.root, g.ungreeted()...)
			select {
			case <-wake:
			case <-changed:
			case <-ctx.Done():
			}
		}
	})

	for {
		select {
		case <-identified.Out(): // the bus waits for its subscribers, so another goroutine greets
			signal(wake)
		case <-done:
			return
		case <-ctx.Done():
			return
		}
	}
}

// ungreeted returns the connected peers that were not greeted about the attachment.
func (g *Session) ungreeted() (peers []peer.ID) {
	for _, p := range g.set.host.Network().Peers() {
		if g.set.flowOf(p, g.scope)&inbound == 0 {
			peers = append(peers, p)
		}
	}
	return peers
}

func signal(c chan<- struct{}) {
	notify.Send(c)
}

// FetchDAG has the attachment fetched as a swarm, from the next missing block on.
func (g *Session) FetchDAG(o exchange.FetchOptions) { g.dag.Store(&o) }

// want prepares for asking peers for missing blocks.
func (g *Session) want(ctx context.Context, cids ...cid.Cid) {
	g.start()
	g.set.o.Blocks.Claim(ctx, g.scope.Label(), cids...)
	if o := g.dag.Swap(nil); o != nil {
		g.set.o.Blocks.Claim(ctx, g.scope.Label(), g.root)
		g.network.FetchDAG(g.root, *o)
	}
}

// Get implements block.Getter. It tries again for as long as attempts bring blocks, since a member that has lost
// its connection is greeted anew.
func (g *Session) Get(ctx context.Context, c cid.Cid) (b block.Block, err error) {
	if b, ok := block.Inline(c); ok {
		return b, nil
	}
	ctx, call, err := g.set.o.Life.Admit(ctx)
	if err != nil {
		return b, err
	}
	defer call.End(&err)
	b, err = g.set.o.Collector.Store().Get(ctx, c)
	for received := int64(-1); errors.Is(err, block.ErrNotFound); {
		if g.set.paused() {
			return b, fmt.Errorf("%w: %w: %w", ErrUnavailable, replica.ErrOffline, &block.NotFoundError{Cid: c})
		}
		before := received
		received = g.Progress().Blocks
		if g.network == nil || received == before {
			return b, fmt.Errorf("%w: %w", ErrUnavailable, &block.NotFoundError{Cid: c})
		}
		g.want(ctx, c)
		b, err = g.network.Get(ctx, c)
	}
	if err == nil && c.Type() != cid.Raw && g.network != nil {
		links, _ := codec.Links(b) // the reader reports a block that cannot be parsed
		for _, l := range links {
			g.set.o.Blocks.Claim(ctx, g.scope.Label(), l.Cid) // the swarm may fetch it unasked
		}
	}
	return b, err
}

// Prefetch implements block.Prefetcher.
func (g *Session) Prefetch(ctx context.Context, cids ...cid.Cid) {
	ctx, call, err := g.set.o.Life.Admit(ctx)
	if err != nil {
		return
	}
	defer call.End(nil)
	var missing []cid.Cid
	for _, c := range cids {
		if _, err := g.set.o.Collector.Store().Size(ctx, c); errors.Is(err, block.ErrNotFound) {
			missing = append(missing, c)
		}
	}
	if len(missing) > 0 && g.network != nil {
		g.want(ctx, missing...)
		g.network.Prefetch(ctx, missing...)
	}
}

// Progress reports the progress of the network transfer.
func (g *Session) Progress() exchange.Progress {
	if g == nil || g.network == nil {
		return exchange.Progress{}
	}
	return g.network.Progress()
}

// flush returns nil when every block that was fetched is in the store.
func (g *Session) flush(ctx context.Context) error {
	if !g.used.Load() {
		return nil
	}
	return g.network.Flush(ctx)
}

// Finish records the attachment as complete if its last block has arrived. The root must still be held.
func (g *Session) Finish() {
	ctx, call, err := g.set.o.Life.Admit(context.Background())
	if err != nil {
		return
	}
	defer call.End(nil)
	if g.set.Status(ctx, g.root).Complete {
		return
	}
	_ = g.flush(ctx) // the survey finds the blocks that were not stored
	if size, whole, err := g.set.o.Collector.Survey(ctx, g.root); err == nil && whole {
		_ = g.set.setState(ctx, g.root, complete, size) // a partial root keeps the blocks too
	}
}

// Finder returns a Finder that answers the searches of sessions with members, and passes all others to next.
func (s *Set) Finder(next exchange.Finder) exchange.Finder { return finder{s, next} }

type finder struct {
	*Set
	next exchange.Finder
}

func (f finder) FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	isSearch := key.Defined() && (key.Type() == searchCodec+cid.Raw || key.Type() == searchCodec+cid.DagProtobuf)
	if f.host == nil || !isSearch {
		return f.next.FindProviders(ctx, key)
	}
	root := cid.NewCidV1(key.Type()-searchCodec, key.Hash())
	return func(yield func(peer.AddrInfo, error) bool) {
		round := func() bool {
			for _, p := range f.greet(ctx, root, f.host.Network().Peers()...) {
				if !yield(peer.AddrInfo{ID: p}, nil) {
					return false
				}
			}
			return true
		}
		if !round() || !backoff.Sleep(ctx, reachDelay) {
			return
		}
		// A sync dials the other members, and updates those that do not know this device as a member yet.
		for _, d := range f.docsOf(root) {
			_ = d.Sync(ctx) // the fetch reports that no member has the block
		}
		round()
	}
}
