package exchange

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Stats holds the exchange's counters since Run. Sizes are in bytes.
type Stats struct {
	bitswap.Stats
	Swarm         swarm.Stats   `json:"swarm"`
	Limits        Limits        `json:"limits"`
	UnsavedBlocks int           `json:"unsaved_blocks"` // fetched, not stored yet
	Waiting       int           `json:"waiting"`        // blocks that Gets wait for
	Table         []PeerStats   `json:"table"`
	Members       []MemberStats `json:"members"` // peers that speak the swarm protocol
}

// PeerStats describes one bitswap peer.
type PeerStats = bitswap.PeerStats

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
	x.inspect(func(e *engine.Engine) {
		s.Stats, s.Table = e.Bitswap.Stats(), e.Bitswap.Table()
		s.Swarm, s.Members = e.Swarm.Stats(), e.Swarm.Table()
	})
	x.mu.Lock()
	defer x.mu.Unlock()
	s.UnsavedBlocks, s.Waiting = len(x.pending), len(x.waiting)
	return s
}

// Progress returns the session's state.
func (s *Session) Progress() Progress {
	p := Progress{Blocks: s.blocks.Load(), Bytes: s.bytes.Load(), Phase: "idle"}

	of := s.sources()
	s.x.inspect(func(e *engine.Engine) {
		p.Blocks, p.Bytes = s.blocks.Load(), s.bytes.Load() // again, or a block that has just ended would count nowhere
		d := e.Downloads.Progress(s.id)
		p.Leaves, p.LeavesHere = d.Leaves, d.Leaves-d.Missing
		p.Peers, p.Wants, p.Phase = d.Peers, d.Wants, d.Phase

		for _, a := range d.Sources {
			of[a.Peer] = Source{Peer: a.Peer, Bytes: of[a.Peer].Bytes + int64(a.Arriving), Asked: a.Asked, Rate: a.Rate}
			p.Asked += a.Asked
			p.Arriving += int64(a.Arriving)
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
	s.x.inspect(func(e *engine.Engine) { list = e.Downloads.Peers(s.id) })
	return list
}

// inspect runs f in the loop, and waits for it. It does nothing if there is no loop.
func (x *Exchange) inspect(f func(*engine.Engine)) {
	if x.started.Load() {
		call(context.Background(), x, func(_ context.Context, d *driver, done chan<- struct{}) {
			f(d.engine)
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
	x.inspect(func(e *engine.Engine) { list = e.Swarm.Receivers(root) })
	return list
}

// Served returns the roots that have Receivers.
func (x *Exchange) Served() (roots []cid.Cid) {
	x.inspect(func(e *engine.Engine) { roots = e.Swarm.Served() })
	return roots
}

// Elsewhere returns how many leaves of the DAG below root its connected receivers have between
// them, and how many there are. Once they have all, they no longer need this peer.
func (x *Exchange) Elsewhere(root cid.Cid) (have, of int) {
	x.inspect(func(e *engine.Engine) { have, of = e.Swarm.Elsewhere(root) })
	return have, of
}
