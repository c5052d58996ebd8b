package swarm

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// fetch is the state of a DAG that is wanted here, shared by all Fetch events for it.
type fetch struct {
	outsider  func(peer.ID) bool              // Options.Outsider
	clearance func(peer.ID) machine.Clearance // for the DAG's root and stops

	ids       []uint64                      // shared with actions, so never changed in place
	reads     map[uint64]int                // the leaf that each reader is at; -1 if it reads parts
	providers []peer.ID                     // said to have the DAG, connected or not
	may       map[uint64]func(peer.ID) bool // of those ids that are restricted
	public    map[uint64]bool               // by id; see Fetch
	audience  string                        // of the first

	need       leaves    // not here yet
	left       int       // how many those are
	done       int       // leading words of need that are empty, which scans skip
	busy       leaves    // needed and requested
	hurried    leaves    // ever named in a Hurry
	urgent     []wait    // awaited by a reader now, sorted by leaf
	leafSize   int       // estimated bytes
	eager      bool      // see Fetch
	truceUntil time.Time // see truceTime

	seq      uint64                   // names it in Machine.parts
	unmixed  bool                     // each peer continues only its own bytes, and no leaf is pulled
	disputed map[int]partial.Evidence // corrupt leaves of several senders; the first sets unmixed
	dropped  map[int]bool             // leaves that the store has refused
	sender   peer.ID                  // of the latest bytes
	sentAt   time.Time

	slicing   bool            // see reviewSlicing
	hasSliced bool            // slicing has been true
	sliceGap  time.Duration   // the usual time between two slices of a pull
	tails     map[int]*pulled // by leaf

	began      time.Time
	verdict    verdict
	pullReview alarm.Alarm
	settle     alarm.Alarm
	review     alarm.Alarm // see source.ReviewTime
	shortage   shortage
}

// wait is a leaf that a reader awaits.
type wait struct {
	leaf  int
	since time.Time
}

// aheadSize is how far ahead of a reader leaves are fetched, in bytes.
const aheadSize = 32 << 20

const (
	urgentMax    = 1024 // leaves in fetch.urgent
	providersMax = 256  // peers in fetch.providers
)

// fetch begins the fetch of a DAG, or joins the one that is running.
func (m *Machine) fetch(e Fetch) {
	// A repeated ID can only widen its fetch.
	if d := m.fetches[e.ID]; d != nil {
		if d.fetch.reads[e.ID] < 0 && e.Order == Rarest && d == m.dags[NewKey(e.Root, e.Stops)] { // from parts to all
			delete(d.fetch.reads, e.ID)
			m.touch(d)
		}
		return
	}

	key := NewKey(e.Root, e.Stops)
	if d := m.dags[key]; d != nil && d.mayBeStale(e.Order) {
		m.forget(d)
	}
	d := m.dag(key)
	m.fetches[e.ID] = d
	if d.fetch == nil {
		d.fetch = &fetch{reads: make(map[uint64]int), may: make(map[uint64]func(peer.ID) bool), leafSize: source.SizeUnknown, began: m.now}
		d.fetch.tails = make(map[int]*pulled)
		d.fetch.dropped = make(map[int]bool)
		d.fetch.outsider, d.fetch.audience = m.o.Outsider, e.Audience
		d.fetch.clearance, d.fetch.public = m.clearanceFor(key), make(map[uint64]bool)
		d.fetch.seq, d.fetch.disputed = d.seq, make(map[int]partial.Evidence)
		d.fetch.settle.Fire = func() { m.settle(d) }
		d.fetch.shortage.rescan.Fire = func() { m.touch(d) }
		d.fetch.pullReview.Fire = func() { m.reviewPulls(d) }
		d.fetch.review.Fire = func() { m.touch(d) }
	}

	f := d.fetch
	f.ids = append(f.ids, e.ID)
	f.eager = f.eager || e.Eager
	if e.May != nil {
		f.may[e.ID], f.public[e.ID] = e.May, e.Public
	}
	switch e.Order {
	case Forward:
		f.reads[e.ID] = 0
	case Parts:
		f.reads[e.ID] = -1
	}

	// A later ID joins the work under way, but may change which peers are permitted. The first starts that work, unless
	// a Load is running, whose end will.
	switch {
	case len(f.ids) > 1 && len(f.may) > 0:
		m.admitAudience(d, e.Audience)
		m.reconsiderFetch(d)
	case len(f.ids) > 1:
		m.touch(d)
	case d.state == dagKnown:
		f.begin(d)
		m.seek(d)
	case d.state == dagAsked: // all of it may be here
		m.becomeLoading(d, nil)
	}
}

