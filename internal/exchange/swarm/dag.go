package swarm

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// dag is a DAG that is fetched, served, or both.
type dag struct {
	key   skeleton.Key
	state dagState
	load  load

	leaves    []cid.Cid
	number    map[cid.Cid]int
	numbering numbering
	nodes     int
	inner     []cid.Cid   // the nodes
	have      leafset.Set // in the store
	stock     upload.Stock

	links     []*link            // oldest first
	receivers []*receiverState   // oldest first
	download  *fetch.Download    // nil if the DAG is only served
	dropped   map[int]bool       // leaves of the download that the store has refused
	takers    map[int]firstTaker // by leaf
	seq       uint64             // of its last Open or download
	usedAt    time.Time          // the same, or of its last reply
}

// load is the state of a DAG's current or last Load.
type load struct {
	missing   cid.Cid         // the node at which the last one stopped
	unblocked bool            // that node has been stored since
	begun     bool            // see Loaded.Begun
	pushed    []int           // leaves that arrived during it
	late      []machine.Sized // blocks that were stored during it
}

type dagState uint8

const (
	dagAsked   dagState = iota // a peer is asked for its nodes
	dagWaiting                 // for the end of other Loads
	dagLoading                 // the store is asked which of its blocks it has
	dagKnown
)

// dag returns the DAG with the key, a new one if need be.
func (m *Machine) dag(key skeleton.Key) *dag {
	d := m.dags[key]
	if d == nil {
		d = &dag{key: key}
		m.dags[key] = d
		m.dagOrder = append(m.dagOrder, d)
	}
	d.seq, d.usedAt = m.nextSeq(), m.Now
	return d
}

// becomeLoading asks the store which blocks of the DAG it has.
func (m *Machine) becomeLoading(d *dag, leaves []cid.Cid) {
	d.state = dagLoading
	if d.download != nil {
		d.download.Loading()
	}
	m.Do(Load{Key: d.key, Leaves: leaves, Nodes: d.nodes})
}

func (m *Machine) loaded(e Loaded) {
	d := m.dags[e.Key]
	if d == nil || d.state != dagLoading {
		return
	}
	if e.Err != nil {
		d.load.begun = e.Begun
		m.becomeAsked(d, e.Missing)
	} else {
		m.becomeKnown(d, e.Index)
	}
	m.prune()
	m.startLoads()
}

// becomeAsked turns to the peers, because the store lacks a node of the DAG.
func (m *Machine) becomeAsked(d *dag, missing cid.Cid) {
	d.load.unblocked = slices.ContainsFunc(d.load.late, func(b machine.Sized) bool { return b.Cid.Equals(missing) })
	d.state = dagAsked
	d.load.late, d.load.missing = nil, missing
	for _, l := range slices.Clone(d.links) {
		switch {
		case l.theirs.state == channelClosed:
		case d.key.IsMasked():
			m.refuse(l, l.theirs.cause)
		case d.download == nil:
			m.endTheirs(l, frame.EndUnknown)
		case l.theirs.state == channelOpening && !m.refuseIfForbidden(l):
			m.becomeDeferred(l)
		}
	}
	d.reportLack()
}

// reportLack tells the download that the DAG is still Asked, so that it looks again for a way to the nodes.
func (d *dag) reportLack() {
	if d.download != nil {
		d.download.LacksNodes(d.load.begun)
	}
}

// markStored records a leaf that the store has.
func (d *dag) markStored(i, size int) {
	d.have.Add(i)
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
	d.stock, d.have = upload.NewStock(n), leafset.New(n)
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
	if d.download != nil {
		here := slices.Clone(d.have)
		for _, i := range d.load.pushed {
			here.Add(i)
		}
		d.download.Know(d.leaves, d.number, here)
	}
	d.load.pushed = nil
	for _, l := range d.links {
		l.has = leafset.New(n)
	}

	// Apply the peers' early announcements, and answer their Opens. Only now can the permission for every node be
	// checked. A refusal may remove its link, hence the copy.
	for _, l := range slices.Clone(d.links) {
		if l.mine.state != channelClosed {
			l.addLeaves(l.early)
		}
		l.early = nil
		l.reportPushed()
		if l.theirs.isPending() && !m.refuseIfForbidden(l) {
			m.admit(l)
		}
	}
}

