// Package pause takes a host off the network and back, as a phone's app does when it leaves the screen. The protocols
// keep running, and see an outage. The listeners stay bound, so that the ports which peers remember remain this host's.
//
// Invariant: a paused host dials no peer and keeps no connection.
package pause

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// redialsMax is how many of its former peers a host dials when it resumes. The protocols find the others.
const redialsMax = 32

// ErrForeignHost means that the host was not made with Wrap.
var ErrForeignHost = errors.New("the host comes from Options.Host; give it a connection gater instead")

// Options connect a Gate to its node. All are required.
type Options struct {
	Host host.Host
	// OnChange stops or restarts the parts that would waste their retries, or that bypass the host.
	OnChange func(paused bool)
	// Skip reports whether a peer is not dialled again.
	Skip func(peer.ID) bool
}

// Gate pauses one host. It is made before the host, which takes the results of Wrap, and gets the host by Attach.
type Gate struct {
	o      Options
	paused atomic.Bool
	tasks  sync.WaitGroup                  // the running functions of While
	peers  atomic.Pointer[[]peer.AddrInfo] // connected before the pause

	mu        sync.Mutex     // held throughout Pause and Resume, to order them
	changed   chan struct{}  // closed by the next of them
	listeners []ma.Multiaddr // all that the host has had at a pause
}

// New returns a gate that is not paused.
func New() *Gate { return &Gate{changed: make(chan struct{})} }

// Attach precedes all other calls but Wrap.
func (g *Gate) Attach(o Options) {
	g.o = o

	// A connection may pass the gater just before a pause, and be listed after it.
	o.Host.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if g.Paused() {
			go c.Close()
		}
	}})
}

// Paused reports whether the host is paused. g may be nil.
func (g *Gate) Paused() bool { return g != nil && g.paused.Load() }

// Pause returns once the connections are closed, and the functions of While have ended.
func (g *Gate) Pause() error {
	if g.o.Host == nil {
		return ErrForeignHost
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.Paused() {
		return nil
	}
	swarm := g.o.Host.Network()
	g.listeners = ma.Unique(append(g.listeners, swarm.ListenAddresses()...))
	g.rememberPeers()
	g.set(true)

	var closing sync.WaitGroup
	for _, c := range swarm.Conns() {
		closing.Go(func() { _ = c.Close() }) // it ends in any case
	}
	closing.Wait()
	g.tasks.Wait()
	return nil
}

// Resume ends a pause. The system may have taken the sockets of a suspended process, so it listens again where a
// listener has failed. If that fails too, the host still resumes, and the next call tries again.
func (g *Gate) Resume() (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range g.listeners {
		swarm := g.o.Host.Network()
		if !maddr.IsBrowser(a) && !ma.Contains(swarm.ListenAddresses(), a) { // a browser's has a changing certificate
			err = errors.Join(err, swarm.Listen(a))
		}
	}
	if g.Paused() {
		g.set(false)
	}
	return err
}

// set changes the state. mu is held.
func (g *Gate) set(paused bool) {
	g.paused.Store(paused)
	g.o.OnChange(paused)
	close(g.changed)
	g.changed = make(chan struct{})
}

// While calls f for each period between pauses, with a context that ends with it, until ctx ends or f fails by itself.
func (g *Gate) While(ctx context.Context, f func(context.Context) error) error {
	for ctx.Err() == nil {
		period, end := context.WithCancel(ctx)
		var failure error
		var running sync.WaitGroup

		g.mu.Lock()
		changed := g.changed
		if !g.Paused() {
			g.tasks.Add(1)
			running.Go(func() {
				defer g.tasks.Done()
				if err := f(period); err != nil && period.Err() == nil {
					failure = err
					end()
				}
			})
		}
		g.mu.Unlock()

		notify.Wait(period, changed)
		end()
		running.Wait()
		if failure != nil {
			return failure
		}
	}
	return nil
}

// rememberPeers notes the connected peers with their addresses, which the peerstore soon forgets. Protected ones come
// first. A host that has not reconnected since the last pause keeps that list.
func (g *Gate) rememberPeers() {
	h := g.o.Host
	var protected, others []peer.AddrInfo
	for _, p := range slices.DeleteFunc(h.Network().Peers(), g.o.Skip) {
		if h.ConnManager().IsProtected(p, "") {
			protected = append(protected, h.Peerstore().PeerInfo(p))
		} else {
			others = append(others, h.Peerstore().PeerInfo(p))
		}
	}
	if all := append(protected, others...); len(all) > 0 {
		g.peers.Store(new(all[:min(len(all), redialsMax)]))
	}
}

// Run dials the former peers after each pause, ahead of the protocols' backoffs, until ctx ends.
func (g *Gate) Run(ctx context.Context) error {
	return g.While(ctx, func(ctx context.Context) error {
		peers := g.peers.Load()
		if peers == nil {
			return nil
		}
		var dials sync.WaitGroup
		for _, p := range *peers {
			dials.Go(func() { _ = redial.Connect(ctx, g.o.Host, p) }) // a protocol that needs it tries again
		}
		dials.Wait()
		return nil
	})
}
