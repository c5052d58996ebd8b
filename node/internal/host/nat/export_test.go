package nat

import (
	"net"

	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
)

// RelaysOn is NewRelays on a machine with the addresses that list tells.
func RelaysOn(list func() ([]net.Addr, error)) *Relays {
	r := NewRelays()
	r.own.list = list
	return r
}

// Neighbours is the filter of hole punches.
func (r *Relays) Neighbours() holepunch.AddrFilter { return r.near }
