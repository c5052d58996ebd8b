package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"runtime/pprof"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
)

const (
	// networkName separates the peers from every other network.
	networkName = "sim"
	port        = 4001
)

// PeerOptions configure a peer. The zero value has a perfect line, in region 0.
type PeerOptions struct {
	Line   fabric.Line
	Region int // of Regions
	// Bootstrap lists the peers through which it joins the network.
	Bootstrap []*Peer
	// Table lists the peers that it knows from a run that has just ended.
	Table []*Peer
	// Conns is the low watermark of its connection manager; the high one is three times as much. 0 keeps the peer's own
	// default.
	Conns int
	// NoSwarm restricts it to bitswap.
	NoSwarm bool
	// Skew is how far its clock is ahead; see SetSkew.
	Skew time.Duration
	// Key is its identity. Nil derives one from the seed.
	Key crypto.PrivKey
	// Addr is its IP address, which no other peer may have. The zero value is one in a /16 of its own.
	Addr netip.Addr
}

// Peer is a member of a network. It has an identity, an address and stored data, whether or not it is running.
type Peer struct {
	net    *Network
	number int
	id     peer.ID
	key    crypto.PrivKey
	addr   netip.Addr
	region atomic.Int64
	meter  meter
	o      PeerOptions

	// node is the running node. It is read without mu, because Start holds mu while a node opens, and a goroutine that
	// waits for a mutex stops the bubble's clock.
	node  atomic.Pointer[node.Node]
	guest atomic.Pointer[Guest]

	mu     sync.Mutex // guards the following
	nic    NIC
	store  *blockstore.Mem
	state  ds.Batching
	change func(*node.Options)
	access *publicnet.Access // nil without JoinInternet
	home   bool              // access has a router with NAT

	noMultipath bool
}

// Add creates a peer without starting it.
func (n *Network) Add(o PeerOptions) (*Peer, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	// The key depends only on the seed and the peer's number.
	number := len(n.peers)
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], n.config.Seed)
	binary.LittleEndian.PutUint64(seed[8:], uint64(number))
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8(seed))
	if err != nil {
		return nil, fmt.Errorf("add peer: %w", err)
	}
	if o.Key != nil {
		key = o.Key
	}

	p := &Peer{
		net: n, number: number, key: key, o: o,
		// Each peer has a /16 of its own, so that they do not look like one operator's.
		addr: netip.AddrFrom4([4]byte{byte(20 + number>>8), byte(number), 0, 7}),
	}
	p.SetRegion(o.Region)
	if o.Addr.IsValid() {
		p.addr = o.Addr
	}
	if p.id, err = peer.IDFromPrivateKey(key); err != nil {
		return nil, fmt.Errorf("add peer: %w", err)
	}
	if o.Skew != 0 {
		if err := p.SetSkew(o.Skew); err != nil {
			return nil, fmt.Errorf("add peer: %w", err)
		}
	}

	p.forget()
	n.peers = append(n.peers, p)
	n.byAddr[p.addr] = p
	return p, nil
}

// forget discards the peer's blocks and state.
func (p *Peer) forget() {
	p.store, p.state = blockstore.NewMem(), dssync.MutexWrap(ds.NewMapDatastore())
}

// String is a short name, such as "peer 7".
func (p *Peer) String() string { return fmt.Sprintf("peer %d", p.number) }

// Number returns the peer's index in its network, from 0.
func (p *Peer) Number() int { return p.number }

// ID is the peer ID.
func (p *Peer) ID() peer.ID { return p.id }

// Region returns the peer's region.
func (p *Peer) Region() int { return int(p.region.Load()) }

// SetRegion moves the peer to a region.
func (p *Peer) SetRegion(region int) { p.region.Store(int64(region)) }

// Addr is a multiaddr with /p2p/ID.
func (p *Peer) Addr() string { return fmt.Sprintf("%s/p2p/%s", p.listen(), p.id) }

func (p *Peer) listen() string { return p.net.fabric.Listen(netip.AddrPortFrom(p.addr, port)) }

// Node is the running node, nil if the peer does not run.
func (p *Peer) Node() *node.Node { return p.node.Load() }

// NIC is the peer's end of the network, nil until it has run.
func (p *Peer) NIC() NIC {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nic
}

