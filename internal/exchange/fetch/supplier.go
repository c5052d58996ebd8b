package fetch

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// denialsMax is how often a source may announce a leaf and then not send it. If it has denied many more leaves than it
// has sent, once is enough.
const denialsMax = upload.RedirectsMax + 2

// Supplier is a source's part in one download: what it has, and what it is asked for.
type Supplier struct {
	source   *Source
	download *Download
	removed  bool

	requests   []*Request       // oldest first
	byLeaf     map[int]*Request // those on its channel
	pending    int              // their estimated bytes
	inherited  []*Request       // being cancelled elsewhere in its favour
	describing int              // requests for descriptions

	// What is known of it by CID.
	hasShown     bool    // it is a provider, or has had a block of the download
	hits, misses float64 // decaying counts of blocks that it had and lacked

	// What is known of it for the DAG.
	channel   channel
	isLeecher bool  // it fetches the DAG from us
	trust     trust // see isTrusted
	crawls    bool  // it has held up the differences of a leaf
	holdings
}

// holdings are the leaves that a source has announced. They are empty until the DAG is known.
type holdings struct {
	has     leafset.Set
	tails   map[int]int       // bytes that it has at the end of other leaves
	hasSome leafset.Set       // those of has and of tails
	barred  map[int]time.Time // leaves to get elsewhere, and until when
	denials map[int]int       // by leaf, how often it did not send what it had announced
	wasIdle bool              // see Source.Idle
}

func newHoldings(leaves int) holdings {
	return holdings{
		has:     leafset.New(leaves),
		hasSome: leafset.New(leaves),
		tails:   make(map[int]int),
		barred:  make(map[int]time.Time),
		denials: make(map[int]int),
	}
}

// Supplier returns a source's part in the download, a new one if need be.
func (d *Download) Supplier(src *Source) *Supplier {
	if u := d.supplierOf(src); u != nil {
		return u
	}

	u := &Supplier{source: src, download: d, byLeaf: make(map[int]*Request)}
	if d.isKnown() {
		u.holdings = newHoldings(len(d.dag.leaves))
	}
	d.suppliers = append(d.suppliers, u)
	src.suppliers = append(src.suppliers, u)
	return u
}

// supplierOf returns a source's part in the download, or nil.
func (d *Download) supplierOf(src *Source) *Supplier {
	if len(src.suppliers) < len(d.suppliers) {
		return find(src.suppliers, func(u *Supplier) bool { return u.download == d })
	}
	return find(d.suppliers, func(u *Supplier) bool { return u.source == src })
}

// Download returns the download of which the supplier is a part.
func (u *Supplier) Download() *Download { return u.download }

// removeSupplier forgets a supplier that has no requests.
func (s *Scheduler) removeSupplier(u *Supplier) {
	u.removed = true
	u.source.suppliers = without(u.source.suppliers, u)
	u.download.suppliers = without(u.download.suppliers, u)
	s.touch(u.download)
}

// removeGuesses forgets the suppliers that were only asked on the off chance.
func (s *Scheduler) removeGuesses(d *Download) {
	for _, u := range slices.Backward(d.suppliers) {
		knowsDAG := u.isLeecher || u.channel.wasOpened
		if len(u.requests) == 0 && !u.hasShown && !knowsDAG && u.source.isPeer() {
			s.removeSupplier(u)
		}
	}
}

// noteShown records that a source has content of a download, if a session may ask it.
func (s *Scheduler) noteShown(d *Download, src *Source) {
	if !slices.ContainsFunc(d.sessions, func(ses *session) bool { return ses.permits(src) }) {
		return
	}
	if u := d.Supplier(src); !u.hasShown {
		u.hasShown, d.hunt.justFailed = true, false
		s.seek(d)
	}
}

// isReliable reports whether the source probably has the download's other blocks too.
func (u *Supplier) isReliable() bool { return u.hasShown && u.misses <= 1+u.hits }

// noteAnswer counts a request by CID, for a block that the source had or lacked.
func (u *Supplier) noteAnswer(had bool) {
	const decay = 0.95
	u.hits, u.misses = decay*u.hits, decay*u.misses
	if had {
		u.hits++
	} else {
		u.misses++
	}
}

// isBelieved reports whether the source's announcement of a leaf counts.
func (u *Supplier) isBelieved(leaf int) bool {
	denials := u.denials[leaf]
	if denials == 0 {
		return true
	}
	return denials < denialsMax && u.source.record.denials <= denialsMax+u.source.blocks
}

// addLeaf records that the source has a leaf.
func (u *Supplier) addLeaf(leaf int) {
	if u.has.Has(leaf) || !u.isBelieved(leaf) {
		return
	}
	u.has.Add(leaf)
	u.hasSome.Add(leaf)
	delete(u.tails, leaf)

	d := u.download
	d.dag.holders[leaf]++
	isNewInCrowd := d.dag.holders[leaf] == 1 && d.Lacks(leaf) && u.isLeecher && u.denials[leaf] == 0
	d.dag.shortage.noteGain(d.s.Now, isNewInCrowd)
	d.s.touch(d)
}

// removeLeaf forgets that the source has a leaf.
func (u *Supplier) removeLeaf(leaf int) {
	g := u.download.dag
	u.hasSome.Remove(leaf)
	delete(u.tails, leaf)
	if u.has.Has(leaf) {
		u.has.Remove(leaf)
		g.holders[leaf]--
	}
	g.shortage.stale = true
}

// removeLeaves forgets all that the source has announced.
func (u *Supplier) removeLeaves() {
	for leaf := range u.hasSome.All() {
		u.removeLeaf(leaf)
	}
}

// hasAny reports whether the source has some of a missing leaf.
func (u *Supplier) hasAny() bool {
	g := u.download.dag
	return u.hasSome[g.done:].Overlaps(g.missing[g.done:])
}

// isAhead reports whether the source has bytes of a leaf that we lack.
func (u *Supplier) isAhead(leaf int) bool {
	return u.has.Has(leaf) || u.tails[leaf] > u.download.TailLen(leaf)
}

// isBarred reports whether the source has lately told us to get the leaf elsewhere.
func (u *Supplier) isBarred(leaf int) bool {
	until, known := u.barred[leaf]
	if known && !u.source.s.Now.Before(until) {
		delete(u.barred, leaf)
		return false
	}
	return known
}

// offersLeaf reports whether the source has bytes of a leaf that we lack, and is willing to send them on its channel.
func (u *Supplier) offersLeaf(leaf int) bool {
	if !u.isOpen() || !u.isAhead(leaf) || u.isBarred(leaf) || u.download.dag.parts.tails[leaf].isComplete() {
		return false
	}
	if u.download.awaitsDelta(leaf) {
		return u.offersDelta(leaf)
	}
	return u.has.Has(leaf) || u.mayPull(leaf)
}
