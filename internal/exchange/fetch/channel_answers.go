package fetch

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file takes a protocol's reports about a channel. Those that name a leaf need the DAG to be known.

const (
	// barTime is how long a leaf is not requested from a source that said to get it elsewhere.
	barTime = 2 * time.Second
	// invitesMax is how often a source may end its refusal of one DAG early.
	invitesMax = 8
)

// Answered reports the source's answer to the opening of the channel: whether it knows the leaves, or seeks them too.
func (u *Supplier) Answered(knowsLeaves bool) {
	u.becomeOpen()
	old := u.channel.knowledge
	u.channel.knowledge = seeksToo
	if knowsLeaves {
		u.channel.knowledge = knows
	}
	if old != u.channel.knowledge {
		u.source.s.seek(u.download)
	}
}

// DefersNodes reports that the source will send the nodes only once it has them itself.
func (u *Supplier) DefersNodes() {
	if u.owesNodes() {
		u.channel.nodes = nodesDeferred
		u.source.s.seek(u.download)
	}
}

func (u *Supplier) becomeOpen() {
	if u.channel.state != channelOpening {
		return
	}
	src, s := u.source, u.source.s
	u.channel.state = channelOpen
	if !u.download.isSought() { // a source that cannot send the nodes accepts each channel first
		u.channel.busy = 0
	}
	if !u.channel.walking { // the answer waits for nothing but the store
		src.window.RoundTrip(s.Now.Sub(u.channel.activeAt))
	}
	s.seek(u.download)
}

// Refusal is why a source has ended a channel.
type Refusal uint8

// The refusals.
const (
	Unknown Refusal = iota // it lacks the DAG, or withholds it
	Busy                   // it cannot serve it now
	Wrong                  // it numbers the leaves differently, or has sent wrong nodes
)

// Ended reports that the channel has ended, for a reason of the source's.
func (u *Supplier) Ended(why Refusal) {
	s, pause := u.source.s, refuseTime
	u.removeLeaves()
	s.endChannel(u)

	busy := u.channel.busy
	u.channel.isUnknown, u.channel.busy = why == Unknown, 0
	switch why {
	case Busy:
		pause = backoff.Delay(backoffMin, refuseTime, busy)
		u.channel.busy = busy + 1
	case Wrong:
		u.source.record.faults++
	}
	u.channel.reopenAt = s.Now.Add(s.Jitter(pause))
}

// Invited reports that a source which has refused the DAG as unknown may have it now.
func (u *Supplier) Invited() {
	c := &u.channel
	if c.isUnknown && c.invites < invitesMax {
		c.isUnknown, c.reopenAt = false, time.Time{}
		c.invites++
		u.source.s.seek(u.download)
	}
}

// Leeches reports whether the source fetches the DAG from us.
func (u *Supplier) Leeches(isLeecher bool) {
	u.isLeecher = isLeecher
	if h := &u.download.dag.shortage; isLeecher && h.appearedAt.IsZero() && u.has.Count() > 0 { // its leaves were announced first
		h.appearedAt = u.source.s.Now
	}
	if !isLeecher && u.isClosed() {
		u.removeLeaves()
	}
	u.source.s.seek(u.download)
}

// ReceivingNodes reports size more bytes of an unfinished message with nodes.
func (u *Supplier) ReceivingNodes(size int) {
	if u.owesNodes() {
		u.channel.arriving = min(u.channel.arriving+size, frame.SizeMax)
		u.noteSender()
	}
}

// Walked reports that the source goes on sending nodes.
func (u *Supplier) Walked() {
	u.channel.activeAt, u.channel.walking, u.channel.arriving = u.source.s.Now, true, 0
	u.noteSender()
	u.source.s.progress(u.source)
}

// Indexed reports that all nodes have arrived. Other senders are stopped, since they would push the same leaves.
func (u *Supplier) Indexed() {
	s := u.source.s
	u.becomeOpen()
	s.progress(u.source)
	for _, o := range u.download.suppliers {
		if o != u && o.owesNodes() {
			s.closeChannel(o)
		}
	}
}

// Pushes reports that the first count leaves follow the nodes unrequested, except those that the source has refused.
func (u *Supplier) Pushes(count int, refused func(leaf int) bool) {
	s, d := u.source.s, u.download
	d.dag.leafSize = min(d.dag.leafSize, max(creditSize/count, sizeMin)) // all of them fit the credit
	for leaf := range count {
		if !d.Lacks(leaf) || refused(leaf) {
			continue
		}
		n := s.needLeaf(d, leaf)
		if n.want.requestAt(u.source) != nil {
			s.refresh(n.want)
			continue
		}
		r := &Request{Cid: n.want.cid, Leaf: leaf, want: n.want, from: u, carrier: u.channel.carrier, viaSwarm: true}
		r.size, r.since = d.dag.leafSize, s.Now
		s.open(r)
	}
}

// Has reports that the source has count leaves from first on.
func (u *Supplier) Has(first, count int) {
	for leaf := first; leaf < first+count; leaf++ {
		u.addLeaf(leaf)
	}
}

// Loses reports that the source no longer has a leaf.
func (u *Supplier) Loses(leaf int) {
	u.removeLeaf(leaf)
	u.source.s.touch(u.download)
}

