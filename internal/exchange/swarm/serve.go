package swarm

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file translates between frames and the upload scheduler, which makes the decisions.

// write is a Serve or ServeNodes that the driver has not finished.
type write struct {
	link    *link
	channel uint32
	reply   *upload.Reply
	leaves  int // 0 if it carries nodes
}

// requester is the upload.Client of a peer.
type requester struct {
	m *Machine
	r *remote
}

func (q requester) Interested() bool {
	return slices.ContainsFunc(q.r.links, func(l *link) bool {
		return l.theirs.state == channelOpen && (l.queue.Len() > 0 || l.has.Lacks(l.shown()))
	})
}

func (q requester) Allow(size int) { q.m.send(q.r, frame.Allow{Size: size}) }

func (q requester) Refuse() {
	for _, l := range q.r.links {
		q.m.miss(l, frame.MissChoked, l.queue.RemoveAll())
	}
}

func (q requester) Serve() {
	m, r := q.m, q.r
	k := slices.IndexFunc(r.links, func(l *link) bool { return l.queue.Len() > 0 })
	l := r.links[k]
	r.links = append(slices.Delete(r.links, k, k+1), l) // its DAGs take turns
	reply, elsewhere := m.uploads.Begin(l.queue)
	m.miss(l, frame.MissElsewhere, elsewhere)
	if reply == nil {
		return
	}
	l.d.usedAt = m.Now
	m.keepProbing()
	for _, o := range l.d.links {
		if o.queue.EndRedirects() {
			m.send(o.r, frame.Idle{})
		}
	}

	seq, leaves := m.nextSeq(), reply.Leaves()
	r.writes[seq] = write{link: l, channel: l.theirs.number, reply: reply, leaves: len(leaves)}
	if slice, ok := reply.Slice(); ok {
		m.serveSlice(l, seq, leaves[0], slice)
		return
	}
	a := Serve{Peer: r.id, Seq: seq, Channel: l.theirs.number, Numbers: leaves, Offsets: reply.Offsets(), Questions: reply.Questions()}
	for _, i := range a.Numbers {
		a.Cids = append(a.Cids, l.d.leaves[i])
	}
	m.Do(a)
}

// serveNodes sends the nodes. If the peer is our only one, or the DAG is small, the first leaves
// follow unrequested, up to the peer's credit.
func (m *Machine) serveNodes(l *link) {
	d, r, pushed := l.d, l.r, 0
	alone := !slices.ContainsFunc(m.order, func(o *remote) bool { return o != r && o.channels() > 0 })
	if alone || l.queue.HasSmallStock() {
		credit := l.theirs.open.Credit
		for pushed < min(len(d.leaves), frame.RequestedMax) && l.shows(pushed) && d.stock.Size(pushed) <= credit {
			credit -= d.stock.Size(pushed)
			l.queue.Add(pushed)
			pushed++
		}
	}
	seq := m.nextSeq()
	r.writes[seq] = write{link: l, channel: l.theirs.number, reply: m.uploads.BeginNodes(l.queue)}
	m.Do(ServeNodes{Peer: r.id, Seq: seq, Channel: l.theirs.number, Key: d.key, From: l.theirs.open.From, Pushed: pushed})
}

// handleRequest queues the requested leaves from an offset on, or answers with a Miss. It returns false if the DAG has
// no such leaves.
func (m *Machine) handleRequest(l *link, list []frame.Range, offset int) bool {
	var gone, choked []int
	for _, g := range list {
		if g.First+g.Count > len(l.d.leaves) {
			return false
		}
		for i := g.First; i < g.First+g.Count; i++ {
			switch {
			case l.queue.Has(i):
			case !l.shows(i):
				gone = append(gone, i)
			case l.queue.Len() >= frame.RequestedMax:
				choked = append(choked, i)
			default:
				l.queue.AddFrom(i, offset)
			}
		}
	}
	m.miss(l, frame.MissGone, gone)
	m.miss(l, frame.MissChoked, choked)
	m.uploads.Requested()
	return true
}

// handleCancel removes leaves from the peer's queue, and tells it which were already on their way.
func (m *Machine) handleCancel(l *link, list []frame.Range) {
	listed := func(i int) bool { return frame.InRanges(list, i) }
	late := l.queue.InFlight(listed)
	for _, i := range late {
		if l.queue.IsPulled(i) {
			l.theirs.ending[i] = true
		}
	}

	removed := l.queue.Remove(listed)
	m.miss(l, frame.MissCancelled, slices.DeleteFunc(removed, func(i int) bool { return l.theirs.ending[i] }))
	m.miss(l, frame.MissLate, late)
}

// miss answers requests without a block.
func (m *Machine) miss(l *link, reason frame.MissReason, numbers []int) {
	for part := range slices.Chunk(rangesOf(numbers), frame.RangesMax) {
		m.send(l.r, frame.Miss{Channel: l.theirs.number, Reason: reason, Ranges: part})
	}
}

// announced handles the leaves of a Have or a Got, which also acknowledge our replies.
func (m *Machine) announced(l *link, list []frame.Range) {
	l.addLeaves(list)
	m.uploads.Acknowledge(l.queue, l.has.Has, l.r.rtt())
	m.endCancelledPulls(l)
}

func (m *Machine) setPathDepth(r *remote, e PathDepth) { r.up.SetPathDepth(e.Depth) }

// served ends a write, and answers the requests that it has left without a block.
func (m *Machine) served(r *remote, e Served) {
	w, ok := r.writes[e.Seq]
	if !ok {
		return // it went to an earlier connection
	}
	delete(r.writes, e.Seq)
	m.uploads.Written(w.reply, slices.Concat(e.Missing, e.Skipped), e.Failed)

	l, rest, isDelta := w.link, w.reply.Leaves(), slices.ContainsFunc(w.reply.Questions(), func(q any) bool { return q != nil })
	if e.Packed > 0 || isDelta {
		m.uploads.Travelled(w.reply, cmp.Or(e.Packed, e.Size))
	}
	if !e.Failed {
		r.traffic.out += int64(e.Size)
		m.stats.BytesOut += int64(e.Size)
	}
	slice, _ := w.reply.Slice()
	if !e.Failed && slice.Offset == 0 && !w.reply.Describes() {
		m.stats.LeavesOut += int64(w.leaves - len(e.Missing) - len(e.Skipped))
	}

	// Without its nodes the channel is useless, so it ends. Leaves that failed may be requested again.
	if l.theirs.state != channelOpen || l.theirs.number != w.channel {
		return
	}
	if slice.More && (e.Failed || len(e.Missing) > 0) { // the peer could not verify the further slices
		l.queue.Remove(func(i int) bool { return slices.Contains(rest, i) || slices.Contains(e.Missing, i) })
	}
	m.miss(l, frame.MissCancelled, e.Skipped)
	for _, i := range e.Missing {
		m.miss(l, frame.MissGone, []int{i})
	}
	switch {
	case e.Failed && w.leaves == 0:
		m.endTheirs(l, frame.EndBusy)
	case e.Failed:
		m.miss(l, frame.MissCancelled, rest)
	}
}
