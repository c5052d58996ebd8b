package events

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/redial"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/fabric"
)

const (
	port    = 4101
	latency = 20 * time.Millisecond
	// repairTime is how long a protocol may take to work again.
	repairTime = 10 * time.Second
)

// must and check are for setup, which no event disturbs.
func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func errOf[T any](_ T, err error) error { return err }

// until polls a condition.
func until(ctx context.Context, what string, ok func() bool) error {
	for !ok() {
		if !redial.Sleep(ctx, latency/2) {
			return errors.New("no " + what)
		}
	}
	return nil
}

type world struct {
	ctx    context.Context
	fabric *fabric.Fabric
	addrs  int // handed out

	client, server *side
}

func inWorld(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{ctx: t.Context(), fabric: fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return latency }})}
		t.Cleanup(func() { time.Sleep(time.Minute); w.fabric.Close() }) // the libraries' last timeouts run out
		f(t, w)
	})
}

// machine is a host's place in the network.
type machine struct {
	w    *world
	addr netip.Addr
	line fabric.Line
	nic  *fabric.NIC
	host host.Host
}

func (w *world) newAddr() netip.Addr {
	w.addrs++
	return netip.AddrFrom4([4]byte{byte(20 + w.addrs>>8), byte(w.addrs), 0, 1})
}

func (w *world) newMachine() machine {
	return machine{w: w, addr: w.newAddr(), line: fabric.Line{Up: 20e6, Down: 20e6}}
}

func (m *machine) listen() string { return m.w.fabric.Listen(netip.AddrPortFrom(m.addr, port)) }

func (m *machine) info() peer.AddrInfo {
	return peer.AddrInfo{ID: m.host.ID(), Addrs: []ma.Multiaddr{ma.StringCast(m.listen())}}
}

// plugIn returns the option that puts a new host on the machine.
func (m *machine) plugIn() libp2p.Option {
	m.nic = m.w.fabric.NIC(m.addr, m.line)
	return libp2p.ChainOptions(m.nic.Transport(), libp2p.DisableIdentifyAddressDiscovery(),
		libp2p.WithFxOption(fx.Invoke(func(h host.Host) { m.host = h })))
}

func (m *machine) move() {
	s := m.host.Network().(*swarm.Swarm)
	s.ListenClose(ma.StringCast(m.listen()))
	synctest.Wait()
	m.addr = m.w.newAddr()
	m.nic.Move(m.addr)
	check(s.Listen(ma.StringCast(m.listen())))
}

func (m *machine) streams() (all []network.Stream) {
	for _, c := range m.host.Network().Conns() {
		all = append(all, c.GetStreams()...)
	}
	return all
}

// side is a node that can be restarted.
type side struct {
	*node.Node
	machine
	options node.Options
	docs    *replica.Replica
	started func() // what its user runs after each start
}

func (w *world) newSide(t *testing.T, e event, o node.Options) *side {
	s := &side{machine: w.newMachine(), options: o, started: func() {}}
	s.line.NoInbound = e.relayed
	s.start()
	t.Cleanup(func() { check(s.Close()) })
	return s
}

func (s *side) start() {
	o := s.options
	o.Network, o.NoMDNS, o.Listen, o.Libp2p = "test", true, []string{s.listen()}, []libp2p.Option{s.plugIn()}
	s.Node = must(node.Open(s.w.ctx, o))
	s.docs = must(s.Docs())
	s.started()
}

// connect gives the two a new connection. How they would find each other is not the subject here.
func (w *world) connect() {
	check(w.client.nic.Punch(w.server.nic, port))
	synctest.Wait()
}
