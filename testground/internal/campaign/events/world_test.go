//go:build campaign

package events

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const (
	port    = 4101
	rate    = 20e6 // bits per second
	latency = 20 * time.Millisecond
	// repairTime is how long a protocol may take to work again.
	repairTime = 10 * time.Second
)

func errOf[T any](_ T, err error) error { return err }

// until polls a condition.
func until(ctx context.Context, what string, ok func() bool) error {
	if !testbed.Poll(ctx, ok) {
		return errors.New("no " + what)
	}
	return nil
}

type world struct {
	ctx     context.Context
	newPlug func(nat bool) plug
	settle  func() // lets the hosts notice a change

	client, server *side
}

// plug joins a machine to the simulated network or the real one.
type plug interface {
	listen() string
	transport() libp2p.Option // for a new host
	readdress()
	punch(to *machine) // makes a connection, in spite of NAT and of other connections
	become(condition)
}

type condition int

const (
	working condition = iota
	stalled
	crashed // until the next host
)

// machine is a host's place in the network.
type machine struct {
	plug
	w    *world
	host host.Host
}

func (w *world) newMachine(nat bool) machine { return machine{plug: w.newPlug(nat), w: w} }

func (m *machine) info() peer.AddrInfo {
	return peer.AddrInfo{ID: m.host.ID(), Addrs: []ma.Multiaddr{ma.StringCast(m.listen())}}
}

// plugIn returns the option that puts a new host on the machine.
func (m *machine) plugIn() libp2p.Option {
	return libp2p.ChainOptions(m.transport(), libp2p.DisableIdentifyAddressDiscovery(),
		libp2p.WithFxOption(fx.Invoke(func(h host.Host) { m.host = h })))
}

func (m *machine) move() {
	s := m.host.Network().(*swarm.Swarm)
	s.ListenClose(ma.StringCast(m.listen()))
	m.w.settle()
	m.readdress()
	must.Do(s.Listen(ma.StringCast(m.listen())))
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
	s := &side{machine: w.newMachine(e.relayed), options: o, started: func() {}}
	s.start()
	t.Cleanup(func() { must.Do(s.Close()) })
	return s
}

func (s *side) start() {
	o := s.options
	o.Network, o.NoMDNS, o.Listen, o.Libp2p = "test", true, []string{s.listen()}, []libp2p.Option{s.plugIn()}
	s.Node = must.Get(node.Open(s.w.ctx, o))
	s.docs = must.Get(s.Docs())
	s.started()
}

// connect gives the two a new connection. How they would find each other is not the subject here.
func (w *world) connect() {
	w.client.punch(&w.server.machine)
	w.settle()
}
