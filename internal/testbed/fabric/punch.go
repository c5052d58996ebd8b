package fabric

import (
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// syn returns the first packet of a hole punch, which leaves from the listening port.
func (d *dial) syn() nat.Packet {
	return nat.Packet{TCP: true, Begins: true, From: netip.AddrPortFrom(d.t.nic.addr, d.t.listening), To: d.to}
}

// openHole shows a hole punch to the dialer's router. Any other dial leaves from a port that nobody dials, and so opens
// nothing.
func (d *dial) openHole(now time.Time) {
	if !d.punches {
		return
	}
	n := d.t.nic
	if n.router == nil {
		n.router = nat.New(n.addr, nat.Options{})
	}
	n.router.Out(now, d.syn()) // it keeps the port, so nothing is rewritten
}

// passesNAT reports whether the router of the dialled peer, if it has one, admits the first packet.
func (d *dial) passesNAT(now time.Time, to *NIC) bool {
	if !to.line.NoInbound {
		return true
	}
	return d.punches && to.router != nil && to.router.Admits(now, d.syn())
}

// Punch connects the hosts that listen on a port of two peers, at once and in spite of NoInbound. Both accept the
// connection. Unlike a dial by libp2p, it also connects hosts that have a connection already.
func (n *NIC) Punch(o *NIC, port uint16) error {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	from, to := n.listeners[port], o.listeners[port]
	if from == nil || to == nil || n.dead || o.dead {
		return errRefused
	}
	near, far := multiaddr(netip.AddrPortFrom(n.addr, port)), multiaddr(netip.AddrPortFrom(o.addr, port))
	here, err := from.t.admit(network.DirInbound, far, to.t.id)
	if err != nil {
		return err
	}
	there, err := to.t.admit(network.DirInbound, near, from.t.id)
	if err != nil {
		here.Done()
		return err
	}
	c, r := n.f.newConn(from.t, to.t, near, far)
	c.scope, r.scope = here, there
	from.backlog, to.backlog = append(from.backlog, c), append(to.backlog, r)
	from.ready.Signal()
	to.ready.Signal()
	return nil
}