// plugIn gives the peer its interface, which is a new one after a crash. The caller holds mu.
func (p *Peer) plugIn() {
	p.nic = p.net.fabric.NIC(p.addr, p.o.Line)
	p.meter.follow(p.nic)
}

// Logger returns the logger of the peer's software.
func (p *Peer) Logger() *slog.Logger {
	c := &p.net.config
	all := c.Logger.With("peer", p.number)
	if c.PeerLog == nil {
		return all
	}
	return slog.New(slog.NewMultiHandler(all.Handler(), c.PeerLog(p)))
}

// Start opens the node with the peer's stored blocks and state.
func (p *Peer) Start(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Runs() {
		return fmt.Errorf("start %s: it runs", p)
	}

	p.plugIn()
	o := node.Options{
		Network: networkName, Listen: p.listenAddrs(), NoMDNS: true, NoNATTraversal: p.access == nil, NoSwarm: p.o.NoSwarm,
		Store: p.store, State: p.state, NoMultipath: p.noMultipath,
		Logger: p.Logger(),
		Libp2p: p.hostOptions(),
	}
	if p.access != nil { // strangers on the internet do not know each other
		p.o.Bootstrap, p.o.Table = nil, nil
	}
	for _, b := range p.o.Bootstrap {
		o.Bootstrap = append(o.Bootstrap, b.Addr())
	}
	if p.change != nil {
		p.change(&o)
	}
	// This follows change, because it depends on the network that change selects.
	if p.access != nil {
		p.useInternet(&o)
	}

	var n *node.Node
	var err error
	labelled(ctx, p, func(ctx context.Context) {
		if err = p.remember(ctx); err == nil {
			n, err = node.Open(ctx, o)
		}
	})
	if err != nil {
		return fmt.Errorf("start %s: %w", p, err)
	}

	p.node.Store(n)
	return nil
}

// labelled runs f with the peer's pprof label, which goroutines started by f inherit. The label names the peer in stack
// traces and profiles, and selects its clock.
func labelled(ctx context.Context, p *Peer, f func(context.Context)) {
	if panicked := p.net.config.Panicked; panicked != nil {
		defer func() {
			if v := recover(); v != nil {
				panicked(v)
			}
		}()
	}
	own := pprof.WithLabels(ctx, pprof.Labels(det.PeerLabel, strconv.Itoa(p.number)))
	pprof.SetGoroutineLabels(own)
	f(own)
	pprof.SetGoroutineLabels(ctx) // not deferred as in pprof.Do, or a panic would lose the label
}

// Stop shuts down the peer's node or guest gracefully.
func (p *Peer) Stop() error {
	if end := p.take(); end != nil {
		return end()
	}
	return nil
}

// Crash silences the peer's interface, and then ends the peer. Its stored data remains, unless lose is set.
func (p *Peer) Crash(lose bool) error {
	remote, elsewhere := p.Guest().(Remote)
	end := p.take()
	if end == nil {
		return errors.New("crash: peer does not run")
	}
	p.NIC().Crash()
	if elsewhere {
		return remote.Kill(lose)
	}
	err := end()
	if lose {
		p.mu.Lock()
		p.forget()
		p.mu.Unlock()
	}
	return err
}

// SetBootstrap sets the peers through which p joins when it starts.
func (p *Peer) SetBootstrap(by []*Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.o.Bootstrap = by
}

// SetTable sets the peers that p knows when it starts for the first time, or as a guest.
func (p *Peer) SetTable(known []*Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.o.Table = known
}

// SetNoSwarm sets whether the peer uses only bitswap from its next start on.
func (p *Peer) SetNoSwarm(alone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.o.NoSwarm = alone
}

// SetNoMultipath sets whether the peer keeps to one connection and to cubic from its next start on.
func (p *Peer) SetNoMultipath(off bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noMultipath = off
}

// Configure has change edit the node's options before each start.
func (p *Peer) Configure(change func(*node.Options)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change = change
}

// SetGroup puts the peer into a group for cuts, whether it runs or not.
func (p *Peer) SetGroup(group int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nic == nil {
		p.plugIn()
	}
	p.nic.SetGroup(group)
}

// SetLine changes the peer's line from now on.
func (p *Peer) SetLine(l fabric.Line) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.o.Line = l
	if p.nic != nil {
		p.nic.SetLine(l)
	}
}
