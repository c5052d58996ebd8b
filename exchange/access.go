package exchange

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// changedMax is how many peers may wait for the loop to reconsider them. Beyond it, the loop reconsiders all peers.
const changedMax = 1024

var errNotPermitted = errors.New("the peer is not permitted to learn of this block")

// Restrict makes the session reveal its CIDs only to peers for which may is true, and search
// for providers only of the CID given to SearchBy. may must be safe for concurrent use and not
// block; call Reconsider when its answers change. nil lifts the restriction.
//
// A block that several sessions want is requested from the peers that any of them permits,
// since an unrestricted session reveals it anyway. Options.MayServe controls serving.
func (s *Session) Restrict(may func(peer.ID) bool) { s.RestrictTo("", may) }

// RestrictTo is Restrict for a named audience, such as the holders of one ticket. Restricted sessions that fetch the same
// DAG share its unfinished blocks only if they name the same audience.
func (s *Session) RestrictTo(audience string, may func(peer.ID) bool) {
	s.x.mu.Lock()
	s.may = may
	s.x.mu.Unlock()
	s.tell(fetch.Restrict{Session: s.id, May: may, Audience: audience})
}

// Avoid keeps the session from asking the peers for which avoids is true. Unlike with Restrict, which it must not be
// combined with, the session's CIDs are no secret, and it searches for providers as usual. avoids must be safe for
// concurrent use and not block; call Reconsider when its answers change.
//
// Sessions that avoid peers from their start share unfinished blocks. A further call ends that, since it may disown a sender.
func (s *Session) Avoid(avoids func(peer.ID) bool) {
	isOutsider := s.x.o.Outsider
	may := func(p peer.ID) bool {
		if isOutsider != nil && isOutsider(p) {
			return false
		}
		return !avoids(p)
	}

	audience := "avoiding sessions"
	if s.avoids.Swap(true) {
		audience = ""
	}
	s.tell(fetch.Restrict{Session: s.id, May: may, Audience: audience, Public: true})
}

// Reconsider reports that the answers of Options.MayServe or of a Restrict have changed for these
// peers, or for any peer if none is given. Transfers that have lost their permission stop after the
// messages already being written; requests that were refused or held back are resumed. It never
// blocks, so the caller may hold a lock that those functions take.
func (x *Exchange) Reconsider(peers ...peer.ID) { x.changed.add(peers) }

// changed collects the arguments of Reconsider until the loop takes them.
type changed struct {
	ready chan struct{} // holds a token when take may return peers

	mu    sync.Mutex // guards the following fields
	all   bool
	peers map[peer.ID]bool
}

func (c *changed) add(peers []peer.ID) {
	c.mu.Lock()
	c.all = c.all || len(peers) == 0 || len(c.peers)+len(peers) > changedMax
	if !c.all {
		for _, p := range peers {
			c.peers[p] = true
		}
	}
	c.mu.Unlock()
	notify.Send(c.ready)
}

// take returns the collected peers, or none for all peers. ok is false if nothing has changed.
func (c *changed) take() (peers []peer.ID, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.all {
		peers = slices.Sorted(maps.Keys(c.peers))
	}
	ok, c.all = c.all || len(peers) > 0, false
	clear(c.peers)
	return peers, ok
}

func (d *driver) reconsider(ctx context.Context) {
	if peers, ok := d.x.changed.take(); ok {
		d.step(ctx, engine.Reconsider{Peers: peers})
	}
}

func (x *Exchange) mayServe(p peer.ID, c cid.Cid) bool {
	return x.o.MayServe == nil || x.o.MayServe(p, c)
}

// mayName reports whether c may be named to p outside a session. It may not if sessions fetch c, as
// their root or as a block, and none of them permits p.
func (x *Exchange) mayName(p peer.ID, c cid.Cid) bool {
	var rules []func(peer.ID) bool
	x.mu.Lock()
	for _, s := range x.sessions {
		if root := s.root.Load(); root != nil && *root == c {
			rules = append(rules, s.may)
		}
	}
	for _, w := range x.waiting[c] {
		rules = append(rules, w.s.may)
	}
	x.mu.Unlock()
	return len(rules) == 0 || slices.ContainsFunc(rules, func(may func(peer.ID) bool) bool {
		if may == nil {
			return x.o.Outsider == nil || !x.o.Outsider(p)
		}
		return may(p)
	})
}
