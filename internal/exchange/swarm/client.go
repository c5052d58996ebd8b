package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// This file is our side of the channels that we open: it encodes the scheduler's requests, and reports the control
// frames that answer them. receive.go and slices.go take the data.

// outChannel is a channel that we have opened.
type outChannel struct {
	number   uint32
	state    channelState
	nodes    bool          // it is to bring the nodes
	hasHave  bool          // a Have has come
	numbered bool          // see stateNumbering
	asking   []request     // for the next Send
	pushed   int           // leaves that follow the nodes unrequested
	missed   []frame.Range // those of them that were refused before they were known
	refused  uint32        // the number of the last channel, if it was ended as unknown
}

// request is a request that has not been sent yet. frame is nil for a whole leaf, which shares a frame with others.
type request struct {
	leaf  int
	frame frame.Frame
}

// Open opens a channel to the peer.
func (r *remote) Open(u *fetch.Supplier, o fetch.Opening) fetch.Channel {
	m, key := r.m, u.Download().Key()
	l := m.link(r, m.dags[key])
	r.lastChannel = r.lastChannel%frame.ChannelMax + 1
	l.supplier = u
	l.mine = outChannel{number: r.lastChannel, state: channelOpening, nodes: o.Nodes}

	f := frame.Open{Channel: l.mine.number, Root: key.Root, Stops: key.Stops(), Nodes: o.Nodes, Credit: o.Credit}
	if !o.Nodes {
		f.Leaves = len(l.d.leaves)
	}
	m.send(r, f)
	return l
}

// Limits returns how many leaves the peer queues, and its allowance.
func (l *link) Limits() (requests, size int) { return frame.RequestedMax, l.r.allowance }

// Request queues the frame that names the lacking part of a leaf.
func (l *link) Request(r *fetch.Request) {
	var f frame.Frame
	switch {
	case r.Describe != 0:
		f = frame.Describe{Channel: l.mine.number, Number: r.Leaf, Level: r.Describe, Spans: r.Lacking, InCrowd: r.InCrowd, Draft: r.Draft}
	case r.AsPatch:
		f = frame.Fill{Channel: l.mine.number, Number: r.Leaf, Spans: r.Lacking}
	case r.InSlices:
		pull := frame.Pull{Channel: l.mine.number, Number: r.Leaf}
		if r.Lacking != nil {
			pull.Tail = l.d.download.Tail(r.Leaf).Size() - r.Lacking[len(r.Lacking)-1].End
		}
		f = pull
	case r.Lacking != nil:
		f = frame.Resume{Channel: l.mine.number, Number: r.Leaf, Offset: r.Lacking[0].Start}
	}
	l.mine.asking = append(l.mine.asking, request{r.Leaf, f})
	l.r.m.Outboxes.Touch(&l.r.outbox.Outbox)
}

// Cancel withdraws a request. If that was sent, the peer answers with a Miss or with the leaf.
func (l *link) Cancel(r *fetch.Request) (ended bool) {
	if l.mine.state == channelClosed {
		return true
	}
	if k := slices.IndexFunc(l.mine.asking, func(o request) bool { return o.leaf == r.Leaf }); k >= 0 {
		l.mine.asking = slices.Delete(l.mine.asking, k, k+1)
		return true
	}
	l.r.m.send(l.r, frame.Cancel{Channel: l.mine.number, Ranges: []frame.Range{{First: r.Leaf, Count: 1}}})
	return false
}

// Close closes our channel.
func (l *link) Close() {
	if l.mine.state != channelClosed {
		l.r.m.send(l.r, frame.Close{Channel: l.mine.number})
		l.mine, l.unproven = outChannel{}, nil
	}
}

// flushRequests moves the link's requests to the outbox.
func (l *link) flushRequests() {
	if len(l.mine.asking) == 0 {
		return
	}
	l.stateNumbering()

	var whole []int
	for _, r := range l.mine.asking {
		if r.frame == nil {
			whole = append(whole, r.leaf)
		} else {
			l.r.outbox.add(r.frame)
		}
	}
	for part := range slices.Chunk(rangesOf(whole), frame.RangesMax) {
		l.r.outbox.add(frame.Request{Channel: l.mine.number, Ranges: part})
	}
	l.mine.asking = l.mine.asking[:0]
}

