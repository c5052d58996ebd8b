package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/relayservice"
)

// ErrNotRelay means that a node was opened without Options.Relay, or offline.
var ErrNotRelay = errors.New("this node is not a relay")

// RelayPolicy sets which peers a relay serves, and at which rates. Limits also apply to relayed bytes.
type RelayPolicy struct {
	// Allow lists the peers that may hold a relay reservation. Any peer, of any network, may dial them. With nil, all
	// members of the node's network may reserve and dial; an empty non-nil list admits none.
	Allow []peer.ID `json:"allow"`
	// BytesPerSec bounds all relayed traffic, and is LimitMin at least. 0 means 100 Mbit/s, negative unlimited.
	BytesPerSec int64 `json:"bytes_per_sec"`
	// PeerBytesPerSec bounds the traffic from and to each peer likewise. 0 means 25 Mbit/s.
	PeerBytesPerSec int64 `json:"peer_bytes_per_sec"`
}

// RelayStats are the counters of a relay. All but the first two count since Open.
type RelayStats struct {
	Reservations       int   `json:"reservations"`        // held now
	Circuits           int   `json:"circuits"`            // relayed connections open now
	CircuitsOpened     int64 `json:"circuits_opened"`     // established
	Bytes              int64 `json:"bytes"`               // forwarded, each counted once
	ReservationsDenied int64 `json:"reservations_denied"` // refused by the policy
	ReservationsFull   int64 `json:"reservations_full"`   // refused by a limit
	CircuitsDenied     int64 `json:"circuits_denied"`     // refused by the policy
	CircuitsFull       int64 `json:"circuits_full"`       // refused by a limit
	CircuitsNoTarget   int64 `json:"circuits_no_target"`  // refused because the target had no reservation
}

func (p RelayPolicy) checked() (relayservice.Policy, error) {
	for _, rate := range []int64{p.BytesPerSec, p.PeerBytesPerSec} {
		if err := (exchange.Limits{UpBytesPerSec: max(rate, 0)}).Check(); err != nil {
			return relayservice.Policy{}, err
		}
	}
	for _, id := range p.Allow {
		if _, err := peer.IDFromBytes([]byte(id)); err != nil {
			return relayservice.Policy{}, fmt.Errorf("allow %q: invalid peer ID: %w", string(id), err)
		}
	}
	return relayservice.Policy{Allow: p.Allow, Rate: p.BytesPerSec, PeerRate: p.PeerBytesPerSec}, nil
}

// openRelay makes the relay service if o asks for one. Peers find it in the DHT.
func (n *Node) openRelay(o Options) error {
	if !o.Relay {
		return nil
	}
	policy, err := o.RelayPolicy.checked()
	if err != nil {
		return fmt.Errorf("open relay: %w", err)
	}
	n.relayKey = nat.Key(o.Network)
	n.relayService = relayservice.New(n.host, relayservice.Options{
		Policy: policy, Member: nat.Member(o.Network), Logger: o.Logger,
		Charge: func(size int, done <-chan struct{}) { n.exchange.Charge(size, done) }, // opened later
	})
	return nil
}

func (n *Node) runRelay(ctx context.Context) error {
	if err := n.dht.ProvideNew(ctx, n.relayKey); err != nil {
		return fmt.Errorf("publish the relay's provider record: %w", err)
	}
	return n.relayService.Run(ctx)
}

// RelayPolicy returns the current policy, with the default rates filled in. The error is ErrNotRelay.
func (n *Node) RelayPolicy() (RelayPolicy, error) {
	if n.relayService == nil {
		return RelayPolicy{}, fmt.Errorf("read relay policy: %w", ErrNotRelay)
	}
	p := n.relayService.Policy()
	return RelayPolicy{Allow: p.Allow, BytesPerSec: p.Rate, PeerBytesPerSec: p.PeerRate}, nil
}

// SetRelayPolicy replaces the policy until Close. Running circuits follow the new rates, and only the peers
// that lose their reservation are disconnected. The error is ErrNotRelay, or exchange.ErrLimits.
func (n *Node) SetRelayPolicy(p RelayPolicy) error {
	if err := n.life.Err(); err != nil {
		return fmt.Errorf("set relay policy: %w", err)
	}
	if n.relayService == nil {
		return fmt.Errorf("set relay policy: %w", ErrNotRelay)
	}
	policy, err := p.checked()
	if err != nil {
		return fmt.Errorf("set relay policy: %w", err)
	}
	n.relayService.SetPolicy(policy)
	return nil
}

// ReservationState is a relay's answer to this node's reservation request.
type ReservationState string

const (
	ReservationHeld    ReservationState = "held"    // the relay forwards whole transfers
	ReservationLimited ReservationState = "limited" // held, but the relay forwards only enough for a hole punch
	ReservationDenied  ReservationState = "denied"  // this node is not on the allow-list, or in another network
	ReservationFull    ReservationState = "full"    // the relay is at capacity
)

// Reservation is the state of a relay reservation.
type Reservation struct {
	Relay string           `json:"relay"` // peer ID
	State ReservationState `json:"state"`
}

// Reservations returns this node's held reservations, followed by the refused ones.
func (n *Node) Reservations() []Reservation {
	if n.relays == nil {
		return nil
	}
	var list []Reservation
	s := n.relays.State()
	for _, relay := range s.Relays {
		state := ReservationHeld
		if slices.Contains(s.Limited, relay) {
			state = ReservationLimited
		}
		list = append(list, Reservation{relay.String(), state})
	}
	for _, relay := range slices.Sorted(maps.Keys(s.Refused)) {
		state := ReservationDenied
		if errors.Is(s.Refused[relay], nat.ErrFull) {
			state = ReservationFull
		}
		list = append(list, Reservation{relay.String(), state})
	}
	return list
}
