package nat

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/node/internal/host/nat/portmap"
)

// Reasons for the lack of a port mapping.
var (
	ErrNoGateway = portmap.ErrNoGateway
	ErrDoubleNAT = portmap.ErrDoubleNAT
)

// NoLease is the warning for State.Permanent.
const NoLease = "the router grants only permanent port mappings: they are removed at exit, but stay if the node is killed"

// PortMapper returns the NAT manager for a host that is being made. It is idle until its Start or MapPorts,
// and removes its mappings when the host is closed.
func (r *Relays) PortMapper(n network.Network) *portmap.Mapper {
	r.ports = portmap.New(n.ListenAddresses, portmap.Discover, func() { notify.Send(r.wake) })
	return r.ports
}

// MapPorts starts port mapping, unless it runs, and waits for the mapped addresses. The host's addresses then include them.
// The error is ErrNoGateway, ErrDoubleNAT or the gateway's refusal, and ErrOff for a host that was made elsewhere.
// Mapping is tried again in the background after an error.
func (r *Relays) MapPorts(ctx context.Context) ([]ma.Multiaddr, error) {
	if r.ports == nil {
		return nil, fmt.Errorf("map ports: %w", ErrOff)
	}
	addrs, err := r.ports.Await(ctx)
	if err != nil {
		return nil, fmt.Errorf("map ports: %w", err)
	}
	return addrs, nil
}

// Mapped returns the mapped addresses, and whether port mapping has been started.
func (r *Relays) Mapped() (addrs []ma.Multiaddr, on bool) {
	if r.ports == nil {
		return nil, false
	}
	return r.ports.Addrs(), r.ports.Started()
}