// mayBeStale reports whether a new fetch should ask the store again about an idle DAG, since no event reports
// garbage collection. Reads of parts are too frequent for that, unless all leaves seem to be here.
func (d *dag) mayBeStale(o Order) bool {
	idle := d.state == dagKnown && d.fetch == nil && len(d.links) == 0
	return idle && (o != Parts || d.have.count() == len(d.leaves))
}

// provider records that a peer is said to have a DAG. Its own recent refusal still counts.
func (m *Machine) provider(e Provider) {
	d := m.dags[Key{Root: e.Root}]
	if d == nil || d.fetch == nil || d.fetch.isProvider(e.Peer) || len(d.fetch.providers) == providersMax {
		return
	}
	d.fetch.providers = append(d.fetch.providers, e.Peer)
	m.seek(d)
}

func (f *fetch) isProvider(id peer.ID) bool { return slices.Contains(f.providers, id) }

// isSender reports whether a swarm peer is more than a guess: it is a provider, was chosen by a restriction, or has
// proven to know the DAG.
func (f *fetch) isSender(r *remote) bool {
	return !r.bitswap && (f.isRestricted() || f.isProvider(r.id) || f.clearance(r.id) == machine.Proven)
}

// isRestricted reports whether every Fetch chooses its peers.
func (f *fetch) isRestricted() bool { return len(f.may) == len(f.ids) }

// wantsPartsOnly reports whether every Fetch has the order Parts.
func (f *fetch) wantsPartsOnly() bool {
	for _, at := range f.reads {
		if at >= 0 {
			return false
		}
	}
	return len(f.reads) == len(f.ids)
}

// toCome returns how many leaves are still known to be wanted.
func (f *fetch) toCome() int {
	if !f.wantsPartsOnly() {
		return f.left
	}
	n := 0
	for k, w := range f.need {
		n += bits.OnesCount64(w & f.hurried[k])
	}
	return n
}

// free returns, word by word, the needed leaves that are not requested yet and may be: readers bound
// how far ahead to fetch.
func (f *fetch) free() func(w int) uint64 {
	if len(f.reads) < len(f.ids) { // a fetch without a reader wants all leaves
		return func(w int) uint64 { return f.need[w] &^ f.busy[w] }
	}
	readers, ahead := slices.Collect(maps.Values(f.reads)), aheadSize/f.leafSize
	return func(w int) uint64 {
		reach := f.hurried[w]
		for _, at := range readers {
			if at >= 0 {
				reach |= below(at+ahead-w*64) &^ below(at-w*64)
			}
		}
		return f.need[w] &^ f.busy[w] & reach
	}
}

// isRead reports whether the fetch has a reader, which gives it priority over bulk fetches.
func (f *fetch) isRead() bool { return f != nil && len(f.reads) > 0 }

// preempt makes room for a DAG that is being read, by cancelling its peers' bulk requests that
// have not begun to arrive.
func (m *Machine) preempt(d *dag) {
	for _, l := range d.links {
		if !l.serves() {
			continue
		}
		for _, o := range l.r.links {
			if !o.d.fetch.isRead() {
				m.cancelWaiting(o)
			}
		}
	}
}

// begin works out which leaves have to be fetched.
func (f *fetch) begin(d *dag) {
	n := len(d.leaves)
	f.need, f.busy, f.shortage.handedOver, f.hurried = newLeaves(n), newLeaves(n), newLeaves(n), newLeaves(n)
	for i := range n {
		if !d.have.has(i) {
			f.need.add(i)
		}
	}
	for _, i := range d.load.pushed {
		f.need.remove(i)
	}
	f.left, f.done = f.need.count(), 0
	d.load.pushed = nil
}

// leave removes an ID from its fetch, and ends the fetch with the last one.
func (m *Machine) leave(id uint64) {
	d := m.fetches[id]
	if d == nil {
		return
	}
	delete(m.fetches, id)
	delete(d.fetch.reads, id)
	delete(d.fetch.may, id)
	delete(d.fetch.public, id)
	d.fetch.ids = slices.DeleteFunc(slices.Clone(d.fetch.ids), func(o uint64) bool { return o == id })
	if len(d.fetch.ids) > 0 {
		if len(d.fetch.may) > 0 {
			m.reconsiderFetch(d)
		}
		return
	}

	// Stop fetching. The DAG and the links with a channel of the peer's remain for serving, until prune forgets them.
	for _, l := range slices.Clone(d.links) {
		m.cancelAll(l)
		m.confirm(l)
		m.closeMine(l)
	}
	m.alarms.Stop(&d.fetch.shortage.rescan)
	m.alarms.Stop(&d.fetch.review)
	m.alarms.Stop(&d.fetch.pullReview)
	m.alarms.Stop(&d.fetch.settle)
	m.parts.Drop(func(k partial.Key) bool { return k.Fetch == d.fetch.seq })
	m.closeTails(d)
	d.fetch = nil
	for _, l := range slices.Clone(d.links) {
		if l.theirs.state == channelClosed {
			m.unlink(l)
		}
	}
	m.prune()
}

