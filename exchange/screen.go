package exchange

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// Clearance says whether a session without Restrict may name a CID to a peer.
type Clearance = fetch.Clearance

// The clearances.
const (
	// Withheld means that it may not.
	Withheld = fetch.Withheld
	// Pending means that it may not yet. A want waits for the answer, as it does for a silent peer.
	Pending = fetch.Pending
	// Proven means that it may, since the peer knows the CID. The peer probably has the block, too.
	Proven = fetch.Proven
	// Trusted means that it may, like any other CID.
	Trusted = fetch.Trusted
)

// A Screen decides, for each peer and CID, what the sessions without Restrict may reveal. Its methods must be safe for
// concurrent use and not block; call Reconsider when it clears a CID for a peer.
type Screen interface {
	// Clearance is called whenever the exchange would like to name c to p.
	Clearance(p peer.ID, c cid.Cid) Clearance
	// Heard reports that p has named c, as the root of a DAG or as a block that is wanted here too.
	Heard(p peer.ID, c cid.Cid)
}

// clearance returns the engine's view of Options.Screen.
func (x *Exchange) clearance() func(peer.ID, cid.Cid) Clearance {
	if x.o.Screen == nil {
		return nil
	}
	return x.o.Screen.Clearance
}

// hearOpen tells the screen of the CIDs in a peer's Open.
func (d *driver) hearOpen(p peer.ID, f frame.Open) {
	if d.x.o.Screen == nil {
		return
	}
	d.x.o.Screen.Heard(p, f.Root)
	for _, c := range f.Stops {
		d.x.o.Screen.Heard(p, c)
	}
}

// hearWants tells the screen of a peer's wants that this node shares.
func (d *driver) hearWants(e bitswap.Received) {
	if d.x.o.Screen == nil {
		return
	}
	for _, entry := range e.Entries {
		if d.engine.Downloads.Seeks(entry.Cid) {
			d.x.o.Screen.Heard(e.Peer, entry.Cid)
		}
	}
}
