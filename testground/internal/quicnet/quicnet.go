// Package quicnet is an in-memory packet network for libp2p's real QUIC transport, with its
// handshakes, encryption, congestion control, streams and timers. Package fabric models connections
// at far lower cost, and declares the types that both use.
//
// simnet provides the packets, the latency and each peer's uplink and downlink with FQ-CoDel queues.
// This package adds loss, jitter, partitions, crashes and changing links, the policers and shared
// bottlenecks of package lastmile, and the NAT of package nat. There are no intermediate routers, and
// simnet gives headers below UDP no time.
//
// Invariant: a packet is delivered only if, on arrival, its receiver has not crashed, no partition
// separates the two, and the receiver's NAT has a mapping for the sender.
package quicnet

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/marcopolo/simnet"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// Options of a network. The zero value is one without delay.
type Options struct {
	// Latency returns a packet's one-way delay from a to b. Nil means no delay.
	Latency func(a, b netip.Addr) time.Duration

	// Seed decides jitter and loss.
	Seed uint64
}

// Network is a network. Make it, and all hosts on it, in one bubble, or in none.
type Network struct {
	o       Options
	packets *simnet.Simnet

	// mu is never held while a packet is handed on, which may have to wait.
	mu       sync.Mutex // guards the following, and all of the NICs and their sockets
	nics     map[netip.Addr]*NIC
	made     uint64 // NICs so far
	cuts     fabric.Cuts
	shared   lastmile.Bottlenecks
	arrivals map[[2]netip.Addr]time.Time // of the last packet from one to the other
	trace    hash.Hash
}

// New makes a network. Close it after its hosts.
func New(o Options) *Network {
	if o.Latency == nil {
		o.Latency = func(a, b netip.Addr) time.Duration { return 0 }
	}
	n := &Network{
		o: o, nics: make(map[netip.Addr]*NIC), cuts: make(fabric.Cuts),
		arrivals: make(map[[2]netip.Addr]time.Time), trace: sha256.New(),
	}
	// simnet's log is discarded: packets to absent peers are normal here.
	n.packets = &simnet.Simnet{LatencyFunc: n.delay, Logger: slog.New(slog.DiscardHandler)}
	n.packets.Start()
	return n
}

// Close stops the network.
func (n *Network) Close() { n.packets.Close() }

// gates returns the gates on the way from a to b, in order, and nil for each that the way lacks. simnet can drop no
// packet that it has taken, so a packet meets them all when it is sent.
func (n *Network) gates(a, b *NIC) [4]*lastmile.Gate {
	var up, down *lastmile.Gate
	if a.gatesUplink() {
		up = &a.gates.Up
	}
	if b.gatesDownlink() {
		down = &b.gates.Down
	}
	exit, entry := n.shared.Between(a.line, b.line)
	return [...]*lastmile.Gate{up, exit, entry, down}
}

// delay returns a packet's travel time between two lines. Jitter never reorders packets: it models queues on the path,
// which keep their order, and QUIC would take an overtaken packet for lost.
func (n *Network) delay(p *simnet.Packet) time.Duration {
	from, to := addrPort(p.From).Addr(), addrPort(p.To).Addr()
	n.mu.Lock()
	defer n.mu.Unlock()
	a, b := n.nics[from], n.nics[to]
	if a == nil || b == nil {
		return 0
	}
	now := time.Now()
	var backlog time.Duration
	for _, g := range n.gates(a, b) {
		backlog = max(backlog, g.Backlog(now)) // the queues drain at the same time
	}
	d := backlog + n.o.Latency(from, to)
	if j := a.line.Jitter + b.line.Jitter; j > 0 {
		d += time.Duration(a.rng.Int64N(int64(j)))
	}
	pair := [2]netip.Addr{from, to}
	at := now.Add(d)
	if last := n.arrivals[pair]; at.Before(last) {
		at = last
	}
	n.arrivals[pair] = at
	return at.Sub(now)
}

// Trace returns a hash of all packets that have arrived so far: their times, senders, receivers and bytes.
func (n *Network) Trace() [32]byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	return [32]byte(n.trace.Sum(nil))
}

// note adds to the trace: time and length in 8 bytes each, from and to in 16 bytes
// each, data.
func (n *Network) note(from, to netip.Addr, data []byte) {
	a, b := from.As16(), to.As16()
	head := make([]byte, 0, 48)
	head = binary.LittleEndian.AppendUint64(head, uint64(time.Now().UnixNano()))
	head = binary.LittleEndian.AppendUint64(head, uint64(len(data)))
	n.trace.Write(append(append(head, a[:]...), b[:]...))
	n.trace.Write(data)
}

// random returns the source of a new NIC's loss and jitter. Each has its own, because the order in which peers send at
// the same moment is undefined.
func (n *Network) random() *rand.Rand {
	n.made++
	return rand.New(rand.NewPCG(n.o.Seed, n.made))
}

func addrPort(a net.Addr) netip.AddrPort {
	udp, ok := a.(*net.UDPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := udp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
