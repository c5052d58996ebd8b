package replica

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// StatusError is a peer's refusal of a request.
type StatusError struct {
	Peer   peer.ID
	Status wire.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("peer %s answers: %s", e.Peer, e.Status) }

// Is lets the layers below this package test the status.
func (e *StatusError) Is(target error) bool { return target == station.Status(e.Status) }
