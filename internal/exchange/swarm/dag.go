package swarm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Limits on DAGs.
const (
	// dagsMax is how many DAGs without a local fetch are remembered, and idleLeavesMax how many leaves and nodes
	// they have in all.
	dagsMax       = 64
	idleLeavesMax = 1 << 19
	// channelsMax is how many channels a peer may have open; those beyond are turned away.
	channelsMax = 256
)

// dag is a DAG that is fetched, served, or both.
type dag struct {
	key   Key
	state dagState
	load  load

	leaves    []cid.Cid
	number    map[cid.Cid]int
	numbering numbering
	nodes     int
	inner     []cid.Cid // the nodes
	have      leaves    // in the store
	stock     upload.Stock

	links     []*link          // oldest first
	receivers []*receiverState // oldest first
	fetch     *fetch           // nil if the DAG is only served
	dirty     bool             // in Machine.dirtyDAGs
	retry     alarm.Alarm
	seq       uint64 // of its last use
	turn      uint64 // Machine.turns at its last request
}

// load is the state of a DAG's current or last Load.
type load struct {
	missing   cid.Cid // the node at which the last one stopped
	unblocked bool    // that node has been stored since
	begun     bool    // see Loaded.Begun
	pushed    []int   // leaves that arrived during it
	late      []Sized // blocks that were stored during it
}

type dagState uint8

const (
	dagAsked   dagState = iota // a peer is asked for its nodes
	dagLoading                 // the store is asked which of its blocks it has
	dagKnown
)

// dag returns the DAG with the key, a new one if need be.
func (m *Machine) dag(key Key) *dag {
	d := m.dags[key]
	if d == nil {
		d = &dag{key: key}
		d.retry.Fire = func() { m.seek(d) }
		m.dags[key] = d
	}
	d.seq = m.nextSeq()
	return d
}

// becomeLoading asks the store which blocks of the DAG it has.
func (m *Machine) becomeLoading(d *dag, leaves []cid.Cid) {
	d.state = dagLoading
	m.do(Load{Key: d.key, Leaves: leaves, Nodes: d.nodes})
}

func (m *Machine) loaded(e Loaded) {
	d := m.dags[e.Key]
	if d == nil || d.state != dagLoading {
		return
	}
	if e.Err != nil {
		d.load.begun = e.Begun
		m.becomeAsked(d, e.Missing)
		return
	}
	m.becomeKnown(d, e.Index)
	m.prune()
}

// becomeAsked turns to the peers, because the store lacks a node of the DAG.
func (m *Machine) becomeAsked(d *dag, missing cid.Cid) {
	d.load.unblocked = slices.ContainsFunc(d.load.late, func(b Sized) bool { return b.Cid.Equals(missing) })
	d.state = dagAsked
	d.load.late, d.load.missing = nil, missing
	for _, l := range slices.Clone(d.links) {
		switch {
		case l.theirs.state == channelClosed:
		case d.key.masked:
			m.refuse(l, l.theirs.cause)
		case d.fetch == nil:
			m.endTheirs(l, frame.EndUnknown)
		case l.theirs.state == channelOpening && !m.refuseIfForbidden(l):
			m.becomeDeferred(l)
		}
	}
	if d.fetch != nil && d.fetch.verdict == verdictReloading {
		m.becomeSettled(d.fetch, verdictUnknown)
	}
	m.seek(d)
	m.prune()
}

// reload asks the store again once the missing node has arrived by CID, if swarm peers are waiting and none of them
// is sending the nodes.
func (m *Machine) reload(d *dag) {
	waits := func(l *link) bool {
		return !l.r.bitswap && (l.theirs.isPending() || l.mine.state == channelOpen)
	}
	if d.load.unblocked && d.state == dagAsked && d.fetch != nil && slices.ContainsFunc(d.links, waits) && !slices.ContainsFunc(d.links, (*link).owesNodes) {
		d.load.unblocked = false
		if d.fetch.verdict == verdictUnknown {
			d.fetch.verdict = verdictReloading
		}
		m.becomeLoading(d, nil)
	}
}

// markStored records a leaf that the store has.
func (d *dag) markStored(i, size int) {
	d.have.add(i)
	d.stock.Put(i, size)
}

// becomeKnown takes the DAG's leaves and answers the peers that waited for them.
func (m *Machine) becomeKnown(d *dag, x Index) {
	n := len(x.Leaves)
	d.state = dagKnown
	d.leaves, d.nodes = x.Leaves, x.Nodes
	if x.Inner != nil {
		d.inner = x.Inner
	}

	// Number the leaves and record the stored ones, including those that were stored while the Load ran.
	d.number = make(map[cid.Cid]int, n)
	d.numbering = numberingOf(x.Leaves)
	d.stock, d.have = upload.NewStock(n), newLeaves(n)
	for i, c := range x.Leaves {
		d.number[c] = i
		if x.Sizes[i] >= 0 {
			d.markStored(i, x.Sizes[i])
		}
	}
	for _, b := range d.load.late {
		if i, ok := d.number[b.Cid]; ok {
			d.markStored(i, b.Size)
		}
	}
	d.load.late = nil
	if d.fetch != nil {
		d.fetch.begin(d)
	}

	// Apply the peers' early announcements, and answer their Opens. Only now can the permission for every node be
	// checked. A refusal may remove its link, hence the copy.
	for _, l := range slices.Clone(d.links) {
		l.has, l.hasSome = newLeaves(n), newLeaves(n)
		m.addLeaves(l, l.early)
		l.early = nil
		if l.theirs.isPending() && !m.refuseIfForbidden(l) {
			m.admit(l)
		}
	}

	if d.fetch != nil {
		for _, l := range d.links {
			if l.mine.nodes == nodesDeferred { // it need not send them any more
				m.closeMine(l)
			}
			m.expectPushed(l)
		}
	}

	m.seek(d)
}

