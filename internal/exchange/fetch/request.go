package fetch

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// ByCID stands for the number of a leaf where a block is named by its CID.
const ByCID = -1

// Request asks a source for a block. Its exported fields never change.
type Request struct {
	Cid  cid.Cid
	Leaf int // its number on the channel, or ByCID
	// Lacking lists the parts of the leaf that are not here, in order, or is nil if that is all of it. Only a swarm's
	// channel is asked for parts. It may always answer with more. An End beyond the leaf means its end.
	Lacking []frame.Span
	// Describe, unless 0, asks only for a description of those parts, and AsPatch for them as a patch: see deltas.go.
	Describe frame.Level
	AsPatch  bool
	InCrowd  bool // see frame.Describe
	Draft    frame.Digest
	// InSlices asks for the bytes in slices, from the end backwards, each of which can be verified and passed on.
	InSlices bool

	want     *want
	from     *Supplier
	carrier  Carrier
	viaSwarm bool
	size     int       // estimated bytes; 0 once it is overtaken
	since    time.Time // when it was made, or its latest slice came

	cancelledAt time.Time     // zero unless a cancel awaits its answer
	heir        *Supplier     // to be asked once the cancel is confirmed
	overtakenAt time.Time     // see overtake
	timeLeft    time.Duration // as of the last review

	patch *patch // of a description or a patch
	round int    // see patch.rounds

	slices int           // that have come for it
	gap    time.Duration // the recent time between them
}

func (r *Request) source() *Source { return r.from.source }

func (r *Request) isCancelled() bool { return !r.cancelledAt.IsZero() }

// An offer is a way to get a want: from a supplier, on its channel or by CID.
type offer struct {
	from  *Supplier
	need  *need
	byCID bool
}

// ask takes up an offer. Stalled and silent sources must not send the block as well.
func (s *Scheduler) ask(o offer) {
	w := o.need.want
	s.send(s.newRequest(o))
	for _, r := range slices.Clone(w.requests) {
		if src := r.source(); src.isStalled() && !src.path().Busy {
			s.cancel(r)
		}
	}
	for _, h := range w.hints {
		if h.state == silent {
			h.source.traits.Blocks.Forget(w.cid)
		}
	}
}

// newRequest returns the request for an offer, which names only the parts that are lacking.
func (s *Scheduler) newRequest(o offer) *Request {
	u, w := o.from, o.need.want
	r := &Request{Cid: w.cid, Leaf: ByCID, want: w, from: u, carrier: u.source.traits.Blocks}
	r.size, r.since = u.download.sizeOf(o.need), s.Now
	if o.byCID {
		w.note(u.source, requested)
		return r
	}

	r.Leaf, r.carrier, r.viaSwarm = o.need.leaf, u.channel.carrier, u.source.traits.Swarm
	switch {
	case u.mayPatch(r.Leaf):
		s.askForDelta(r)
	case r.viaSwarm:
		r.Lacking, r.InSlices = s.lacking(u, r.Leaf)
	}
	return r
}

func (s *Scheduler) send(r *Request) {
	s.open(r)
	r.carrier.Request(r)
}

// open records that the source owes a request.
func (s *Scheduler) open(r *Request) {
	src := r.source()
	if src.requests == 0 {
		src.window.Begin(s.Now)
		src.silence.expect(s.Now)
	}
	src.requests++
	src.pending += r.size
	if r.viaSwarm {
		src.swarmRequests++
	}

	r.from.add(r)
	r.from.download.lastAsked = s.nextSeq()
	r.want.requests = append(r.want.requests, r)
	s.refresh(r.want)
	if !src.timer.IsSet() || src.requests == 1 {
		s.watch(src)
	}
}

func (u *Supplier) add(r *Request) {
	u.requests = append(u.requests, r)
	u.pending += r.size
	u.download.requests++
	if r.Leaf != ByCID {
		u.byLeaf[r.Leaf] = r
	}
	if r.Describe != 0 {
		u.describing++
	}
}

func (u *Supplier) remove(r *Request) {
	k := slices.Index(u.requests, r)
	copy(u.requests[1:], u.requests[:k]) // answers come nearly in order, so the front is the shorter part
	u.requests[0] = nil
	u.requests = u.requests[1:]

	u.pending -= r.size
	u.download.requests--
	delete(u.byLeaf, r.Leaf)
	if r.Describe != 0 {
		u.describing--
	}
}

// transfer makes a request by CID part of another download.
func (s *Scheduler) transfer(r *Request, d *Download) {
	r.from.remove(r)
	r.from = d.Supplier(r.source())
	r.from.add(r)
	s.touch(d)
}

// resize changes the estimated bytes of a request.
func (r *Request) resize(size int) {
	r.from.pending += size - r.size
	r.source().pending += size - r.size
	r.size = size
}

// end forgets a request. The caller delivers the want, or refreshes it.
func (s *Scheduler) end(r *Request) {
	src := r.source()
	src.requests--
	src.pending -= r.size
	if r.viaSwarm {
		src.swarmRequests--
	}
	if src.requests == 0 {
		src.arriving = arrival{}
		s.watch(src)
	}

	r.setHeir(nil)
	r.from.remove(r)
	r.want.requests = without(r.want.requests, r)
	s.touchSuppliers(src)
}

// takeBack ends a request without its block. The want goes to the heir, or becomes free.
func (s *Scheduler) takeBack(r *Request) {
	w, u := r.want, r.from
	next, hasHeir := offer{}, false
	if heir := r.heir; heir != nil && !heir.removed { // now, while the old source is no candidate that could outrank it
		next, hasHeir = s.offerOf(heir, w.needIn(heir.download))
	}

	if !r.isParked() {
		u.source.silence.waste(r.since, s.Now)
	}
	s.end(r)
	if h := w.hintOf(u.source); h != nil && h.state == requested {
		w.note(u.source, silent)
	}
	if r.InSlices {
		s.dropEmptyTail(u.download, r.Leaf)
	}
	if r.Leaf != ByCID && !u.has.Has(r.Leaf) { // an early request may have been the leaf's only offer
		u.download.dag.shortage.stale = true
	}

	if hasHeir && w.isFree() {
		s.ask(next)
	}
	s.refresh(w)
}

// cancel withdraws a request. In a swarm it stays until the peer has answered with a miss or with the leaf.
func (s *Scheduler) cancel(r *Request) {
	switch {
	case r.isCancelled():
	case r.carrier.Cancel(r):
		s.takeBack(r)
	default:
		r.cancelledAt = s.Now
	}
}

// setHeir reserves room at a supplier for the want of a request, or with nil releases it.
func (r *Request) setHeir(u *Supplier) {
	if r.heir != nil {
		r.heir.inherited = without(r.heir.inherited, r)
	}
	r.heir = u
	if u != nil {
		u.inherited = append(u.inherited, r)
	}
}

// cancelWaiting cancels the requests on a channel that have not begun to arrive.
func (s *Scheduler) cancelWaiting(u *Supplier) {
	for k, r := range slices.Clone(u.requests) {
		isArriving := k == 0 && u.source.arriving.size > 0
		if r.Leaf != ByCID && !isArriving {
			s.cancel(r)
		}
	}
}
