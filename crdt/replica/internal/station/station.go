// Package station is a replica's place in the network: its host, the switch that takes it offline, the limits on requests
// in both directions, and the goroutines that end with Run. It knows no document.
//
// Invariant: no goroutine that it has started outlasts Run.
package station

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/contacts"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Options configure a Station. All are required but Host.
type Options struct {
	Host    host.Host // nil for a device that stays offline
	OnFault fault.Func
	// StatusError returns a peer's status as the error type of the exported API, which only package replica can declare.
	StatusError func(peer.ID, wire.Status) error
}

// Station is safe for concurrent use. The zero value is offline.
type Station struct {
	Options // whose Host obeys the Switch
	Switch  netswitch.Switch
	// Contacts is set before any document is.
	Contacts *contacts.Book

	pulls   chan struct{} // a semaphore for outgoing pulls
	serves  chan struct{}
	surveys chan struct{}
	runs    atomic.Bool

	mu             sync.Mutex                  // guards the following; no other lock is taken under it
	served         map[peer.ID]int             // the number of requests being answered, by peer
	start          func(func(context.Context)) // nil unless Background starts goroutines
	startLingering func(func(context.Context)) // the same for Lingering
}

// Init prepares a zero Station.
func (s *Station) Init(o Options) {
	s.Options = o
	if o.Host != nil {
		s.Host = s.Switch.Wrap(o.Host)
	}
	s.pulls = make(chan struct{}, syncer.PullsMax)
	s.serves = make(chan struct{}, servesMax)
	s.surveys = make(chan struct{}, surveysMax)
	s.served = make(map[peer.ID]int)
}

// Online reports whether there is a host, and its switch is on.
func (s *Station) Online() bool {
	online, _ := s.Switch.State()
	return online && s.Host != nil
}

// SetRunning records whether the replica's Run is active, and reports whether that is a change.
func (s *Station) SetRunning(runs bool) bool { return s.runs.CompareAndSwap(!runs, runs) }

// Running reports whether the replica's Run is active.
func (s *Station) Running() bool { return s.runs.Load() }

// OpenBackground lets Background start goroutines with ctx. end stops that, and waits for them.
func (s *Station) OpenBackground(ctx context.Context) (end func()) { return s.open(ctx, &s.start) }

// OpenLingering is the same for Lingering.
func (s *Station) OpenLingering(ctx context.Context) (end func()) {
	return s.open(ctx, &s.startLingering)
}

func (s *Station) open(ctx context.Context, start *func(func(context.Context))) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	s.mu.Lock()
	defer s.mu.Unlock()
	*start = func(f func(context.Context)) { group.Go(func() { f(ctx) }) }

	return func() {
		s.mu.Lock()
		*start = nil // first, so that nothing joins the group during the wait
		s.mu.Unlock()
		cancel()
		group.Wait()
	}
}

// Background runs f in a goroutine that ends with Run. It does nothing and reports false unless Run is active with a
// host.
func (s *Station) Background(f func(context.Context)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.start != nil {
		s.start(f)
	}
	return s.start != nil
}

// Lingering is like background, but f may go on while Run flushes the last edits.
func (s *Station) Lingering(f func(context.Context)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.startLingering != nil {
		s.startLingering(f)
	}
	return s.startLingering != nil
}
