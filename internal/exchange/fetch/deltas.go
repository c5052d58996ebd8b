package fetch

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// This file fetches the differences between a leaf and an older version. Each round is a request of its own, so the
// rounds of different leaves overlap, and each may go to another peer.
//
//	describe coarsely ──→ at medium size ──→ finely ──→ fill ──→ build ──→ delivered
//	        └─────────────────┴───────────────────────────┴────────┴─→ too little is known, or a peer has lied: whole

const (
	// patchesMax is how many leaves of a download are between their first description and their end.
	patchesMax = 256
	// QuestionsMax is how many descriptions and patches a peer may wait for.
	QuestionsMax = 1024
	// coarseSizeMin is the size in bytes from which a leaf is likely to have a whole coarse piece.
	coarseSizeMin = 192 << 10
	// knownShareMin is the share of a leaf that must be known, as a divisor. A patch can neither resume nor travel in slices.
	knownShareMin = 16
	// unrelatedMax is after how many unrelated leaves only one in so many is matched more than coarsely.
	unrelatedMax = 16
	// fastRate is the rate in bytes/s from which a source sends bytes sooner than they are described and matched.
	fastRate = 50e6
	// crowdLeavesMin is the size of a DAG from which a seed may leave its differences to a crowd, which takes more round trips.
	crowdLeavesMin = 8
	// crowdWaitsMax is how often it may do so for one leaf.
	crowdWaitsMax = 3
	// deltaTime is how long a source may take to compute an answer.
	deltaTime = time.Second
	// breaksMax is how often a leaf's rounds may be declined, or its patch may break off.
	breaksMax = 2
)

// Older is an older version of a DAG. Its methods must not block.
type Older interface {
	// Size returns about how many bytes a leaf has, or 0 if it is not worth matching.
	Size(cid.Cid) int
	// Trusts reports whether a peer may describe leaves more than coarsely.
	Trusts(peer.ID) bool
	// IsPrivate reports whether other sessions must not get leaves that are made of it.
	IsPrivate() bool
}

// Job names a leaf that the driver works on.
type Job struct {
	key   skeleton.Key
	leaf  int
	patch *patch
}

// patch is a leaf that is fetched as differences.
type patch struct {
	older  Older
	recipe delta.Recipe
	level  frame.Level // of its last description; 0 before the first
	from   peer.ID     // of the last answer
	// draft is the next description, from a peer that is not trusted. It is matched only once a trusted one confirms it.
	draft  *frame.Pieces
	rounds int // that have had their answer
	breaks int
}

// trust caches Older.Trusts, which may look at many files.
type trust uint8

const (
	trustUnknown trust = iota
	trusted
	untrusted
)

func (s *Scheduler) reuse(e Reuse) {
	ses := s.session(e.Session)
	ses.older = e.Older
	for _, u := range ses.download.suppliers {
		u.trust = trustUnknown
	}
	s.touch(ses.download)
}

// older returns the older version that the download can use, or nil.
func (d *Download) older() Older {
	for _, ses := range d.sessions {
		if ses.older != nil && (len(d.sessions) == 1 || !ses.older.IsPrivate()) {
			return ses.older
		}
	}
	return nil
}

// patchOf returns a leaf's patch, unless that is of an older version that the download no longer has.
func (d *Download) patchOf(leaf int) *patch {
	if p := d.dag.parts.patches[leaf]; p != nil && p.older == d.older() {
		return p
	}
	return nil
}

// suitsDelta reports whether the older version may have parts of a missing leaf.
func (d *Download) suitsDelta(leaf int) bool {
	older, p := d.older(), &d.dag.parts
	if older == nil || p.whole[leaf] {
		return false
	}
	return d.patchOf(leaf) != nil || (p.tails[leaf] == nil && !d.s.beginnings.Has(d.seq, leaf) && older.Size(d.dag.leaves[leaf]) > 0)
}

// awaitsDelta reports whether a leaf is left to the suppliers that can send its differences, since there is one.
func (d *Download) awaitsDelta(leaf int) bool {
	if d.dag.parts.busy.Has(leaf) {
		return true
	}
	return d.suitsDelta(leaf) && slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return u.canPatch(leaf) })
}

// canPatch reports whether the supplier can be counted on for the differences of a leaf. One that may not have the leaf
// must not learn which parts of it are here.
func (u *Supplier) canPatch(leaf int) bool {
	channel, ok := u.channel.carrier.(DeltaChannel)
	if !ok || !channel.CarriesDeltas() || !u.isOpen() || !u.has.Has(leaf) || u.crawls || u.source.isOnProbation() {
		return false
	}
	return u.download.mayHave(u.source.id, leaf)
}

// mayPatch reports whether a request for a leaf is one for its differences.
func (u *Supplier) mayPatch(leaf int) bool { return u.download.suitsDelta(leaf) && u.canPatch(leaf) }

func (u *Supplier) isTrusted() bool {
	if u.trust == trustUnknown {
		u.trust = untrusted
		if u.download.older().Trusts(u.source.id) {
			u.trust = trusted
		}
	}
	return u.trust == trusted
}

