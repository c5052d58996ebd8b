package nat

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// recent is a set of peers, the longest unused first. A full set forgets only that one.
type recent []peer.ID

func (r *recent) add(p peer.ID, sizeMax int) {
	r.remove(p)
	*r = append((*r)[max(0, len(*r)+1-sizeMax):], p)
}

// use reports whether the set has a peer, which is then the last to be forgotten.
func (r *recent) use(p peer.ID) bool {
	if !slices.Contains(*r, p) {
		return false
	}
	r.add(p, len(*r))
	return true
}

func (r *recent) remove(p peer.ID) {
	*r = slices.DeleteFunc(*r, func(q peer.ID) bool { return q == p })
}
