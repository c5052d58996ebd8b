package quicnet

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p/core/transport"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// conn is a connection that began at a NIC, or ended there.
type conn struct {
	transport.CapableConn
	remote netip.Addr
}

// SetGroup puts a peer into a group; all begin in group 0.
func (c *NIC) SetGroup(group int) {
	c.n.mu.Lock()
	c.group = group
	doomed := c.n.dropped()
	c.n.mu.Unlock()
	end(doomed)
}

// SetCut separates the groups a and b, or joins them again. Packets between them are lost, as on a cut cable. With
// fabric.Hold that is all: QUIC retransmits them when the cut heals, unless it has timed out. With fabric.Drop the
// connections end at once, on both sides.
func (n *Network) SetCut(a, b int, c fabric.Cut) {
	n.mu.Lock()
	n.cuts.Set(a, b, c)
	doomed := n.dropped()
	n.mu.Unlock()
	end(doomed)
}

func (n *Network) cut(a, b *NIC) fabric.Cut { return n.cuts.Between(a.group, b.group) }

// dropped removes and returns the connections that a cut ends, ordered by address and age.
func (n *Network) dropped() []conn {
	nics := slices.SortedFunc(maps.Values(n.nics), func(a, b *NIC) int { return a.addr.Compare(b.addr) })
	var list []conn
	for _, c := range nics {
		c.conns = slices.DeleteFunc(c.conns, func(k conn) bool {
			other := n.nics[k.remote]
			drop := other != nil && n.cut(c, other) == fabric.Drop
			if drop {
				list = append(list, k)
			}
			return drop
		})
	}
	return list
}

// end closes connections. Their close frames are lost in the cut.
func end(doomed []conn) {
	for _, c := range doomed {
		c.Close() // it may be closed already
	}
}