// hasDescriber reports whether a trusted supplier has a leaf.
func (d *Download) hasDescriber(leaf int) bool {
	return slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return u.canPatch(leaf) && u.isTrusted() })
}

// offersDelta reports whether the supplier can be asked for the next round of a leaf. Any holder can send a patch, and
// a leecher a draft, but only a trusted one can confirm that.
func (u *Supplier) offersDelta(leaf int) bool {
	d := u.download
	if d.dag.parts.busy.Has(leaf) || u.source.swarmRequests >= QuestionsMax || !u.canPatch(leaf) {
		return false
	}
	if u.isTrusted() {
		return true
	}

	level, _ := d.nextRound(leaf)
	return level == 0 || !d.hasDescriber(leaf) || (u.isLeecher && !d.hasDraft(leaf))
}

func (d *Download) hasDraft(leaf int) bool {
	p := d.patchOf(leaf)
	return p != nil && p.draft != nil
}

// isSpared reports whether a seed leaves the next round of a leaf to a leecher. Differences do not fill its uplink, so its
// speed would not send a crowd away. A request that takes long at the leecher still moves to it.
func (u *Supplier) isSpared(leaf int) bool {
	d := u.download
	if u.isLeecher || d.leechers == 0 || !d.suitsDelta(leaf) {
		return false
	}
	return slices.ContainsFunc(d.suppliers, func(o *Supplier) bool {
		return o.isLeecher && o.source.silence.wasted < deltaTime && o.canPatch(leaf) && o.offersLeaf(leaf)
	})
}

// nextRound returns the level and the spans of a leaf's next description. If none is left, they are 0 and the spans to fill.
func (d *Download) nextRound(leaf int) (frame.Level, []frame.Span) {
	p := d.patchOf(leaf)
	if p == nil || p.level == 0 {
		return d.firstLevel(leaf), nil
	}

	isFast := func(u *Supplier) bool { return u.source.window.Rate >= fastRate && u.canPatch(leaf) }
	if d.hasDescriber(leaf) && !slices.ContainsFunc(d.suppliers, isFast) {
		for level := p.level + 1; level <= frame.Fine; level++ {
			if spans := p.recipe.Unmatched(level); len(spans) > 0 {
				return level, spans
			}
		}
	}
	return 0, p.recipe.Lacking()
}

func (d *Download) firstLevel(leaf int) frame.Level {
	switch size := d.older().Size(d.dag.leaves[leaf]); {
	case size >= coarseSizeMin || !d.hasDescriber(leaf):
		return frame.Coarse
	case size > delta.SmallSize:
		return frame.Medium
	}
	return frame.Fine
}

// askForDelta makes a request the next round of its leaf.
func (s *Scheduler) askForDelta(r *Request) {
	d := r.from.download
	if d.patchOf(r.Leaf) == nil {
		d.dag.parts.patches[r.Leaf] = &patch{older: d.older()}
		d.dag.parts.patching.Add(r.Leaf)
		d.dag.named.Add(r.Leaf) // it keeps its place until it ends, so it must stay within reach
	}

	r.patch = d.patchOf(r.Leaf)
	r.round = r.patch.rounds
	r.Describe, r.Lacking = d.nextRound(r.Leaf)
	r.AsPatch, r.size = r.Describe == 0, sizeMin
	if r.AsPatch {
		r.size = max(sizeMin, frame.SizeOf(r.Lacking))
		return
	}

	u, p := r.from, r.patch
	if p.draft != nil && p.draft.Level == r.Describe && u.isTrusted() {
		r.Draft = p.draft.Digest()
	}
	mayWait := p.draft == nil && u.denials[r.Leaf] < crowdWaitsMax
	r.InCrowd = mayWait && !u.isLeecher && d.leechers > 0 && len(d.dag.leaves) >= crowdLeavesMin
}

// Described reports a description, and whether it was wanted.
func (u *Supplier) Described(answer frame.Pieces) (wasWanted bool) {
	r := u.byLeaf[answer.Number]
	if r == nil || r.Describe != answer.Level {
		return false
	}

	job, ok := u.endRound(r, answer.EncodedSize())
	if !ok {
		return false
	}

	p := r.patch
	if !u.isTrusted() && u.download.hasDescriber(r.Leaf) {
		p.draft = &answer
		for _, o := range u.download.suppliers {
			delete(o.barred, r.Leaf) // a seed that has sent us here will confirm it
		}
		return true
	}
	if r.Draft != (frame.Digest{}) && answer.Size > 0 && len(answer.Pieces) == 0 {
		answer = *p.draft
	}

	p.level, p.draft = r.Describe, nil
	u.download.dag.parts.busy.Add(r.Leaf)
	description := delta.Description{From: u.source.id, Spans: r.Lacking, Answer: answer}
	u.source.s.Do(Match{Job: job, Older: p.older, Recipe: p.recipe, Description: description})
	return true
}

// Patched reports a patch, and whether it was wanted.
func (u *Supplier) Patched(leaf int, data []byte) (wasWanted bool) {
	r := u.byLeaf[leaf]
	if r == nil || !r.AsPatch {
		return false
	}

	job, ok := u.endRound(r, r.size)
	if ok {
		u.source.s.build(u.download, job, data)
	}
	return ok
}

