package dht

import (
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
)

// Bootstrap peers and anchors are asked whatever their distance from a key, so they could track all of a node's
// lookups. But they need not know a key to point the way to it. They are asked for a cover key, which has only the
// first bits in common with the real one. They get the real request only if they turn out to be among its nearest peers.

// coverBits is how many bits of a key its cover reveals. One server of a full address book has them too, on average,
// so both keys get the same answer.
const coverBits = 12

// requestFor returns the next request to a candidate.
func (w *walk) requestFor(p *candidate) *pb.Message {
	seesManyLookups := slices.Contains(w.anchors, p) || containsPeer(w.dht.bootstrap, p.ID)
	isNear := w.hasNeighbour && slices.Contains(w.front(stepStalled), p)
	// In a network that fits into one answer, every peer is among the nearest.
	if !w.private || !seesManyLookups || p.pointedTheWay || isNear || !w.dht.fullAnswers.Load() {
		return w.request
	}
	cover, err := kbucket.GenRandPeerIDWithCPL(w.key[:], coverBits)
	if err != nil {
		return w.request // cannot happen: kbucket has a key for each prefix
	}
	return findNode(cover)
}