// Leaves returns the leaves of a DAG by number, or nil if they are not known. The caller must not
// modify them.
func (m *Machine) Leaves(key skeleton.Key) []cid.Cid {
	if d := m.dags[key]; d != nil {
		return d.leaves
	}
	return nil
}

// Shared finds a stored leaf in a DAG that is being exchanged with swarm peers.
func (m *Machine) Shared(c cid.Cid) (leaf upload.Leaf, ok bool) {
	var best *dag
	for _, d := range m.dags {
		if i, is := d.number[c]; is && d.have.Has(i) && (best == nil || d.seq < best.seq) && d.isShared() {
			best, leaf = d, upload.Leaf{Stock: &d.stock, Number: i}
		}
	}
	return leaf, best != nil
}

// isShared reports whether the DAG is exchanged with a peer.
func (d *dag) isShared() bool {
	return slices.ContainsFunc(d.links, func(l *link) bool { return l.mine.state == channelOpen || l.theirs.state == channelOpen })
}

// Held records newly stored blocks and announces them.
func (m *Machine) Held(blocks []machine.Sized) {
	for _, d := range m.dagOrder {
		switch d.state {
		case dagLoading:
			d.load.late = append(d.load.late, blocks...)
		case dagAsked:
			if slices.ContainsFunc(blocks, func(b machine.Sized) bool { return b.Cid.Equals(d.load.missing) }) {
				d.load.unblocked = true
				d.reportLack()
			}
		case dagKnown:
			m.heldLeaves(d, blocks)
		}
	}
}

func (m *Machine) heldLeaves(d *dag, blocks []machine.Sized) {
	var fresh []int
	for _, b := range blocks {
		i, isLeaf := d.number[b.Cid]
		if !isLeaf || d.have.Has(i) {
			continue
		}
		d.markStored(i, b.Size)
		fresh = append(fresh, i)
		if d.download != nil {
			d.download.Stored(i)
		}
	}

	if len(fresh) > 0 {
		m.announce(d, fresh)
		m.uploads.Restocked()
	}
}

// Removed takes blocks that the store no longer has, and tells the peers that count on them. A seed would otherwise tell
// its user that it may leave.
func (m *Machine) Removed(cids []cid.Cid) {
	for _, d := range m.dagOrder {
		var lost []int
		for _, c := range cids {
			if i, isLeaf := d.number[c]; isLeaf && d.state == dagKnown && d.have.Has(i) {
				lost = append(lost, i)
			}
		}
		if len(lost) == 0 {
			continue
		}

		for _, l := range d.links {
			m.retract(l, lost)
		}
		for _, i := range lost {
			d.have.Remove(i)
			d.stock.PutTail(i, d.stock.Size(i), 0)
		}
	}
}

// retract takes back the announcements of leaves that are about to leave the stock, and refuses the requests for them.
// Without a channel of its own, a peer is told only of leaves that it has.
func (m *Machine) retract(l *link, lost []int) {
	if l.theirs.state == channelOpen {
		list := rangesOf(slices.DeleteFunc(slices.Clone(lost), func(i int) bool { return !l.shows(i) }))
		l.queue.Remove(func(i int) bool { return frame.InRanges(list, i) })
		for part := range slices.Chunk(list, frame.RangesMax) {
			m.send(l.r, frame.Miss{Channel: l.theirs.number, Reason: frame.MissGone, Ranges: part})
		}
	} else if l.mine.state == channelOpen {
		list := rangesOf(slices.DeleteFunc(slices.Clone(lost), func(i int) bool { return !l.has.Has(i) }))
		for part := range slices.Chunk(list, frame.RangesMax) {
			m.send(l.r, frame.Lost{Channel: l.mine.number, Ranges: part})
		}
	}
}

// Dropped takes blocks that were delivered, and that the store has refused. It acknowledges the leaves to the peers that
// have them, since a sender counts a reply against its uplink until then. But it does not say that they are here: a seed
// would tell its user that it may leave.
func (m *Machine) Dropped(cids []cid.Cid) {
	for _, d := range m.dagOrder {
		for _, c := range cids {
			i, isLeaf := d.number[c]
			if !isLeaf || d.download == nil {
				continue
			}
			d.dropped[i] = true
			d.download.Refused(i)
			for _, l := range d.links {
				if l.mine.state == channelOpen && l.has.Has(i) {
					m.acknowledgeTail(l, i, block.SizeMax)
				}
			}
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
