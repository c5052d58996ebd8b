package node

import (
	"errors"
	"fmt"
)

// ErrAlone means that a node knows no peer of its network.
var ErrAlone = errors.New("no peer of the network is known")

// Ready returns nil if the node is ready for work. Otherwise it returns ErrClosed; ErrReadOnly, disk.ErrBroken,
// disk.ErrStalled or disk.ErrFull if the repo accepts no writes; or ErrAlone if the DHT's routing table is empty.
// A relay may be its network's only DHT server, so it is alone only if it has bootstrap peers and no reservation.
func (n *Node) Ready() error {
	if err := n.life.Err(); err != nil {
		return err
	}
	if err := n.writable(); err != nil {
		return err
	}
	if n.dht != nil && n.dht.Stats().TableSize == 0 && !n.servesAlone() {
		return fmt.Errorf("find content: %w", ErrAlone)
	}
	return nil
}

// servesAlone reports whether the node is a relay that needs no other DHT server. Peers behind NAT are DHT
// clients, and so in no routing table.
func (n *Node) servesAlone() bool {
	return n.relayService != nil && (len(n.bootstrap) == 0 || n.relayService.Stats().Reservations > 0)
}

// writable returns nil if the repo takes new blocks.
func (n *Node) writable() error {
	if n.readOnly {
		return fmt.Errorf("write to the repo: %w", ErrReadOnly)
	}
	if err := n.stalled(); err != nil { // first, since the next check would hang too
		return fmt.Errorf("write to the repo: %w", err)
	}
	return opError("write to the repo", n.collector.Writable())
}
