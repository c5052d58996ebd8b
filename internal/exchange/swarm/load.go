package swarm

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file limits the DAGs that peers make us walk and remember.

const (
	// loadsMax is how many DAGs are walked at a time on behalf of peers. Further ones wait.
	loadsMax = 4
	// idleMax is how many DAGs without a download or a channel are remembered, and idleBlocksMax how many leaves and
	// nodes they have in all.
	idleMax       = 64
	idleBlocksMax = 1 << 19
	// servedBlocksMax is how many leaves and nodes the DAGs have in all that only peers use, at about 150 bytes each.
	// Beyond it, DAGs of which no peer has asked for a leaf in unusedTime make room. Failing that, a new one is refused as busy.
	servedBlocksMax = 1 << 20
	unusedTime      = time.Minute
)

// startLoads walks waiting DAGs as far as loadsMax allows. The peers take turns.
func (m *Machine) startLoads() {
	free := loadsMax - count(m.dagOrder, func(d *dag) bool { return d.state == dagLoading && d.download == nil })
	for range free {
		var next *link
		for _, d := range m.dagOrder {
			if d.state == dagWaiting && len(d.links) > 0 && (next == nil || d.links[0].r.loadedAt < next.r.loadedAt) {
				next = d.links[0]
			}
		}
		if next == nil {
			return
		}
		if !m.makeRoom() { // the DAGs that were walked meanwhile have filled it
			for _, d := range slices.Clone(m.dagOrder) {
				if d.state == dagWaiting {
					m.forget(d)
				}
			}
			return
		}
		next.r.loadedAt = m.nextSeq()
		m.becomeLoading(next.d, nil)
	}
}

func (d *dag) blocks() int { return len(d.leaves) + len(d.inner) }

// makeRoom reports whether another DAG may be loaded for a peer. It ends unused ones if need be.
func (m *Machine) makeRoom() bool {
	served := slices.DeleteFunc(m.byLastUse(), func(d *dag) bool { return d.download != nil || len(d.links) == 0 })
	blocks := 0
	for _, d := range served {
		blocks += d.blocks()
	}

	for _, d := range served {
		if blocks >= servedBlocksMax && d.state == dagKnown && m.Now.Sub(d.usedAt) >= unusedTime {
			blocks -= d.blocks()
			m.forget(d)
		}
	}
	return blocks < servedBlocksMax
}

// prune forgets the DAGs that no download needs: those that are unknown, and the least recently used idle ones beyond the
// limits.
func (m *Machine) prune() {
	idle, blocks := 0, 0
	for _, d := range slices.Backward(m.byLastUse()) {
		switch {
		case d.download != nil || d.state == dagLoading:
		case d.state == dagAsked:
			m.forget(d)
		case len(d.links) == 0:
			idle, blocks = idle+1, blocks+d.blocks()
			if d.state == dagWaiting || idle > idleMax || blocks > idleBlocksMax {
				m.forget(d)
			}
		}
	}
}

// byLastUse lists the DAGs, least recently used first.
func (m *Machine) byLastUse() []*dag {
	return slices.SortedStableFunc(slices.Values(m.dagOrder), func(a, b *dag) int {
		return cmp.Or(a.usedAt.Compare(b.usedAt), cmp.Compare(a.seq, b.seq))
	})
}

func (m *Machine) forget(d *dag) {
	for _, l := range slices.Clone(d.links) {
		m.endTheirs(l, frame.EndBusy)
	}
	delete(m.dags, d.key)
	m.dagOrder = slices.DeleteFunc(m.dagOrder, func(o *dag) bool { return o == d })
}