// HasTail reports that the source has the last size bytes of a leaf.
func (u *Supplier) HasTail(leaf, size int) {
	hasRoom := u.tails[leaf] > 0 || len(u.tails) < 2*TailsMax
	if !hasRoom || size <= u.tails[leaf] || u.has.Has(leaf) || !u.isBelieved(leaf) {
		return
	}

	d := u.download
	u.tails[leaf] = size
	u.hasSome.Add(leaf)
	d.dag.begunBy.Add(leaf)
	if d.Lacks(leaf) && !d.dag.taken.Has(leaf) {
		d.s.touch(d)
	}
}

// Owes reports whether the source has not answered a request for a leaf.
func (u *Supplier) Owes(leaf int) bool { return u.byLeaf[leaf] != nil }

// Arrival is a verified leaf that has come on a channel.
type Arrival struct {
	Leaf   int
	Block  block.Block
	Offset int  // bytes of it that had come earlier
	Mixed  bool // some of those came from another peer
}

// Deliver reports a leaf, and whether it was still wanted. It may also overtake the report that the DAG is known.
func (u *Supplier) Deliver(a Arrival) (wasWanted bool) {
	s, d, src := u.source.s, u.download, u.source
	action := Deliver{Block: a.Block, From: src.id, Mixed: a.Mixed}
	u.noteSender()
	if !d.isKnown() {
		action.Sessions = d.appendSessions(nil)
		s.deliver(a.Block.Cid(), action, d)
		return true
	}

	u.becomeOpen() // the answer to an early request may overtake that to the opening
	src.countDelivery(a.Block.Size() - a.Offset)
	isWanted := d.Lacks(a.Leaf)
	if r := u.byLeaf[a.Leaf]; r != nil {
		isWanted = isWanted || !r.want.ended // a session may wait for a leaf that was stored in another way
		s.answered(r)
	}
	u.addLeaf(a.Leaf)
	if !isWanted {
		return false
	}
	s.deliver(d.dag.leaves[a.Leaf], action, d)
	return true
}

// answered ends a request whose block has arrived, and takes its times.
func (s *Scheduler) answered(r *Request) {
	src, took := r.source(), s.Now.Sub(r.since)
	if r.from.requests[0] == r && r.slices == 0 {
		src.window.RoundTrip(took)
	}
	src.sliceDelay.sample(s.Now, min(took, s.Now.Sub(src.deliveredAt))-src.RTT())
	src.deliveredAt = s.Now

	if !r.viaSwarm {
		s.overtake(r)
	}
	s.end(r)
}

func (u *Supplier) noteSender() {
	u.download.dag.sender, u.download.dag.sentAt = u.source.id, u.source.s.Now
}

// Miss is why a source has answered a request without its leaf.
type Miss uint8

// The misses.
const (
	Gone      Miss = iota // it does not have the leaf after all
	Elsewhere             // others have it, and the source has leaves that they lack
	Declined              // it was cancelled, or the source is too busy
	Late                  // the cancel has come too late: the leaf follows
)

// Missed reports the source's answer to its requests for the matching leaves.
func (u *Supplier) Missed(why Miss, match func(leaf int) bool) {
	for _, r := range slices.Clone(u.requests) {
		if r.Leaf != ByCID && match(r.Leaf) {
			u.source.s.missed(r, why)
		}
	}
}

func (s *Scheduler) missed(r *Request, why Miss) {
	u, leaf := r.from, r.Leaf
	switch why {
	case Late:
		r.setHeir(nil)
		return
	case Gone:
		u.denials[leaf]++
		u.source.record.denials++
		u.removeLeaf(leaf)
	case Elsewhere:
		s.bar(u, leaf)
		u.denials[leaf]++
		if u.denials[leaf] >= denialsMax {
			u.removeLeaf(leaf)
		}
	case Declined:
		if r.InSlices && !r.isCancelled() { // or a near peer that refuses at once would always be the cheapest
			s.bar(u, leaf)
		}
		if r.patch != nil && !r.isCancelled() {
			u.download.noteBreak(leaf)
		}
	}
	s.takeBack(r)
}

// EndsWithoutLeaf reports that the answer to a request has arrived, and has given no whole leaf.
func (u *Supplier) EndsWithoutLeaf(leaf int) {
	u.source.arriving = arrival{}
	if r := u.byLeaf[leaf]; r != nil {
		u.source.s.takeBack(r)
	}
}

// bar keeps a leaf from being requested of the supplier for barTime, and makes it a later choice for slices.
func (s *Scheduler) bar(u *Supplier, leaf int) {
	u.barred[leaf] = s.Now.Add(barTime)
	u.source.sliceDelay.sample(s.Now, barTime/2)
}

// Idle reports that a seed has time for the leaves that it has sent elsewhere. That counts once, or a peer could undo
// each refusal.
func (src *Source) Idle() {
	for _, u := range src.suppliers {
		if len(u.barred) > 0 && !u.wasIdle {
			u.wasIdle = true
			clear(u.barred)
			src.sliceDelay, src.silence.wasted = sliceDelay{}, 0
			src.s.touch(u.download)
		}
	}
}
