// Package netns connects unmodified processes on one machine by emulated links. Each host is a Linux
// network namespace whose only exit is a TUN device, and this process forwards the packets as package
// link decides. It needs root, but no queueing discipline, other program or file.
//
// Hosts share everything but the network with the machine. Time is real, so a busy machine delivers
// late; Lateness reports by how much.
//
// Invariant: nothing outlives the process. A thread holds each namespace and a descriptor each device,
// so the kernel removes them on any exit, together with the programs that package process has tied to it.
package netns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// HostsMax is how many hosts a lab may have: each needs a thread and at least one program.
const HostsMax = 250

// Options configure a lab. The zero value is a lab without hosts.
type Options struct {
	Hosts int
	// Latency is how long a packet takes between two hosts, one way. Nil: none.
	Latency func(from, to int) time.Duration
	// Seed decides jitter and loss.
	Seed uint64
	// Private gives the hosts addresses in 10.0.0.0/8 instead of public-looking ones.
	Private bool
	// MTU of the hosts' devices, in bytes. 0: 1500.
	MTU int
	// Routers are those between a host and its line, the nearest first. Nil, or none: the host has
	// its public address itself.
	Routers func(host int) []nat.Options
	// Parallel must be set if the process has several labs at a time. A lab then does not raise the
	// priority of the process, which would raise that of the other labs' programs too.
	Parallel bool
}

// UnavailableError says why there can be no lab on this machine.
type UnavailableError struct{ Cause error }

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("no network namespaces here: %v", e.Cause)
}

// Unwrap returns the cause.
func (e *UnavailableError) Unwrap() error { return e.Cause }

// hostAddr returns the address of a host. As in package sim, each has a /16 of its own, so that peers do not take them
// for one operator. The hosts see each other in one subnet.
func (o Options) hostAddr(i int) netip.Addr {
	if o.Private {
		return netip.AddrFrom4([4]byte{10, byte(i), 0, 7})
	}
	return netip.AddrFrom4([4]byte{20, byte(i), 0, 7})
}

// homeAddr returns the private address of a host behind a router.
func homeAddr(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 168, byte(i), 2}) }

const (
	hostBits = 8  // of the prefix of hostAddr
	homeBits = 24 // and of homeAddr
)

// Host is one host of a lab. Its methods are safe for concurrent use.
type Host struct {
	lab    *Lab
	number int
	first  netip.Addr
	mtu    int
	thread *process.Thread
	moved  atomic.Pointer[netip.Addr] // see Renumber; not under the lab's lock, since Options.Latency may call Addr
}

// Addr is the address that others see the host at: its own, or its router's.
func (h *Host) Addr() netip.Addr {
	if addr := h.moved.Load(); addr != nil {
		return *addr
	}
	return h.first
}

// Reboot makes the host's routers forget their connections.
func (h *Host) Reboot() { h.lab.with(func(n *link.Net) { n.Reboot(h.number, n.Addr(h.number)) }) }

// Renumber is Reboot with a new public address, in the same /16. The host must have a router.
func (h *Host) Renumber() {
	h.lab.with(func(n *link.Net) {
		addr := n.Addr(h.number).As4()
		addr[2]++
		n.Reboot(h.number, netip.AddrFrom4(addr))
		h.moved.Store(new(n.Addr(h.number)))
	})
}

// Move is Renumber for a host without a router: its device gets the new address, as by DHCP.
func (h *Host) Move() error {
	h.Renumber()
	return h.Do(func() error { return configure(netip.PrefixFrom(h.Addr(), hostBits), h.mtu) })
}

// UseCubic makes cubic the congestion control of the host's TCP to an address, as on most machines, whatever this
// kernel's default is. If it is locked, no socket may ask for another.
func (h *Host) UseCubic(to netip.Addr, locked bool) error {
	return h.Do(func() error { return routeWithCubic(to, locked) })
}

// SetRouters replaces the routers of a host that was opened with at least one.
func (h *Host) SetRouters(routers ...nat.Options) {
	h.lab.with(func(n *link.Net) { n.SetRouters(h.number, routers...) })
}

// Do runs f on a thread in the host's namespace. The sockets that f creates and the programs that it starts stay in
// that namespace after f has returned. One f runs at a time.
func (h *Host) Do(f func() error) error { return h.thread.Do(f) }

// DialContext dials a numeric address from the host. Unlike a dial in Do, it holds up nothing else while it waits.
func (h *Host) DialContext(ctx context.Context, network, address string) (c net.Conn, err error) {
	t := process.NewThread()
	defer t.End()
	err = t.Do(func() (err error) {
		if err = follow(h); err == nil {
			c, err = new(net.Dialer).DialContext(ctx, network, address)
		}
		return err
	})
	return c, err
}

// SetLine changes the host's line from now on.
func (h *Host) SetLine(l lastmile.Line) { h.lab.with(func(n *link.Net) { n.SetLine(h.number, l) }) }

// SetGroup puts the host into a group; all begin in group 0.
func (h *Host) SetGroup(group int) { h.lab.with(func(n *link.Net) { n.SetGroup(h.number, group) }) }

// SetSilent drops all packets from and to the host, as if its power were gone.
func (h *Host) SetSilent(silent bool) {
	h.lab.with(func(n *link.Net) { n.SetSilent(h.number, silent) })
}

// SetNoUDP drops all UDP packets from and to the host, as some firewalls do.
func (h *Host) SetNoUDP(noUDP bool) { h.lab.with(func(n *link.Net) { n.SetNoUDP(h.number, noUDP) }) }

// Count returns how many connections the host's router knows; none if it has no router.
func (h *Host) Count() (c nat.Count) {
	h.lab.with(func(n *link.Net) { c = n.Count(time.Now(), h.number) })
	return c
}

// Traffic returns the counters of the host's line.
func (h *Host) Traffic() (t link.Traffic) {
	h.lab.with(func(n *link.Net) { t = n.Traffic(h.number) })
	return t
}
