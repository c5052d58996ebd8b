package dht

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
)

// front returns the best of the candidates whose step is no worse than worst.
func (w *walk) front(worst step) []*candidate {
	ranked := slices.DeleteFunc(slices.Clone(w.near), func(p *candidate) bool { return p.step > worst })
	front := best(ranked, w.width)
	if !w.bySubnet {
		return front
	}
	for _, p := range best(w.rankBySubnet(ranked), w.width) {
		if !slices.Contains(front, p) {
			front = append(front, p)
		}
	}
	return front
}

// best fills a number of places from ranked candidates. Invented peers cannot hold up the real ones: a stalled
// candidate takes no place, and the referrals of an unreliable peer get only the places left over.
func best(ranked []*candidate, places int) (best []*candidate) {
	var doubtful []*candidate
	for _, p := range ranked {
		switch {
		case places == 0:
			return best
		case p.step == stepNamed && p.namedBy != nil && p.namedBy.misses >= missesMax:
			doubtful = append(doubtful, p)
		case p.step == stepStalled:
			best = append(best, p)
		default:
			best = append(best, p)
			places--
		}
	}
	return append(best, doubtful[:min(len(doubtful), places)]...)
}

// rankBySubnet keeps the nearest candidate of each subnet, and sorts them by addrbook.BySubnet. The unverified
// addresses in a referral can only lower a candidate's rank, which saves dialling most Sybils.
func (w *walk) rankBySubnet(near []*candidate) (ranked []*candidate) {
	rank, taken := make(map[*candidate]float64), make(map[addrbook.Subnet]bool)
	for _, p := range near {
		weight := p.claimedWeight
		if p.subnet.IsValid() {
			if taken[p.subnet] {
				continue
			}
			weight = w.dht.book.Weight(p.subnet)
			taken[p.subnet] = p.step != stepStalled
		}
		ranked = append(ranked, p)
		rank[p] = p.distance * float64(weight)
	}
	slices.SortFunc(ranked, func(a, b *candidate) int { return cmp.Compare(rank[a], rank[b]) })
	return ranked
}

// nearest returns the nearest peers that have not failed.
func (w *walk) nearest() (near []peer.AddrInfo) {
	for _, p := range w.near {
		if p.step != stepFailed && len(near) < replicas {
			near = append(near, p.AddrInfo)
		}
	}
	return near
}

// reached returns the nearest peers that have answered, and then those that the ranking by subnet adds.
func (w *walk) reached() (peers []peer.ID) {
	for _, p := range w.front(stepAnswered) {
		peers = append(peers, p.ID)
	}
	return peers
}

// isSettled reports whether the answers so far are enough for a result. due says that further ones are expected soon. A wary
// node waits for those, since the quickest peers may all be Sybils.
func (w *walk) isSettled(front []*candidate, due bool) bool {
	answered := 0
	for _, p := range front {
		if p.step == stepAnswered {
			answered++
		}
	}
	if due {
		return answered >= quorum && w.anchorCount == 0 && !w.bySubnet && w.dht.fullAnswers.Load()
	}
	return answered >= w.width || 2*answered > len(front)
}
