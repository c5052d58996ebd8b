package fabric

import (
	"net/netip"

	"github.com/libp2p/go-libp2p/core/network"
)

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
