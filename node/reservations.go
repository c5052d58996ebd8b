package node

import (
	"errors"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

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
