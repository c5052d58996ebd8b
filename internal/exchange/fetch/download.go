package fetch

import (
	"container/list"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// The sizes that are assumed before any block has arrived, and the least that is ever assumed, in bytes.
const (
	leafSizeUnknown = 256 << 10
	nodeSizeUnknown = 32 << 10
	sizeMin         = 64
)

// Download is a group of wants that the same sources probably have: those of one session, or of all that fetch one DAG.
type Download struct {
	s         *Scheduler
	seq       uint64
	sessions  []*session
	suppliers []*Supplier

	needs map[*need]struct{}
	queue list.List      // the free needs that are sought by CID, oldest first
	sizes map[uint64]int // estimated bytes of a block that is no leaf, by codec
	dag   *dag           // nil if it has none
	hunt  hunt

	requests    int       // open
	lastAsked   uint64    // the seq of its latest request
	lastBlockAt time.Time // zero before its first block
	lastPeerAt  time.Time // the same, of blocks from peers

	// See countPeers.
	alone    bool
	leechers int

	dirty      bool        // in Scheduler.dirty
	seeks      bool        // its next run looks for channels
	reopen     alarm.Alarm // see seekChannels
	tick       alarm.Alarm // see review
	ticked     bool
	reviewedAt time.Time
}

// dag is the DAG of a download.
type dag struct {
	key      skeleton.Key
	stops    []cid.Cid
	state    dagState
	began    time.Time
	eager    bool   // see DAG
	begun    bool   // the store has its first leaf, though it lacks a node
	settled  bool   // see settle
	audience string // of its first session

	sender peer.ID // of the latest bytes on a channel
	sentAt time.Time

	// The rest is set once it is known.
	leaves   []cid.Cid
	numbers  map[cid.Cid]int
	leafSize int // estimated bytes
	missing  leafset.Set
	left     int         // how many those are
	done     int         // leading words of missing that are empty, which scans skip
	taken    leafset.Set // missing, and not free
	named    leafset.Set // ever named in a Want
	urgent   []wait      // awaited by a reader now, sorted by leaf
	holders  []uint16    // suppliers that have each leaf
	begunBy  leafset.Set // leaves of which a peer has slices

	shortage shortage
	parts    parts
}

type dagState uint8

const (
	dagLoading dagState = iota // the store is asked which of its blocks it has
	dagSought                  // the store lacks a node, so peers are asked
	dagKnown
)

func (s *Scheduler) newDownload() *Download {
	d := &Download{s: s, seq: s.nextSeq(), needs: make(map[*need]struct{}), sizes: make(map[uint64]int)}
	d.reopen.Fire = func() { s.seek(d) }
	d.tick.Fire = func() {
		d.ticked = true
		s.touch(d)
	}
	s.downloads = append(s.downloads, d)
	return d
}

// endDownload forgets a download whose last session has left.
func (s *Scheduler) endDownload(d *Download) {
	for _, u := range slices.Clone(d.suppliers) {
		s.removeSupplier(u)
	}
	s.Alarms.Stop(&d.tick)
	s.downloads = without(s.downloads, d)
}

// beginDAG gives a download its DAG, and asks the catalog for the leaves.
func (s *Scheduler) beginDAG(d *Download, key skeleton.Key) {
	d.dag = &dag{key: key, stops: key.Stops(), began: s.Now, audience: d.sessions[0].audience, leafSize: leafSizeUnknown}
	d.dag.parts = newParts()
	s.dags[key] = d
	s.Catalog.Begin(d)
}

// endDAG takes the DAG from a download. The blocks that its sessions wait for are then sought by CID.
func (s *Scheduler) endDAG(d *Download) {
	if d.dag == nil {
		return
	}
	s.dropParts(d)
	s.Catalog.End(d)
	for _, u := range slices.Clone(d.suppliers) {
		u.isLeecher = false
		s.closeChannel(u)
		u.channel, u.holdings = channel{}, holdings{}
	}
	s.Alarms.Stop(&d.reopen)
	delete(s.dags, d.dag.key)
	d.dag = nil

	for _, n := range d.needsByAge() {
		n.leaf, n.byCID = ByCID, true
		if len(n.sessions) == 0 {
			s.removeNeed(n)
		} else {
			s.refresh(n.want)
		}
	}
}

func (s *Scheduler) denied(key skeleton.Key) {
	if d := s.dags[key]; d != nil {
		s.endDAG(d)
	}
}

// Fetches reports whether a DAG has a download.
func (s *Scheduler) Fetches(key skeleton.Key) bool { return s.dags[key] != nil }

// Key names the download's DAG.
func (d *Download) Key() skeleton.Key { return d.dag.key }

// Loading reports that the store is asked about the DAG again.
func (d *Download) Loading() { d.dag.state = dagLoading }

// LacksNodes reports that the store lacks a node of the DAG. begun says whether it has the first leaf.
func (d *Download) LacksNodes(begun bool) {
	d.dag.state, d.dag.begun = dagSought, begun
	d.s.seek(d)
}

// Know reports the leaves of the DAG, their numbers, and which of them are here. The download keeps the first two, and
// changes none.
func (d *Download) Know(leaves []cid.Cid, numbers map[cid.Cid]int, here leafset.Set) {
	g, n := d.dag, len(leaves)
	g.state, g.leaves, g.numbers = dagKnown, leaves, numbers
	g.missing, g.taken, g.named, g.begunBy = leafset.New(n), leafset.New(n), leafset.New(n), leafset.New(n)
	g.parts.patching, g.parts.busy = leafset.New(n), leafset.New(n)
	g.holders = make([]uint16, n)
	for i := range n {
		if !here.Has(i) {
			g.missing.Add(i)
			g.left++
		}
	}
	g.shortage.stale = true

	for _, u := range d.suppliers {
		u.holdings = newHoldings(n)
		if u.channel.nodes == nodesDeferred { // it need not send them any more
			d.s.closeChannel(u)
		}
	}
	for _, n := range d.needsByAge() {
		d.s.place(n)
	}
	d.s.seek(d)
}

// Stored reports a leaf that has reached the store, in whatever way.
func (d *Download) Stored(leaf int) {
	d.s.markHere(d, leaf)
	d.s.dropTail(d, leaf)
}

// Refused reports a leaf that was delivered, and that the store has refused.
func (d *Download) Refused(leaf int) { d.s.dropTail(d, leaf) }

// Leaves returns the DAG's leaves by number, or nil while they are not known. The caller must not change them.
func (d *Download) Leaves() []cid.Cid { return d.dag.leaves }

// Number returns the number of a leaf of the DAG.
func (d *Download) Number(c cid.Cid) (leaf int, ok bool) {
	leaf, ok = d.dag.numbers[c]
	return leaf, ok
}

// Lacks reports whether a leaf is still to be fetched.
func (d *Download) Lacks(leaf int) bool { return d.isKnown() && d.dag.missing.Has(leaf) }

// IsComplete reports whether all leaves have arrived.
func (d *Download) IsComplete() bool { return d.isKnown() && d.dag.left == 0 }

func (d *Download) isKnown() bool { return d.dag != nil && d.dag.state == dagKnown }

func (d *Download) isSought() bool { return d.dag != nil && d.dag.state == dagSought }

// markHere notes that a leaf need not be fetched any more. A session that still waits for it does so by CID.
func (s *Scheduler) markHere(d *Download, leaf int) {
	if !d.Lacks(leaf) {
		return
	}
	g := d.dag
	g.missing.Remove(leaf)
	g.taken.Remove(leaf)
	g.left--
	for g.done < len(g.missing) && g.missing[g.done] == 0 {
		g.done++
	}
	if k, found := g.findUrgent(leaf); found {
		g.urgent = slices.Delete(g.urgent, k, k+1)
	}
	s.dropBeginnings(d, leaf)
	g.parts.dropPatch(leaf)
	delete(g.parts.whole, leaf)
	s.touch(d)

	switch n := s.needOf(d, g.leaves[leaf]); {
	case n == nil:
	case len(n.sessions) == 0:
		s.removeNeed(n)
	default:
		s.place(n)
	}
}

// countPeers notes whether at most one source takes part in the download, and how many peers fetch its DAG from us.
func (d *Download) countPeers() {
	d.alone = count(d.suppliers, func(u *Supplier) bool { return u.isOpen() || u.isLeecher || u.hasShown }) <= 1
	d.leechers = count(d.suppliers, func(u *Supplier) bool { return u.isLeecher })
}

// sizeOf estimates the bytes of a block.
func (d *Download) sizeOf(n *need) int {
	if n.leaf != ByCID {
		return d.dag.leafSize
	}
	codec := n.want.cid.Type()
	if size, known := d.sizes[codec]; known {
		return size
	}
	if codec == cid.Raw {
		return leafSizeUnknown
	}
	return nodeSizeUnknown
}

// noteSize corrects the estimates by a block that has arrived.
func (d *Download) noteSize(n *need, size int) {
	estimate := nextSize(d.sizeOf(n), size)
	if n.leaf != ByCID {
		d.dag.leafSize = estimate
	} else {
		d.sizes[n.want.cid.Type()] = estimate
	}
}

func nextSize(estimate, size int) int { return max((3*estimate+size)/4, sizeMin) }