// Leaves returns the leaves of a DAG by number, or nil if they are not known. The caller must not
// modify them.
func (m *Machine) Leaves(key Key) []cid.Cid {
	if d := m.dags[key]; d != nil {
		return d.leaves
	}
	return nil
}

// Number returns the number of a leaf within a DAG.
func (m *Machine) Number(key Key, leaf cid.Cid) (int, bool) {
	if d := m.dags[key]; d != nil {
		i, ok := d.number[leaf]
		return i, ok
	}
	return 0, false
}

// Shared finds a stored leaf in a DAG that is being exchanged with swarm peers.
func (m *Machine) Shared(c cid.Cid) (leaf upload.Leaf, ok bool) {
	var best *dag
	for _, d := range m.dags {
		if i, is := d.number[c]; is && d.have.has(i) && (best == nil || d.seq < best.seq) && d.isShared() {
			best, leaf = d, upload.Leaf{Stock: &d.stock, Number: i}
		}
	}
	return leaf, best != nil
}

// Needs reports whether a leaf is still to be fetched.
func (m *Machine) Needs(key Key, leaf int) bool {
	d := m.dags[key]
	return d != nil && d.state == dagKnown && d.fetch != nil && d.fetch.need.has(leaf)
}

// held records newly stored blocks and announces them.
func (m *Machine) held(blocks []Sized) {
	for _, d := range m.inOrder() {
		if d.state == dagLoading {
			d.load.late = append(d.load.late, blocks...)
		}
		if d.state == dagAsked && slices.ContainsFunc(blocks, func(b Sized) bool { return b.Cid.Equals(d.load.missing) }) {
			d.load.unblocked = true
			m.reload(d)
		}
		if d.state != dagKnown {
			continue
		}
		var fresh []int
		for _, b := range blocks {
			if i, ok := d.number[b.Cid]; ok && !d.have.has(i) {
				d.markStored(i, b.Size)
				fresh = append(fresh, i)
				m.markFetched(d, i)
				m.closeTail(d, i)
			}
		}
		if len(fresh) > 0 {
			m.announce(d, fresh)
			m.touch(d)
			m.uploads.Restocked()
		}
	}
}

// announce tells every peer with an open channel about the new leaves that it may see.
func (m *Machine) announce(d *dag, fresh []int) {
	all := rangesOf(fresh)
	for _, l := range d.links {
		shown, receipts := m.splitVisible(l, fresh)
		if len(shown) == len(fresh) {
			m.announceTo(l, all)
		} else {
			m.announceTo(l, rangesOf(shown))
			m.acknowledge(l, rangesOf(receipts))
		}
	}
}

// announceTo announces leaves on the peer's channel, or else on ours.
func (m *Machine) announceTo(l *link, list []frame.Range) {
	if l.theirs.state != channelOpen {
		m.acknowledge(l, list)
		return
	}
	for part := range slices.Chunk(list, frame.RangesMax) {
		m.send(l.r, frame.Have{Channel: l.theirs.number, Ranges: part})
	}
}

// acknowledge announces leaves on our channel, if it is open.
func (m *Machine) acknowledge(l *link, list []frame.Range) {
	if l.mine.state == channelOpen {
		for part := range slices.Chunk(list, frame.RangesMax) {
			m.send(l.r, frame.Got{Channel: l.mine.number, Ranges: part})
		}
	}
}

// inOrder lists the DAGs, least recently used first.
func (m *Machine) inOrder() []*dag {
	all := slices.AppendSeq(make([]*dag, 0, len(m.dags)), maps.Values(m.dags))
	slices.SortFunc(all, func(a, b *dag) int { return cmp.Compare(a.seq, b.seq) })
	return all
}

// prune forgets DAGs that are not being fetched: those that are unknown, and the least recently
// used beyond the limits.
func (m *Machine) prune() {
	idle, sum := 0, 0
	for _, d := range slices.Backward(m.inOrder()) {
		if d.fetch != nil || d.state == dagLoading {
			continue
		}
		idle++
		sum += len(d.leaves) + len(d.inner)
		if d.state != dagKnown || idle > dagsMax || sum > idleLeavesMax {
			m.forget(d)
		}
	}
}

func (m *Machine) forget(d *dag) {
	for _, l := range slices.Clone(d.links) {
		m.endTheirs(l, frame.EndBusy)
		m.unlink(l)
	}
	m.alarms.Stop(&d.retry)
	delete(m.dags, d.key)
}