// Info is the progress of a fetch.
type Info struct {
	// Leaves counts the DAG's leaves, once it is known, or those of the parts that are read. Needed counts those of
	// them that are not here.
	Leaves, Needed int
	Peers          int // that have some
	Asks           []Asked
	Arriving       map[peer.ID]int // bytes of unfinished leaves and nodes, by their last sender
}

// Asked counts a fetch's open requests to one peer.
type Asked struct {
	Peer   peer.ID
	Leaves int
	Rate   float64 // bytes/s at which it delivers, on all channels
}

// Info returns the progress of a fetch. ok is false if there is none with that ID.
func (m *Machine) Info(id uint64) (x Info, ok bool) {
	d := m.fetches[id]
	if d == nil {
		return x, false
	}
	x.Leaves, x.Needed = len(d.leaves), d.fetch.toCome()
	if d.fetch.wantsPartsOnly() {
		x.Leaves = d.fetch.hurried.count()
	}

	x.Arriving = make(map[peer.ID]int)
	for sender, size := range m.parts.Longest(d.fetch.seq) {
		x.Arriving[sender] += size
	}
	for i, p := range d.fetch.tails {
		if p.Len() > 0 && d.fetch.need.has(i) && !m.parts.Has(d.fetch.seq, i) {
			x.Arriving[p.sender] += p.Len()
		}
	}
	for _, l := range d.links {
		if l.owesNodes() && l.mine.arriving > 0 {
			x.Arriving[l.r.id] += l.mine.arriving
		}
		if len(l.asks) > 0 {
			x.Asks = append(x.Asks, Asked{l.r.id, len(l.asks), l.r.src.Window.Rate})
		}

		// The Have travels on another stream, so nodes and leaves can overtake it.
		sentNodes := l.mine.state == channelOpen && l.mine.peer == peerUnheard
		sendsLeaf := len(l.asks) > 0 && x.Arriving[l.r.id] > 0
		if l.mine.peer == peerKnows || l.has.count() > 0 || sentNodes || sendsLeaf {
			x.Peers++
		}
	}
	return x, true
}

// hurry handles leaves that a reader awaits, or with e.Soon is about to. Both kinds may be fetched from now on, however
// far ahead they are. Only an awaited leaf becomes urgent, and moves the position of a Forward reader.
func (m *Machine) hurry(e Hurry) {
	d := m.fetches[e.ID]
	if d == nil || d.state != dagKnown {
		return
	}
	for _, c := range e.Cids {
		i, ok := d.number[c]
		if !ok {
			continue
		}
		d.fetch.hurried.add(i)
		if e.Soon {
			continue
		}
		if at, reads := d.fetch.reads[e.ID]; reads && at >= 0 {
			d.fetch.reads[e.ID] = i
		}
		if d.fetch.need.has(i) {
			d.fetch.hurry(i, m.now)
		}
	}

	// A waiting reader displaces bulk requests. A hint needs a fill only in a fetch of parts, which requests no leaf
	// without one.
	if d.fetch.isRead() && !e.Soon {
		m.preempt(d)
	}
	if !e.Soon || d.fetch.wantsPartsOnly() {
		m.touch(d)
	}
}

// hurry records that a reader waits for a leaf.
func (f *fetch) hurry(i int, now time.Time) {
	k, known := f.findUrgent(i)
	if known || k == urgentMax {
		return
	}
	f.urgent = slices.Insert(f.urgent, k, wait{i, now})
	f.urgent = f.urgent[:min(len(f.urgent), urgentMax)]
}

func (f *fetch) findUrgent(i int) (int, bool) {
	return slices.BinarySearchFunc(f.urgent, i, func(w wait, i int) int { return w.leaf - i })
}

// markFetched notes that a leaf need not be fetched any more.
func (m *Machine) markFetched(d *dag, i int) {
	f := d.fetch
	if f == nil || !f.need.has(i) {
		return
	}
	f.need.remove(i)
	f.left--
	m.parts.Drop(func(k partial.Key) bool { return k.Fetch == f.seq && k.Leaf == i })
	for f.done < len(f.need) && f.need[f.done] == 0 {
		f.done++
	}
	if k, known := f.findUrgent(i); known {
		f.urgent = slices.Delete(f.urgent, k, k+1)
	}
	if !f.busy.has(i) {
		return
	}
	f.busy.remove(i)
	for _, l := range d.links {
		if a := l.askFor(i); a != nil {
			m.cancel(l, a)
		}
	}
}

// Fetches returns the IDs of the fetches of a DAG.
func (m *Machine) Fetches(key Key) []uint64 {
	if d := m.dags[key]; d != nil && d.fetch != nil {
		return slices.Clone(d.fetch.ids)
	}
	return nil
}
