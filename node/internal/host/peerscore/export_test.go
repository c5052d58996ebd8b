package peerscore

import "github.com/libp2p/go-libp2p/core/peer"

const PeersMax = peersMax

// Record is Report with any weight.
func (b *Book) Record(p peer.ID, protocol, what string, weight float64) {
	b.record(p, protocol, what, weight)
}
