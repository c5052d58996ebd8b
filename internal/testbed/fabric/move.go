package fabric

import (
	"net/netip"
	"time"
)

// Move gives a peer another address, as DHCP does. Its connections stop carrying anything, even a close, and look open
// at both ends for KeepAlive. Its listeners accept at the new address, but still report the old one.
func (n *NIC) Move(to netip.Addr) {
	f := n.f
	f.mu.Lock()
	defer f.mu.Unlock()
	void := &NIC{f: f, addr: n.addr, dead: true}
	f.nics[n.addr], f.nics[to] = void, n
	n.addr = to
	for _, near := range n.inOrder() {
		for _, c := range []*conn{near, near.remote} {
			c.remote = &conn{nic: void, remote: c, ended: errTimeout}
			f.at(time.Now().Add(f.o.KeepAlive), func(time.Time) { c.end(errTimeout) })
		}
	}
}
