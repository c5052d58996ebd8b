package lab

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Peer is one machine. It keeps its key, address, link and stored data across restarts. Call the methods
// that change a peer from one goroutine at a time; the others are safe for concurrent use.
type Peer struct {
	net    *Network
	sim    *sim.Peer
	rand   *rand.Rand
	link   Link
	open   func(context.Context) error // nil before the first start
	app    App
	cancel atomic.Pointer[context.CancelFunc] // of the app
}

// Number returns the peer's index in [Network.Peers].
func (p *Peer) Number() int { return p.sim.Number() }

// String returns a name such as "peer 7".
func (p *Peer) String() string { return p.sim.String() }

// Info returns the peer's ID and address, for a host's Connect.
func (p *Peer) Info() peer.AddrInfo { return p.sim.Info() }

// Addr returns the peer's multiaddr with /p2p/ID, for a node's Connect.
func (p *Peer) Addr() string { return p.sim.Addr() }

// Running reports whether the peer has started, and not stopped or crashed since.
func (p *Peer) Running() bool { return p.sim.Runs() }

// Node returns the running node, or nil. Each start makes a new one. Pass it to app.On for documents.
func (p *Peer) Node() *node.Node { return p.sim.Node() }

// Host returns the running host, which may be a node's, or nil. Each start makes a new one.
func (p *Peer) Host() host.Host {
	if n := p.Node(); n != nil {
		return n.Host()
	}
	g, _ := p.sim.Guest().(guest)
	return g.host
}

// Logger returns the logger for your code on this peer. The flag -logs saves its records, with those of the peer's node.
func (p *Peer) Logger() *slog.Logger { return p.sim.Logger() }

// Go calls f in a new goroutine of the peer. In [Test], its panic fails only that test, while one after a
// plain go statement ends the test binary.
func (p *Peer) Go(f func()) { go p.sim.Do(context.Background(), func(context.Context) { f() }) }

// Rand returns the peer's own random numbers, which follow from the seed.
func (p *Peer) Rand() *rand.Rand { return p.rand }

// Record is [Network.Record] for a value about this peer.
func (p *Peer) Record(series string, value float64) {
	p.net.record(series, p.Number(), value)
}

// Configure lets change edit the node's options before each start. Keep the addresses and the transport.
// NoMultipath turns off its remedy for loss.
func (p *Peer) Configure(change func(*node.Options)) { p.sim.Configure(change) }

// SetSkew sets how far time.Now is ahead in the peer's goroutines. It fails without -det.
func (p *Peer) SetSkew(by time.Duration) error { return p.sim.SetSkew(by) }

// Stop shuts the peer down in order, so that the others notice at once. It does nothing to a peer that is
// not running.
func (p *Peer) Stop() error {
	p.endApp()
	return p.sim.Stop()
}

// Crash silences the peer's link, and then ends it. The others notice after about 30 s. A node's blocks and
// documents stay: the simulator has no disk that could tear a write.
func (p *Peer) Crash() error { return p.crash(false) }

// Wipe is a Crash that also loses all stored data but the key.
func (p *Peer) Wipe() error { return p.crash(true) }

func (p *Peer) crash(lose bool) error {
	if !p.Running() {
		return fmt.Errorf("crash %s: it is not running", p)
	}
	p.sim.NIC().Crash() // before the app can say goodbye
	p.endApp()
	return p.sim.Crash(lose)
}

// Restart starts a peer that has stopped or crashed, and calls its [App] again.
func (p *Peer) Restart(ctx context.Context) (err error) {
	if p.open == nil {
		return fmt.Errorf("restart %s: it has never started; call StartNodes or StartHosts", p)
	}
	if err := p.open(ctx); err != nil || p.app == nil {
		return err
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.cancel.Store(&cancel)
	defer context.AfterFunc(ctx, cancel)() // ctx limits the setup, but not the app's life
	p.sim.Do(life, func(ctx context.Context) { err = p.app(ctx, p) })
	return err
}

func (p *Peer) endApp() {
	if cancel := p.cancel.Swap(nil); cancel != nil {
		(*cancel)()
	}
}
