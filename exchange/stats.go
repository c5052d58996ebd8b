package exchange

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Stats holds the exchange's counters since Run. Sizes are in bytes.
type Stats struct {
	swap.Stats
	Swarm         swarm.Stats   `json:"swarm"`
	Limits        Limits        `json:"limits"`
	UnsavedBlocks int           `json:"unsaved_blocks"` // fetched, not stored yet
	Waiting       int           `json:"waiting"`        // blocks that Gets wait for
	Table         []PeerStats   `json:"table"`
	Members       []MemberStats `json:"members"` // peers that speak the swarm protocol
}

// PeerStats describes one bitswap peer.
type PeerStats = swap.PeerStats

// MemberStats describes one peer of the swarm protocol.
type MemberStats = swarm.PeerStats

// Progress is a snapshot of a session.
type Progress struct {
	Blocks, Bytes int64 // received
	// Arriving is the bytes that have come of blocks that are not whole yet, and so not verified.
	Arriving int64
	// Leaves is the number of leaves in the fetched DAG, once known, and LeavesHere the number
	// present.
	Leaves, LeavesHere int
	Peers              int    // peers that had some of its blocks
	Wants              int    // blocks awaited
	Asked              int    // awaited blocks requested from a peer
	Phase              string // "idle", "fetching", "asking", "searching" or "connecting"; a node adds "waiting"
	Sources            []Source
}

// Source is a peer that has sent, or is asked for, a session's blocks.
type Source struct {
	Peer  peer.ID
	Bytes int64   // received, of unfinished blocks too
	Asked int     // blocks
	Rate  float64 // bytes/s over all sessions; 0 without open requests
}

// sourcesMax is how many of a session's sources are remembered.
const sourcesMax = 256

// Stats returns the counters and the connected peers. They are zero unless Run is active.
func (x *Exchange) Stats() Stats {
	s := Stats{Limits: x.Limits()}
	x.inspect(func(m *swap.Machine, w *swarm.Machine) {
		s.Stats, s.Table = m.Stats(), m.Table()
		s.Swarm, s.Members = w.Stats(), w.Table()
	})
	x.mu.Lock()
	defer x.mu.Unlock()
	s.UnsavedBlocks, s.Waiting = len(x.pending), len(x.waiting)
	return s
}

// Progress returns the session's state.
func (s *Session) Progress() Progress {
	p := Progress{Blocks: s.blocks.Load(), Bytes: s.bytes.Load(), Phase: "idle"}

	// Both machines may have requests at the same peer. asked adds them up in its Source.
	of := s.sources()
	asked := func(id peer.ID, blocks int, rate float64) {
		f := of[id]
		of[id] = Source{id, f.Bytes, f.Asked + blocks, max(f.Rate, rate)}
		p.Asked += blocks
	}
	arriving := func(sizes map[peer.ID]int) {
		for id, size := range sizes {
			f := of[id]
			of[id] = Source{id, f.Bytes + int64(size), f.Asked, f.Rate}
			p.Arriving += int64(size)
		}
	}

	// Swap describes the blocks that are wanted by CID. If the session fetches a DAG, the swarm machine adds its view.
	s.x.inspect(func(m *swap.Machine, w *swarm.Machine) {
		p.Blocks, p.Bytes = s.blocks.Load(), s.bytes.Load() // again, or a block that has just ended would count nowhere
		i := m.SessionInfo(s.id)
		p.Peers, p.Wants, p.Phase = max(i.Peers, len(i.Arriving)), i.Wants, i.Phase
		arriving(i.Arriving)
		for _, a := range i.Asks {
			asked(a.Peer, a.Blocks, a.Rate)
		}
		if i, ok := w.Info(s.id); ok {
			p.Peers, p.Wants = max(p.Peers, i.Peers), max(p.Wants, i.Needed)
			p.Leaves, p.LeavesHere = i.Leaves, i.Leaves-i.Needed
			arriving(i.Arriving)
			switch {
			case len(i.Asks) > 0, i.Peers > 0 && len(i.Arriving) > 0:
				p.Phase = "fetching"
			case p.Phase == "idle" && (i.Needed > 0 || i.Peers == 0):
				p.Phase = "asking"
			}
			for _, a := range i.Asks {
				asked(a.Peer, a.Leaves, a.Rate)
			}
		}
	})

	p.Sources = slices.SortedFunc(maps.Values(of), func(a, b Source) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Asked, a.Asked), cmp.Compare(a.Peer, b.Peer))
	})
	return p
}

// sources returns the peers that have sent the session blocks.
func (s *Session) sources() map[peer.ID]Source {
	s.x.mu.Lock()
	defer s.x.mu.Unlock()
	of := make(map[peer.ID]Source, len(s.from))
	for id, bytes := range s.from {
		of[id] = Source{Peer: id, Bytes: bytes}
	}
	return of
}

// Peers returns the peers that had some of the session's blocks.
func (s *Session) Peers() []peer.ID {
	var list []peer.ID
	s.x.inspect(func(m *swap.Machine, _ *swarm.Machine) { list = m.SessionPeers(s.id) })
	return list
}

// inspect runs f in the loop, and waits for it. It does nothing if there is no loop.
func (x *Exchange) inspect(f func(*swap.Machine, *swarm.Machine)) {
	if x.started.Load() {
		call(context.Background(), x, func(_ context.Context, d *driver, done chan<- struct{}) {
			f(d.swap, d.swarm)
			close(done)
		})
	}
}

// Transfer is a DAG that is being fetched.
type Transfer struct {
	Root cid.Cid
	Progress
}

// Transfers returns the DAGs being fetched, oldest first.
func (x *Exchange) Transfers() []Transfer {
	x.mu.Lock()
	sessions := slices.SortedFunc(maps.Values(x.sessions), func(a, b *Session) int { return cmp.Compare(a.id, b.id) })
	x.mu.Unlock()
	transfers := []Transfer{}
	for _, s := range sessions {
		if root := s.root.Load(); root != nil {
			transfers = append(transfers, Transfer{*root, s.Progress()})
		}
	}
	return transfers
}

// Receiver is the progress of a peer that fetches a DAG.
type Receiver = swarm.Receiver

// Receivers returns the progress of the peers that fetch the DAG below root from this one, or
// lately did. It knows only peers that speak the swarm protocol.
func (x *Exchange) Receivers(root cid.Cid) (list []Receiver) {
	x.inspect(func(_ *swap.Machine, w *swarm.Machine) { list = w.Receivers(root) })
	return list
}

// Served returns the roots that have Receivers.
func (x *Exchange) Served() (roots []cid.Cid) {
	x.inspect(func(_ *swap.Machine, w *swarm.Machine) { roots = w.Served() })
	return roots
}

// Elsewhere returns how many leaves of the DAG below root its connected receivers have between
// them, and how many there are. Once they have all, they no longer need this peer.
func (x *Exchange) Elsewhere(root cid.Cid) (have, of int) {
	x.inspect(func(_ *swap.Machine, w *swarm.Machine) { have, of = w.Elsewhere(root) })
	return have, of
}