// handleHave records the leaves that the peer announces on our channel. It returns false if the frame is invalid.
func (m *Machine) handleHave(l *link, list []frame.Range) bool {
	// A first empty Have means "I do not know the leaves yet", a second "I have none".
	l.supplier.Answered(len(list) > 0 || l.mine.hasHave)
	l.mine.state, l.mine.hasHave = channelOpen, true
	if l.d.state == dagKnown {
		m.announced(l, list)
		return true
	}

	if len(list) == 0 {
		l.supplier.DefersNodes()
	}
	if len(l.early)+len(list) > frame.RangesMax {
		return false
	}
	l.early = append(l.early, list...)
	return true
}

// handleMiss ends the requests that a Miss names. The requests are walked, not the ranges, which may name a billion leaves.
func (m *Machine) handleMiss(l *link, f frame.Miss) {
	if l.d.state != dagKnown {
		if len(l.mine.missed)+len(f.Ranges) <= frame.RangesMax { // a Miss may overtake the nodes
			l.mine.missed = append(l.mine.missed, f.Ranges...)
		}
		return
	}

	why := fetch.Declined
	switch f.Reason {
	case frame.MissGone:
		why = fetch.Gone
	case frame.MissElsewhere:
		why = fetch.Elsewhere
	case frame.MissLate:
		why = fetch.Late
	}
	l.supplier.Missed(why, func(leaf int) bool { return frame.InRanges(f.Ranges, leaf) })
	if why == fetch.Gone {
		l.loseLeaves(f.Ranges)
	}
}

// handleEnd closes our channel, which the peer has ended.
func (m *Machine) handleEnd(l *link, reason frame.EndReason) {
	number := l.mine.number
	l.mine, l.unproven, l.early = outChannel{}, nil, nil

	switch reason {
	case frame.EndUnknown:
		l.mine.refused = number
		l.removeLeaves()
		l.supplier.Ended(fetch.Unknown)
	case frame.EndBusy:
		l.supplier.Ended(fetch.Busy)
	default:
		l.supplier.Ended(fetch.Wrong)
	}
}

// handleInvitation takes a Have for a channel that the peer has refused: it may have the DAG for us now.
func (m *Machine) handleInvitation(r *remote, channel uint32) {
	if l := find(r.links, func(l *link) bool { return l.mine.refused != 0 && l.mine.refused == channel }); l != nil {
		l.supplier.Invited()
	}
}

// walked hands over verified nodes, also if their channel has ended since.
func (m *Machine) walked(r *remote, e Walked) {
	for _, b := range e.Nodes {
		r.source.DeliverNode(b)
	}
	if l := r.byMine(e.Channel); l != nil {
		l.supplier.Walked()
	}
}

// indexed takes the leaves of a DAG from a peer that has sent its nodes.
func (m *Machine) indexed(r *remote, e Indexed) {
	l := r.byMine(e.Channel)
	if l == nil || !l.mine.nodes || l.d.state != dagAsked {
		return
	}
	if e.Err != nil {
		m.report(r, fault.ExchangeNodes)
		l.Close()
		l.supplier.Ended(fetch.Wrong)
		return
	}

	d := l.d
	l.mine.state, l.mine.pushed = channelOpen, min(e.Pushed, len(e.Leaves))
	l.supplier.Indexed()
	d.leaves, d.inner, d.nodes = e.Leaves, e.Inner, e.Nodes
	m.becomeLoading(d, e.Leaves)
}

// reportPushed tells the download of the leaves that follow the nodes unrequested.
func (l *link) reportPushed() {
	if l.mine.pushed == 0 {
		return
	}
	slices.SortFunc(l.mine.missed, func(a, b frame.Range) int { return a.First - b.First })
	l.supplier.Pushes(l.mine.pushed, func(leaf int) bool { return frame.InRanges(l.mine.missed, leaf) })
	l.mine.pushed, l.mine.missed = 0, nil
}

// reportLeecher tells the download that the peer fetches the DAG from us, and what it has.
func (l *link) reportLeecher() {
	if l.d.download == nil {
		return
	}
	l.supplier = l.d.download.Supplier(l.r.source)
	l.supplier.Leeches(true)
	for _, r := range rangesOfSet(l.has) {
		l.supplier.Has(r.First, r.Count)
	}
}
