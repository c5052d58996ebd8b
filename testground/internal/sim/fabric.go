package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/quicnet"
)

// Fabric is the simulated network that carries the peers' traffic. Packages fabric and quicnet provide one each.
type Fabric interface {
	// NIC returns the network interface of an address. It creates one on first use, and again after a crash.
	NIC(addr netip.Addr, line fabric.Line) NIC
	// Listen returns the multiaddr with which a host listens on an address and port.
	Listen(at netip.AddrPort) string
	// SetCut separates the groups a and b, or joins them again.
	SetCut(a, b int, c fabric.Cut)
	// Trace returns a hash of all traffic that has arrived so far, and of its timing.
	Trace() [32]byte
	// Close stops the network. Close all hosts first.
	Close()
}

// NIC is a peer's end of a fabric.
type NIC interface {
	// Transport returns a libp2p option that makes the NIC the host's only transport.
	Transport() libp2p.Option
	// SetLine changes the line from now on.
	SetLine(fabric.Line)
	// SetGroup puts the peer into a group, for cuts; all begin in group 0.
	SetGroup(group int)
	// Crash silences the interface for good, without closing its connections.
	Crash()
	// Traffic returns the line's counters.
	Traffic() fabric.Traffic
}

// Medium makes a fabric.
type Medium func(fabric.Options) Fabric

// The names of the media.
const (
	NameMem   = "mem"
	NameQUIC  = "quic"
	NameCubic = "cubic"
)

// DefaultMedium carries a run that names no other. All recorded figures depend on it.
const DefaultMedium = NameCubic

// Revision numbers the changes of a medium that alter the figures of a run. It is 0 for those of release 0.5.0.
func Revision(medium string) int {
	if medium == NameCubic {
		return 1
	}
	return 0
}

// Ideal reports whether the medium is Mem, which has no queues, bursts of loss or gaters.
func (n *Network) Ideal() bool {
	m, modelled := n.fabric.(mem)
	return modelled && m.ideal
}

// MediumNames lists the media by name.
func MediumNames() []string { return []string{NameMem, NameQUIC, NameCubic} }

// MediumOf returns the medium with that name.
func MediumOf(name string) (Medium, error) {
	media := []Medium{Mem, QUIC, Cubic}
	if i := slices.Index(MediumNames(), name); i >= 0 {
		return media[i], nil
	}
	return nil, fmt.Errorf("no network %q; there is %v", name, MediumNames())
}

// Mem is the medium of package fabric, with ideal senders. Saved runs replay in it, so its behaviour must not change.
func Mem(o fabric.Options) Fabric { return mem{fabric.New(o), !o.Congestion} }

// Cubic is the medium of package fabric with senders that pay for slow start and loss, and streams like yamux's.
func Cubic(o fabric.Options) Fabric {
	o.Congestion, o.Strict, o.HolePunching = true, true, true
	return Mem(o)
}

// QUIC is the medium of package quicnet: real QUIC over simulated packets. Connections have QUIC's own idle timeout,
// which Options.KeepAlive does not change.
func QUIC(o fabric.Options) Fabric {
	return quic{quicnet.New(quicnet.Options{Latency: o.Latency, Seed: o.Seed})}
}

type mem struct {
	*fabric.Fabric
	ideal bool
}

func (m mem) NIC(addr netip.Addr, line fabric.Line) NIC { return m.Fabric.NIC(addr, line) }

type quic struct{ *quicnet.Network }

func (q quic) NIC(addr netip.Addr, line fabric.Line) NIC { return q.Network.NIC(addr, line) }
