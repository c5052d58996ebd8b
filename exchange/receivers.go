package exchange

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange/swap"
	"github.com/p2pnode/p2pnode/exchange/swarm"
)

// Receiver is how far a peer is that fetches a DAG.
type Receiver = swarm.Receiver

// Receivers returns the progress of the peers that fetch the DAG below root from this one, or
// lately did. It knows only peers that speak the swarm protocol.
func (x *Exchange) Receivers(root cid.Cid) (list []Receiver) {
	x.inspect(func(_ *swap.Machine, w *swarm.Machine) { list = w.Receivers(root) })
	return list
}

// Elsewhere returns how many leaves of the DAG below root its connected receivers have between
// them, and how many there are. Once they have all, they no longer need this peer.
func (x *Exchange) Elsewhere(root cid.Cid) (have, of int) {
	x.inspect(func(_ *swap.Machine, w *swarm.Machine) { have, of = w.Elsewhere(root) })
	return have, of
}