// endRound ends a request whose answer stands for size bytes. It returns the job for the driver, unless the leaf has
// gone on without this answer.
func (u *Supplier) endRound(r *Request, size int) (_ Job, ok bool) {
	s, d, p := u.source.s, u.download, r.patch
	u.source.countDelivery(size)
	u.noteSender()
	s.answered(r)

	ok = d.Lacks(r.Leaf) && d.patchOf(r.Leaf) == p && p.rounds == r.round
	if ok {
		p.from = u.source.id
		p.rounds++
		for _, other := range slices.Clone(r.want.requests) {
			s.cancel(other)
		}
	}
	s.refresh(r.want)
	return Job{d.dag.key, r.Leaf, p}, ok
}

func (s *Scheduler) build(d *Download, job Job, data []byte) {
	p := job.patch
	d.dag.parts.busy.Add(job.leaf)
	s.Do(Build{Job: job, Older: p.older, Cid: d.dag.leaves[job.leaf], Recipe: p.recipe, Patch: data})
}

// endJob returns the download of a job that the driver has finished, or nil if its result is of no use any more.
func (s *Scheduler) endJob(job Job) *Download {
	d := s.dags[job.key]
	if d == nil || !d.isKnown() || d.dag.parts.patches[job.leaf] != job.patch {
		return nil
	}

	d.dag.parts.busy.Remove(job.leaf)
	d.dag.shortage.stale = true
	s.touch(d)
	if d.patchOf(job.leaf) != job.patch {
		return nil
	}
	return d
}

func (s *Scheduler) matched(e Matched) {
	d := s.endJob(e.Job)
	if d == nil {
		return
	}

	e.patch.recipe = e.Recipe
	known := e.Recipe.Known()
	if d.seemsUnrelated(e.leaf, e.patch) {
		d.fetchWhole(e.leaf)
		return
	}

	switch level, _ := d.nextRound(e.leaf); {
	case known > 0 && known == e.Recipe.Size:
		s.build(d, e.Job, nil)
	case e.Recipe.Size == 0, level == 0 && known <= e.Recipe.Size/knownShareMin:
		d.fetchWhole(e.leaf)
	}
}

// seemsUnrelated notes what a round has found, and reports whether further ones are likely to be in vain. A file that was
// replaced, encrypted or compressed anew would otherwise be searched to its end.
func (d *Download) seemsUnrelated(leaf int, p *patch) bool {
	parts := &d.dag.parts
	switch {
	case p.recipe.Size < coarseSizeMin:
	case p.recipe.Known() > 0:
		parts.unrelated = 0
	case p.level > frame.Coarse:
		parts.unrelated++
	default:
		return parts.unrelated >= unrelatedMax && leaf%unrelatedMax != 0
	}
	return false
}

// built delivers a leaf. A wrong one may be the fault of any peer, of an older file or of chance, so none is blamed.
func (s *Scheduler) built(e Built) {
	d := s.endJob(e.Job)
	switch {
	case d == nil:
	case !e.Block.Cid().Defined(), e.Withheld && d.sharesWant(e.Block.Cid()):
		d.fetchWhole(e.leaf)
	default:
		s.deliver(d.dag.leaves[e.leaf], Deliver{Block: e.Block, From: e.patch.from, Mixed: true, Withheld: e.Withheld}, d)
	}
}

// sharesWant reports whether another download wants a block too.
func (d *Download) sharesWant(c cid.Cid) bool {
	w := d.s.wants[c]
	return w != nil && slices.ContainsFunc(w.needs, func(n *need) bool { return n.download != d })
}

// endCrawlingDelta stops counting on a supplier that holds up the differences of a leaf, if another could send it whole.
// No move does that, since the leaf awaits its differences.
func (s *Scheduler) endCrawlingDelta(r *Request) {
	u := r.from
	if r.patch == nil || r.isCancelled() || s.Now.Sub(r.since) < crawlTimeCrowd {
		return
	}

	sendsWhole := func(o *Supplier) bool { return o != u && (o.has.Has(r.Leaf) || o.hasShown) && !o.canPatch(r.Leaf) }
	if slices.ContainsFunc(u.download.suppliers, sendsWhole) {
		u.crawls = true
		u.download.fetchWhole(r.Leaf)
		s.cancel(r)
		s.touch(u.download)
	}
}

// noteBreak counts a round that was declined, or a patch that has ended with its channel. On a line that keeps dropping,
// only a whole leaf resumes.
func (d *Download) noteBreak(leaf int) {
	if p := d.dag.parts.patches[leaf]; p != nil && !d.dag.parts.busy.Has(leaf) {
		p.breaks++
		if p.breaks > breaksMax {
			d.fetchWhole(leaf)
		}
	}
}

func (d *Download) fetchWhole(leaf int) {
	d.dag.parts.dropPatch(leaf)
	d.dag.parts.whole[leaf] = true
}

func (p *parts) dropPatch(leaf int) {
	delete(p.patches, leaf)
	p.patching.Remove(leaf)
	p.busy.Remove(leaf)
}
