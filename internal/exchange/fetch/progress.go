package fetch

import (
	"math/bits"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
)

// Stats holds the scheduler's counters.
type Stats struct {
	Sessions int
	DAGs     int   // sessions that fetch one
	Wants    int   // blocks that are sought by CID
	Failed   int64 // wants given up, ever
}

// Stats returns the counts.
func (s *Scheduler) Stats() Stats {
	stats := Stats{Sessions: len(s.sessions), Failed: s.failed}
	for _, d := range s.dags {
		stats.DAGs += len(d.sessions)
	}
	for _, w := range s.wants {
		if slices.ContainsFunc(w.needs, func(n *need) bool { return n.byCID }) {
			stats.Wants++
		}
	}
	return stats
}

// SourceStats describes a source. Sizes are in bytes.
type SourceStats struct {
	Rate       float64 // bytes/s that it delivers
	RTT        time.Duration
	Window     int
	Asked      int // of it, outside the swarm protocol
	AskedSwarm int // the same, within it
	Credit     int // below 0 after broken promises
	Stalled    bool
}

// Stats describes the source.
func (src *Source) Stats() SourceStats {
	stats := SourceStats{Rate: src.window.Rate, RTT: src.RTT(), Window: src.window.Size, Credit: src.record.credit, Stalled: src.isStalled()}
	for _, u := range src.suppliers {
		for _, r := range u.requests {
			if r.viaSwarm {
				stats.AskedSwarm += r.size
			} else {
				stats.Asked += r.size
			}
		}
	}
	return stats
}

// Progress describes a session's download.
type Progress struct {
	// Leaves counts the DAG's leaves once it is known, or those that are read on demand. Missing counts those of them
	// that are not here.
	Leaves, Missing int
	Wants           int    // blocks that the session waits for, or the missing leaves if those are more
	Peers           int    // that have some of its blocks
	Phase           string // "idle", "fetching", "asking", "searching" or "connecting"
	Sources         []Activity
}

// Activity is a peer's present part in a download.
type Activity struct {
	Peer     peer.ID
	Asked    int     // blocks
	Arriving int     // bytes of unfinished blocks
	Rate     float64 // bytes/s at which it delivers, to all downloads; 0 unless it is asked
}

// Progress describes the session with an ID.
func (s *Scheduler) Progress(id uint64) Progress {
	ses := s.sessions[id]
	if ses == nil {
		return Progress{Phase: "idle"}
	}

	d := ses.download
	var p Progress
	p.Leaves, p.Missing = d.countLeaves()
	for n := range d.needs {
		if slices.Contains(n.sessions, ses) {
			p.Wants++
		}
	}
	p.Wants = max(p.Wants, p.Missing)

	arriving := s.arrivingBytes(d)
	for _, u := range d.suppliers {
		src := u.source
		a := Activity{Peer: src.id, Arriving: arriving[src.id]}
		delete(arriving, src.id)
		if len(u.requests) > 0 && !src.isStalled() {
			a.Asked, a.Rate = len(u.requests), src.window.Rate
		}
		if src.isPeer() && a.Asked+a.Arriving > 0 {
			p.Sources = append(p.Sources, a)
		}
		if src.isPeer() && (u.hasContent() || a.Arriving > 0) {
			p.Peers++
		}
	}
	for id, size := range arriving {
		p.Sources = append(p.Sources, Activity{Peer: id, Arriving: size})
	}

	p.Phase = d.phase(p)
	return p
}

func (d *Download) countLeaves() (all, missing int) {
	if !d.isKnown() {
		return 0, 0
	}
	g := d.dag
	if !d.IsOnDemand() {
		return len(g.leaves), g.left
	}
	for k, word := range g.missing {
		missing += bits.OnesCount64(word & g.named[k])
	}
	return g.named.Count(), missing
}

// arrivingBytes returns the bytes of a download's unfinished blocks, by their last sender.
func (s *Scheduler) arrivingBytes(d *Download) map[peer.ID]int {
	sizes := make(map[peer.ID]int)
	for sender, size := range s.beginnings.Longest(d.seq) {
		sizes[sender] += size
	}
	if d.isKnown() {
		for leaf, t := range d.dag.parts.tails {
			if t.Len() > 0 && d.Lacks(leaf) && !s.beginnings.Has(d.seq, leaf) {
				sizes[t.sender] += t.Len()
			}
		}
	}

	// A message outside the swarm protocol probably holds the block of the source's oldest request.
	for _, u := range d.suppliers {
		src := u.source
		if u.owesNodes() && u.channel.arriving > 0 {
			sizes[src.id] += u.channel.arriving
		}
		if src.arriving.size > 0 && src.swarmRequests == 0 && len(u.requests) > 0 && u.requests[0] == src.oldestByCID() {
			sizes[src.id] += min(src.arriving.size, block.SizeMax)
		}
	}
	return sizes
}

// hasContent reports whether the supplier has shown to have a block of the download. Its announcements travel on
// another stream than its nodes, which can overtake them.
func (u *Supplier) hasContent() bool {
	hasSentNodes := u.isOpen() && u.channel.knowledge == unheard
	return u.hasShown || hasSentNodes || (u.isOpen() && u.channel.knowledge == knows) || u.has.Count() > 0
}

// phase names what the download is doing. Its leader searches on behalf of all its wants.
func (d *Download) phase(p Progress) string {
	isFetching := func(u *Supplier) bool { return len(u.requests) > 0 && !u.source.isStalled() && u.isOpen() }
	leader := d.hunt.leader
	switch {
	case slices.ContainsFunc(d.suppliers, isFetching), p.Peers > 0 && slices.ContainsFunc(p.Sources, func(a Activity) bool { return a.Arriving > 0 }):
		return "fetching"
	case leader != nil && leader.want.isFree():
		return leader.want.search.phase()
	case d.requests > 0:
		return "fetching"
	case p.Wants > 0, d.dag != nil && p.Peers == 0:
		return "asking"
	}
	return "idle"
}

func (ps *search) phase() string {
	switch {
	case ps.count(dialling) > 0:
		return "connecting"
	case ps.lookingUp:
		return "searching"
	}
	return "asking"
}

// Peers lists the peers that have shown a session to have its blocks.
func (s *Scheduler) Peers(id uint64) (list []peer.ID) {
	if ses := s.sessions[id]; ses != nil {
		for _, u := range ses.download.suppliers {
			if u.hasShown && u.source.isPeer() && ses.permits(u.source) {
				list = append(list, u.source.id)
			}
		}
	}
	return list
}

// ExpectsNodes reports whether the DAG of a session is about to become known.
func (s *Scheduler) ExpectsNodes(id uint64) bool {
	ses := s.sessions[id]
	if ses == nil || ses.download.dag == nil || ses.download.isKnown() {
		return false
	}
	d := ses.download
	return d.dag.state == dagLoading || slices.ContainsFunc(d.suppliers, (*Supplier).answersInTime)
}
