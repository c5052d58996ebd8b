// Package procs runs real p2pnode daemons as the peers of a sim network. Each has a network namespace
// with an emulated link (package netns) where that is permitted; otherwise all share an unshaped loopback.
//
// Daemons are driven only by the control API, flags and signals, and get their key in the repo before
// the first start. Time is real, and routing tables cannot be preloaded.
//
// Invariant: nothing outlives Close, and on Linux no daemon outlives this process.
package procs

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// PeersMax is how many daemons there may be.
const PeersMax = netns.HostsMax

// Options configure a Ground.
type Options struct {
	Binary string // p2pnode
	Dir    string // holds the repos; it must exist, and is not removed
	Peers  int    // the maximum number
	Seed   uint64 // determines jitter and loss, but not the daemons' own random choices
	// Loopback does without namespaces even where they could be made.
	Loopback bool
}

// Ground is the network that daemons run on. It is the fabric of one sim network: pass its Medium to sim.New, and its
// Start to sim.Peer.StartGuest. Its methods are safe for concurrent use.
type Ground struct {
	o        Options
	lab      *netns.Lab // nil on loopback
	why      error      // why there is no lab
	loopback *process.Thread
	once     sync.Once

	mu      sync.Mutex // guards the following
	latency func(a, b netip.Addr) time.Duration
	ports   map[netip.Addr]int  // of peers on loopback
	nobody  error               // the error of finding a free port
	died    []error             // daemons that ended without being told to
	daemons map[peer.ID]*Daemon // the last one of each peer
}

// Open creates a Ground. If namespaces are unavailable it falls back to loopback, which is no error; see Lines.
func Open(o Options) (*Ground, error) {
	if o.Peers > PeersMax {
		return nil, fmt.Errorf("open ground: %d daemons, want at most %d", o.Peers, PeersMax)
	}
	g := &Ground{o: o, ports: make(map[netip.Addr]int), daemons: make(map[peer.ID]*Daemon)}
	if o.Loopback {
		g.why = errors.New("they were not requested")
	} else {
		g.lab, g.why = netns.Open(netns.Options{Hosts: o.Peers, Latency: g.delay, Seed: o.Seed})
	}
	var no *netns.UnavailableError
	if g.lab == nil && !o.Loopback && !errors.As(g.why, &no) {
		return nil, fmt.Errorf("open ground: %w", g.why)
	}
	if g.lab == nil {
		g.loopback = process.NewThread()
		return g, nil
	}
	if err := g.useCubic(); err != nil {
		return nil, fmt.Errorf("open ground: %w", errors.Join(err, g.lab.Close()))
	}
	return g, nil
}

// useCubic gives the hosts the congestion control of most machines, so that a run does not depend on this kernel's
// default. A daemon may still ask for BBR.
func (g *Ground) useCubic() error {
	hosts := g.lab.Hosts()
	for _, from := range hosts {
		for _, to := range hosts {
			if err := from.UseCubic(to.Addr(), false); err != nil {
				return err
			}
		}
	}
	return nil
}

// Lines returns nil if the daemons have lines of their own, and otherwise the reason.
func (g *Ground) Lines() error { return g.why }

// Lateness returns how late the emulation has delivered packets. It is zero on loopback.
func (g *Ground) Lateness() netns.Lateness {
	if g.lab == nil {
		return netns.Lateness{}
	}
	return g.lab.Lateness()
}

// Medium makes the ground the fabric of a network.
func (g *Ground) Medium(o fabric.Options) sim.Fabric {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.latency = o.Latency
	return g
}

func (g *Ground) delay(from, to int) time.Duration {
	g.mu.Lock()
	latency := g.latency
	g.mu.Unlock()
	if latency == nil {
		return 0
	}
	return latency(g.lab.Hosts()[from].Addr(), g.lab.Hosts()[to].Addr())
}

// Listen implements sim.Fabric.
func (g *Ground) Listen(at netip.AddrPort) string {
	if g.lab != nil {
		return fmt.Sprintf("/ip4/%s/tcp/%d", at.Addr(), at.Port())
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ports[at.Addr()] == 0 {
		g.ports[at.Addr()] = g.freePort()
	}
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", g.ports[at.Addr()])
}

// freePort returns an unused loopback port; g.mu is held. Another process may take it before the daemon listens, which
// then reports that.
func (g *Ground) freePort() int {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		g.nobody = err
		return 0
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// SetCut implements sim.Fabric. On loopback nothing is cut.
func (g *Ground) SetCut(a, b int, c fabric.Cut) {
	if g.lab != nil {
		g.lab.SetCut(a, b, c)
	}
}

// Trace implements sim.Fabric: no two runs of daemons are the same.
func (g *Ground) Trace() [32]byte { return [32]byte{} }

// Died returns the errors of daemons that ended without being told to.
func (g *Ground) Died() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return errors.Join(append(g.died, g.nobody)...)
}

func (g *Ground) mourn(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.died = append(g.died, err)
}

// Close implements sim.Fabric: it ends daemons that still run at once, and removes their hosts.
func (g *Ground) Close() {
	g.once.Do(func() {
		g.mu.Lock()
		daemons := g.daemons
		g.daemons = nil
		g.mu.Unlock()
		for _, d := range daemons {
			d.end()
		}
		if g.lab == nil {
			g.loopback.End()
			return
		}
		if err := g.lab.Close(); err != nil {
			g.mourn(err)
		}
	})
}

// admit notes a daemon, unless the ground is closed.
func (g *Ground) admit(d *Daemon) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.daemons == nil {
		return errors.New("the ground is closed")
	}
	if last := g.daemons[d.id]; last != nil {
		d.peak.Store(last.peak.Load())
	}
	g.daemons[d.id] = d
	return nil
}

// PeakMB returns each peer's peak memory, over all its daemons.
func (g *Ground) PeakMB() map[peer.ID]float64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	peaks := make(map[peer.ID]float64)
	for id, d := range g.daemons {
		peaks[id] = float64(d.weigh()) / 1e6
	}
	return peaks
}
