package bitswap

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// A peer keeps one wantlist for us, with one entry for a block, however many downloads and callers are interested. This
// file records their interest, and what the peer was told. outbox.go sends the difference.

// entriesMax is how many of the scheduler's wants may be open at a peer: boxo keeps 1024 for each of its peers and drops
// the rest.
const entriesMax = 1000

// wantlist is our wantlist at one peer.
type wantlist struct {
	entries map[cid.Cid]*entry
	changed []*entry // since the last Send, oldest first
	open    int      // entries that were sent and are not answered
}

// entry is our interest in one block.
type entry struct {
	cid cid.Cid
	seq uint64

	// Who is interested.
	wantsBlock bool // a request is open
	isForLeaf  bool // that request is on a channel
	isSought   bool // the scheduler has asked by CID, and has not forgotten it
	probes     int  // of channels, padding included
	askers     int  // see Ask
	priority   priority

	// What the peer was told.
	isDue      bool // it is to be sent, for the first time or again
	isChanged  bool // it is in wantlist.changed
	isListed   bool // the peer may keep it
	isRepeated bool // it was sent while the peer kept it, so that an answer more than was asked for may come
	unanswered int  // times that it was sent and not answered
}

// priority says where a WANT_HAVE goes among a peer's tasks.
type priority uint8

const (
	inTurn priority = iota // after the entries that were sent before it
	first
	last
)

func (e *entry) isNeeded() bool { return e.wantsBlock || e.isSought || e.probes+e.askers > 0 }

func newWantlist() wantlist { return wantlist{entries: make(map[cid.Cid]*entry)} }

func (l *wantlist) inOrder() []*entry {
	return slices.SortedFunc(maps.Values(l.entries), func(a, b *entry) int { return cmp.Compare(a.seq, b.seq) })
}

// setUnanswered changes how many answers an entry awaits.
func (l *wantlist) setUnanswered(e *entry, n int) {
	l.open += min(n, 1) - min(e.unanswered, 1)
	e.unanswered = n
}

// ask queues a block's entry for the next message. The caller records its interest.
func (r *remote) ask(c cid.Cid, p priority) *entry {
	e := r.wantlist.entries[c]
	if e == nil {
		r.m.seq++
		e = &entry{cid: c, seq: r.m.seq}
		r.wantlist.entries[c] = e
	}
	e.isDue, e.priority = true, p
	r.change(e)
	return e
}

func (r *remote) change(e *entry) {
	if !e.isChanged {
		e.isChanged = true
		r.wantlist.changed = append(r.wantlist.changed, e)
	}
	r.m.Outboxes.Touch(&r.outbox.Outbox)
}

// release follows the end of an interest. An entry that nobody needs is cancelled, or forgotten if the peer does not have it.
func (r *remote) release(e *entry) {
	switch {
	case e.isNeeded() || r.wantlist.entries[e.cid] != e:
	case e.isListed:
		e.isDue = false
		r.change(e)
	default:
		r.remove(e)
	}
}

func (r *remote) remove(e *entry) {
	r.m.noteUnanswered(e)
	r.wantlist.setUnanswered(e, 0)
	e.isDue, e.isListed = false, false
	delete(r.wantlist.entries, e.cid)
}

// noteUnanswered remembers an entry whose block may still come, and must then not count as junk.
func (m *Machine) noteUnanswered(e *entry) {
	if e.isListed || e.isRepeated {
		m.unanswered.add(m.Now, e.cid)
	}
}

// answered records an answer to an entry. A peer forgets the entry unless it lacks the block. If it was asked more than
// once, the answer may be to the first time.
func (r *remote) answered(e *entry, keeps bool) {
	r.wantlist.setUnanswered(e, max(e.unanswered-1, 0))
	e.isListed = e.isListed && (keeps || e.unanswered > 0)
}

// Limits returns how many requests the peer keeps.
func (r *remote) Limits() (requests, size int) { return entriesMax, math.MaxInt }

// Request sends a WANT_BLOCK.
func (r *remote) Request(req *fetch.Request) {
	e := r.ask(req.Cid, inTurn)
	e.wantsBlock, e.isForLeaf = true, req.Leaf != fetch.ByCID
	e.isSought = e.isSought || !e.isForLeaf
}

// Cancel withdraws a WANT_BLOCK. Bitswap does not say whether that has succeeded.
func (r *remote) Cancel(req *fetch.Request) (ended bool) {
	if e := r.wantlist.entries[req.Cid]; e != nil {
		e.wantsBlock, e.isSought = false, false
		r.release(e)
	}
	return true
}

// Inquire sends a WANT_HAVE.
func (r *remote) Inquire(c cid.Cid) { r.ask(c, inTurn).isSought = true }

// Forget ends the scheduler's interest in a block.
func (r *remote) Forget(c cid.Cid) {
	if e := r.wantlist.entries[c]; e != nil {
		e.isSought, e.wantsBlock = false, e.wantsBlock && e.isForLeaf
		r.release(e)
	}
}

// Conceal replaces the cancels that are waiting by a full wantlist, which names only what is still wanted.
func (r *remote) Conceal() {
	if slices.ContainsFunc(r.wantlist.changed, func(e *entry) bool { return e.isListed && !e.isNeeded() }) {
		r.m.replaceWantlist(r)
	}
}

// beginAsk asks on behalf of a caller of the driver.
func (m *Machine) beginAsk(r *remote, e Ask) { r.ask(e.Cid, inTurn).askers++ }

func (m *Machine) endAsk(r *remote, e EndAsk) {
	if entry := r.wantlist.entries[e.Cid]; entry != nil && entry.askers > 0 {
		entry.askers--
		r.release(entry)
	}
}
