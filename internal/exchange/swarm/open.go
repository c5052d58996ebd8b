package swarm

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// This file opens channels: first to find the nodes of a DAG, then to find its leaves.

const (
	// creditSize is how many bytes of leaves may follow the nodes unrequested: as many as a fast path carries until
	// the first Request arrives.
	creditSize = 4 << 20
	// Each peer whose nodes are overdue doubles how many are asked for them, up to overdueMax times.
	overdueMax = 2
	// linksMax is how many peers are asked for leaves of one DAG, counting recent refusals, and
	// bitswapLinksMax how many of them may be bitswap peers.
	linksMax        = 64
	bitswapLinksMax = 16
	// refuseTime is how long a peer that has refused a DAG is not asked about it again.
	refuseTime = 15 * time.Second
)

// seek opens the channels that a fetch can use now, and schedules the next attempt.
func (m *Machine) seek(d *dag) {
	if d.fetch == nil {
		return
	}
	m.reload(d)
	m.seekNodes(d)
	m.seekLeaves(d)
	m.touch(d)
	m.settle(d)
	m.seekAgain(d)
}

// seekAgain sets the DAG's timer to when the next refusal or bar ends.
func (m *Machine) seekAgain(d *dag) {
	var next time.Time
	sooner := func(at time.Time) {
		if at.After(m.now) && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	for _, l := range d.links {
		if l.mine.state == channelClosed {
			sooner(l.mine.reopenAt)
		}
		for _, until := range l.barred {
			sooner(until)
		}
	}
	if !next.IsZero() {
		m.alarms.Set(&d.retry, next)
	}
}

func (m *Machine) seekAll() {
	for _, d := range m.inOrder() {
		m.seek(d)
	}
}

// seekNodes asks one peer for the nodes of a DAG, and others whether they know it.
func (m *Machine) seekNodes(d *dag) {
	if d.state != dagAsked {
		return
	}
	// A refusal costs nothing more, so each one widens the search.
	refusals := count(d.links, func(l *link) bool { return l.mine.state == channelClosed && l.mine.reopenAt.After(m.now) })
	open := count(d.links, func(l *link) bool { return l.mine.state != channelClosed && !l.mine.overdue })
	senders := d.nodeSendersWanted()
	for _, l := range d.links {
		if senders > 0 && l.couldSendNodes() {
			m.closeMine(l)
			m.openMine(l, true)
			senders--
		}
	}
	for k, r := range m.nodeCandidates(d, source.GuessesMin+refusals-open) {
		m.openMine(m.link(r, d), k < senders)
	}
}

// nodeSendersWanted returns how many more peers to ask for the nodes. One sender is enough, unless
// earlier ones are overdue and none has begun.
func (d *dag) nodeSendersWanted() int {
	timely := count(d.links, (*link).sendsNodes)
	if slices.ContainsFunc(d.links, func(l *link) bool { return l.sendsNodes() && l.mine.walking }) {
		return 0
	}
	overdue := count(d.links, (*link).owesNodes) - timely
	return 1<<min(overdue, overdueMax) - timely
}

// sendsNodes reports whether the peer owes nodes and is not overdue.
func (l *link) sendsNodes() bool { return l.owesNodes() && !l.mine.overdue }

// couldSendNodes reports whether the peer knows the DAG and has not been asked for the nodes.
func (l *link) couldSendNodes() bool {
	return l.mine.state == channelOpen && l.mine.peer == peerKnows && l.mine.nodes == nodesUnasked && !l.r.src.IsStalled()
}

// nodeCandidates returns up to n more peers to ask about a DAG, providers first.
func (m *Machine) nodeCandidates(d *dag, n int) []*remote {
	guesses := count(d.links, func(l *link) bool { return l.theirs.state == channelClosed && !d.fetch.isProvider(l.r.id) })
	var providers, others []*remote
	for _, r := range m.nearest() {
		switch {
		case r.bitswap || !m.mayOpen(r, d):
		case d.fetch.isProvider(r.id):
			providers = append(providers, r)
		case r.linkTo(d) != nil:
			others = append(others, r)
		case guesses < source.GuessesMax:
			others = append(others, r)
			guesses++
		}
	}
	all := append(providers, others...)
	return all[:max(0, min(n, len(all)))]
}

// seekLeaves opens channels to peers that may have leaves.
func (m *Machine) seekLeaves(d *dag) {
	if d.fetch == nil || d.state != dagKnown || d.fetch.left == 0 {
		return
	}
	room := linksMax - count(d.links, func(l *link) bool {
		isMute := l.mine.state == channelOpening && l.r.src.IsStalled()
		return !isMute && (l.mine.state != channelClosed || l.mine.reopenAt.After(m.now))
	})
	if room <= 0 {
		return
	}
	bitswapRoom := 0
	if d.isShared() {
		bitswapRoom = bitswapLinksMax - count(d.links, func(l *link) bool { return l.r.bitswap })
	}
	for _, r := range m.partners() {
		noRoom := room == 0 || (r.bitswap && bitswapRoom <= 0)
		if noRoom || !m.mayOpen(r, d) {
			continue
		}
		m.openMine(m.link(r, d), false)
		m.recall(d, r)
		room--
		if r.bitswap {
			bitswapRoom--
		}
	}
}

// isShared reports whether the DAG is exchanged with a swarm peer. Until then bitswap peers are
// left to the swap machine.
func (d *dag) isShared() bool {
	return slices.ContainsFunc(d.links, func(l *link) bool {
		return !l.r.bitswap && (l.mine.state == channelOpen || l.theirs.state == channelOpen)
	})
}

// mayOpen reports whether the peer can be asked about the DAG now.
func (m *Machine) mayOpen(r *remote, d *dag) bool {
	l := r.linkTo(d)
	if l != nil && (l.mine.state != channelClosed || m.now.Before(l.mine.reopenAt)) {
		return false
	}
	return !r.src.IsStalled() && d.fetch.permits(r.id)
}

// openMine opens our channel, and asks for the nodes if nodes is set.
func (m *Machine) openMine(l *link, nodes bool) {
	r := l.r
	if !r.owes() {
		r.src.Expect(m.now)
	}
	r.lastChannel = r.lastChannel%frame.ChannelMax + 1
	l.mine = outChannel{number: r.lastChannel, state: channelOpening, activeAt: m.now}
	f := frame.Open{Channel: l.mine.number, Root: l.d.key.Root, Stops: l.d.key.Stops(), Nodes: nodes}
	if nodes {
		f.Credit = m.credit(l)
		l.mine.nodes = nodesAsked
	} else {
		f.Leaves = len(l.d.leaves)
	}
	m.send(r, f)
	m.watch(r)
}

// credit returns how many bytes of leaves may follow the nodes. A second sender gets none, since
// both would push the same leaves. Nor does any if the first leaf is here, since the next ones probably are too.
func (m *Machine) credit(l *link) int {
	switch {
	case l.d.fetch.wantsPartsOnly() && !l.d.fetch.eager, l.d.load.begun, slices.ContainsFunc(l.d.links, (*link).sendsNodes):
		return 0
	case l.r.src.Near:
		return creditSize
	}
	return m.o.Appetite.Credit(creditSize)
}

// closeMine closes our channel.
func (m *Machine) closeMine(l *link) {
	if l.mine.state != channelClosed {
		m.send(l.r, frame.Close{Channel: l.mine.number})
		l.mine.becomeClosed()
		m.takeBackAll(l)
	}
}
