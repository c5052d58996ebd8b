package reach

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// Reasons for the lack of a relay reservation or a port mapping.
var (
	ErrOff       = errors.New("NAT traversal is turned off")
	ErrNoRelay   = errors.New("the peer is not a relay")
	ErrRefused   = errors.New("the relay does not admit this node")
	ErrFull      = errors.New("the relay has no free reservation")
	ErrNoGateway = errors.New("the router answers neither UPnP nor NAT-PMP")
	ErrDoubleNAT = errors.New("the router is itself behind NAT")
)

// Via adds a relay that the user has named, and waits for the result of a reservation.
func (r *Relays) Via(ctx context.Context, relay peer.AddrInfo) error { return ErrOff }

// MapPorts starts port mapping, unless it runs, and waits for the mapped addresses.
func (r *Relays) MapPorts(ctx context.Context) ([]ma.Multiaddr, error) { return nil, ErrNoGateway }

// Mapped returns the mapped addresses, and whether port mapping is on.
func (r *Relays) Mapped() (addrs []ma.Multiaddr, on bool) { return nil, false }

// Source is a further network that has relays.
type Source struct {
	Search    Search             // finds candidates; may be nil
	Bootstrap []peer.ID          // used only while no other relay is available
	Owns      func(peer.ID) bool // reports whether a peer is known only through this network
}

// AddSource uses the relays of a further network until remove is called.
func (r *Relays) AddSource(s Source) (remove func()) { return func() {} }

// PunchFailed reports whether the last hole punch with a peer failed, and no direct connection has followed.
func (r *Relays) PunchFailed(p peer.ID) bool { return false }
