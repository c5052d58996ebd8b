package fetch

import (
	"cmp"
	"slices"
	"time"
)

// This file decides which peers are asked about a DAG: first to find its nodes, and then to find its leaves.

const (
	// Connected peers are asked on the off chance: guessesMin at first, and guessesMax in all. Providers do not count.
	guessesMin = 8
	guessesMax = 64
	// channelsMax is how many peers are asked for the leaves of one DAG, counting recent refusals. A quarter of them may
	// be outside the swarm.
	channelsMax = 64
	// creditSize is how many bytes of leaves may follow the nodes unrequested: as many as a fast path carries until
	// the first request arrives.
	creditSize = 4 << 20
	// Each peer whose nodes are overdue doubles how many are asked for them, up to overdueMax times.
	overdueMax = 2
	// refuseTime is how long a peer that has refused a DAG is not asked about it again.
	refuseTime = 15 * time.Second
	// settleMax bounds the wait for a DAG's nodes before its blocks are sought by CID: there may always be one more
	// peer to hear from.
	settleMax = 10 * time.Second
	// slowLineRate is the least that a slow line delivers, in bytes/s. A peer below it may trickle on purpose.
	slowLineRate = 16_000 / 8
)

// channel is the state of our questions to one source about one DAG.
type channel struct {
	carrier    Channel // nil while it is closed
	state      channelState
	nodes      nodesState
	knowledge  knowledge
	activeAt   time.Time // when it was opened, or nodes last arrived
	walking    bool      // some nodes have arrived
	arriving   int       // bytes of further ones
	askedEarly bool      // see askEarly

	wasOpened bool
	reopenAt  time.Time // after a refusal
	isUnknown bool      // the source has refused the DAG as unknown
	busy      int       // how often in a row it has refused it as too busy
	invites   int       // see Supplier.Invited
}

type channelState uint8

const (
	channelClosed  channelState = iota
	channelOpening              // the source has not answered yet
	channelOpen
)

// nodesState says whether a channel is to bring the DAG's nodes.
type nodesState uint8

const (
	nodesUnasked nodesState = iota
	nodesAsked
	nodesDeferred // the peer is still fetching them itself
)

// knowledge is a source's last statement about a DAG.
type knowledge uint8

const (
	unheard  knowledge = iota
	seeksToo           // it does not know the leaves yet
	knows
)

func (u *Supplier) isOpen() bool { return u.channel.state == channelOpen }

func (u *Supplier) isClosed() bool { return u.channel.state == channelClosed }

// hasRefused reports whether the source's refusal of the DAG still holds.
func (u *Supplier) hasRefused() bool { return u.isClosed() && u.channel.reopenAt.After(u.source.s.Now) }

// owesNodes reports whether the source is expected to send nodes.
func (u *Supplier) owesNodes() bool { return u.channel.nodes == nodesAsked && u.download.isSought() }

// owesAnswer reports whether the source is expected to answer the opening, or to send nodes.
func (u *Supplier) owesAnswer() bool { return u.channel.state == channelOpening || u.owesNodes() }

// isOverdue reports whether that answer is so late that others should be asked as well.
func (u *Supplier) isOverdue() bool {
	wait := max(2*reviewTime, patienceTrips*u.source.RTT())
	if u.channel.walking {
		wait = max(wait, graceTime)
	}
	return u.owesAnswer() && u.source.s.Now.Sub(u.channel.activeAt) >= wait
}

// seek has the download look for channels before the step ends.
func (s *Scheduler) seek(d *Download) {
	d.seeks = d.dag != nil
	s.touch(d)
}

// seekChannels opens the channels that a download can use now, and schedules the next attempt.
func (s *Scheduler) seekChannels(d *Download) {
	d.seeks = false
	if d.isSought() && !slices.ContainsFunc(d.suppliers, (*Supplier).owesNodes) {
		s.Catalog.Reload(d)
	}
	switch {
	case d.isSought():
		s.seekNodes(d)
	case d.isKnown() && d.dag.left > 0:
		s.seekLeaves(d)
	}

	for _, u := range d.suppliers {
		if u.hasRefused() {
			s.Alarms.SetSooner(&d.reopen, u.channel.reopenAt)
		}
	}
}

// seekNodes asks one peer for the nodes of a DAG, and others whether they know it.
func (s *Scheduler) seekNodes(d *Download) {
	// A refusal costs nothing more, so each one widens the search.
	refusals := count(d.suppliers, (*Supplier).hasRefused)
	open := count(d.suppliers, func(u *Supplier) bool { return !u.isClosed() && !u.isOverdue() })
	senders := d.nodeSendersWanted()

	for _, u := range d.suppliers {
		knowsNodes := u.isOpen() && u.channel.knowledge == knows && u.channel.nodes == nodesUnasked
		if senders > 0 && knowsNodes && !u.source.isStalled() {
			s.closeChannel(u)
			s.openChannel(u, true)
			senders--
		}
	}
	for k, src := range s.nodeCandidates(d, guessesMin+refusals-open) {
		s.openChannel(d.Supplier(src), k < senders)
	}
}

// nodeSendersWanted returns how many more peers to ask for the nodes. One sender is enough, unless
// earlier ones are overdue and none has begun.
func (d *Download) nodeSendersWanted() int {
	timely, overdue := 0, 0
	for _, u := range d.suppliers {
		switch {
		case !u.owesNodes():
		case u.isOverdue():
			overdue++
		case u.channel.walking:
			return 0
		default:
			timely++
		}
	}
	return 1<<min(overdue, overdueMax) - timely
}

// nodeCandidates returns up to n more peers to ask about a DAG: providers first, and then the nearest.
func (s *Scheduler) nodeCandidates(d *Download, n int) []*Source {
	if n <= 0 {
		return nil
	}
	all := s.mayOpenAt(d, func(src *Source) bool { return src.traits.Swarm })
	slices.SortStableFunc(all, func(a, b *Source) int { return cmp.Or(byStanding(a, b), cmp.Compare(a.distance(), b.distance())) })

	guesses := count(d.suppliers, func(u *Supplier) bool { return u.channel.wasOpened && !u.isLeecher && !u.hasShown })
	var providers, others []*Source
	for _, src := range all {
		switch u := d.supplierOf(src); {
		case u != nil && u.hasShown:
			providers = append(providers, src)
		case u != nil && (u.channel.wasOpened || u.isLeecher):
			others = append(others, src)
		case guesses < guessesMax:
			others = append(others, src)
			guesses++
		}
	}
	all = append(providers, others...)
	return all[:min(n, len(all))]
}

// seekLeaves opens channels to peers that may have leaves. Peers outside the swarm join it only once there is one: until
// then they are better asked by CID, for the blocks that sessions wait for.
func (s *Scheduler) seekLeaves(d *Download) {
	room := channelsMax - count(d.suppliers, func(u *Supplier) bool {
		isSilent := u.channel.state == channelOpening && u.source.isStalled()
		return u.hasRefused() || (!u.isClosed() && !isSilent)
	})
	guests := 0
	if slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return u.source.traits.Swarm && (u.isOpen() || u.isLeecher) }) {
		guests = channelsMax/4 - count(d.suppliers, func(u *Supplier) bool { return u.source.isGuest() && !u.isClosed() })
	}

	// A peer that fetches the DAG from us is asked in any case. Ties are broken at random, or a whole crowd would pick
	// the same few.
	isLeecher := func(src *Source) bool { u := d.supplierOf(src); return u != nil && u.isLeecher }
	all := s.mayOpenAt(d, func(src *Source) bool { return isLeecher(src) || (room > 0 && (!src.isGuest() || guests > 0)) })
	s.Rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b *Source) int { return cmp.Or(byStanding(a, b), trueFirst(a.traits.Near, b.traits.Near)) })

	for _, src := range all {
		if (room <= 0 && !isLeecher(src)) || (src.isGuest() && guests <= 0) {
			continue
		}
		s.openChannel(d.Supplier(src), false)
		room--
		if src.isGuest() {
			guests--
		}
	}
}

// isGuest reports whether the source is a peer outside the swarm protocol, which must be asked about each leaf.
func (src *Source) isGuest() bool { return src.isPeer() && !src.traits.Swarm }

// byStanding orders sources by their faults, and then puts the preferred ones first.
func byStanding(a, b *Source) int {
	return cmp.Or(cmp.Compare(a.record.faults, b.record.faults), trueFirst(a.traits.Preferred, b.traits.Preferred))
}

// mayOpenAt lists the matching sources that can be asked about the DAG now.
func (s *Scheduler) mayOpenAt(d *Download, match func(*Source) bool) (list []*Source) {
	for _, src := range s.sources {
		if src.traits.DAGs == nil || src.isStalled() || !match(src) {
			continue
		}
		u := d.supplierOf(src)
		if (u == nil || (u.isClosed() && !u.hasRefused())) && d.Permits(src) {
			list = append(list, src)
		}
	}
	return list
}

// openChannel asks a source about the DAG, and for its nodes if nodes is set.
func (s *Scheduler) openChannel(u *Supplier, nodes bool) {
	src, old := u.source, u.channel
	if !src.owes() {
		src.silence.expect(s.Now)
	}

	var o Opening
	if nodes {
		o = Opening{Nodes: true, Credit: s.credit(u)}
	}
	u.channel = channel{state: channelOpening, activeAt: s.Now, wasOpened: true, busy: old.busy, invites: old.invites}
	if nodes {
		u.channel.nodes = nodesAsked
	}
	if !src.traits.Swarm { // it speaks only of single leaves
		u.channel.state, u.channel.knowledge = channelOpen, seeksToo
	}
	u.channel.carrier = src.traits.DAGs.Open(u, o)
	s.watch(src)
}

// credit returns how many bytes of leaves may follow the nodes. A second sender gets none, since
// both would push the same leaves. Nor does any if the first leaf or an older version is here.
func (s *Scheduler) credit(u *Supplier) int {
	d := u.download
	hasSender := slices.ContainsFunc(d.suppliers, func(o *Supplier) bool { return o.owesNodes() && !o.isOverdue() })
	switch {
	case d.IsOnDemand() && !d.dag.eager, d.dag.begun, d.older() != nil, hasSender:
		return 0
	case u.source.traits.Near:
		return creditSize
	}
	return s.o.Limit.Credit(creditSize)
}

// closeChannel closes a channel, unless it is closed.
func (s *Scheduler) closeChannel(u *Supplier) {
	if carrier := u.channel.carrier; carrier != nil {
		carrier.Close()
		s.endChannel(u)
	}
}

// refuseChannel closes a channel, and keeps it closed for a while.
func (s *Scheduler) refuseChannel(u *Supplier, pause time.Duration) {
	s.closeChannel(u)
	u.channel.reopenAt = s.Now.Add(pause)
}

// restartChannel replaces a channel by a new one, which stops the leaves that are under way.
func (s *Scheduler) restartChannel(u *Supplier) {
	s.closeChannel(u)
	u.source.arriving = arrival{}
	s.openChannel(u, false)
}

// endChannel forgets a channel that has ended at either side. Its wants go to others.
func (s *Scheduler) endChannel(u *Supplier) {
	u.channel.carrier, u.channel.state, u.channel.nodes = nil, channelClosed, nodesUnasked
	if !u.isLeecher { // a leecher goes on announcing its leaves
		u.removeLeaves()
	}
	for _, r := range slices.Clone(u.requests) {
		if r.AsPatch {
			u.download.noteBreak(r.Leaf)
		}
		if r.Leaf != ByCID {
			s.takeBack(r)
		}
	}
	s.watch(u.source)
	s.seek(u.download)
}

// settle ends the wait for a DAG's nodes once the peers have had their time to answer. Its blocks are then sought by
// CID, although the nodes may still come.
func (s *Scheduler) settle(d *Download) {
	if !d.isSought() {
		return
	}
	if d.ticked && slices.ContainsFunc(d.suppliers, (*Supplier).isOverdue) {
		s.seekChannels(d)
	}

	age := s.Now.Sub(d.dag.began)
	switch {
	case age < settleMax && slices.ContainsFunc(d.suppliers, (*Supplier).answersInTime):
	case age < graceTime && slices.ContainsFunc(d.suppliers, (*Supplier).isOpen):
	default:
		d.dag.settled = true
	}
}

// answersInTime reports whether the source owes an answer about the DAG, and is not late for its path. One that is
// too busy is about to be asked again.
func (u *Supplier) answersInTime() bool {
	src := u.source
	if u.channel.busy > 0 && u.isClosed() {
		return src.s.Now.Sub(u.download.dag.began) < settleMax
	}
	earned := time.Duration(u.channel.arriving) * time.Second / slowLineRate // a reader tries others by CID if nodes trickle
	return u.owesAnswer() && !src.isStalled() && src.s.Now.Sub(u.channel.activeAt) < src.timeout()+earned
}

// awaitsNodes reports whether time alone can change anything in the search for the DAG's nodes.
func (d *Download) awaitsNodes() bool {
	return d.isSought() && (!d.dag.settled || slices.ContainsFunc(d.suppliers, (*Supplier).answersInTime))
}

// isHeldBack reports whether a need waits for its DAG, which a channel would bring at far less cost. The root does not
// wait if there are sources outside the swarm: asking for it is the only way to learn which of them has the DAG.
func (n *need) isHeldBack() bool {
	g := n.download.dag
	if g == nil || g.state == dagKnown || (g.state == dagSought && g.settled) {
		return false
	}
	if n.want.cid != g.key.Root {
		return true
	}
	return !slices.ContainsFunc(n.download.s.sources, func(src *Source) bool {
		return src.traits.Inquiries && !src.traits.Swarm && !src.traits.Rejoins
	})
}

// isCovered reports whether the source's channel brings a need, if the source has the block at all. It is then not
// asked by CID: that would bring a second copy, which cannot be resumed.
func (n *need) isCovered(src *Source) bool {
	d, g := n.download, n.download.dag
	switch {
	case g == nil || src.isMute() || (g.state == dagKnown && n.leaf == ByCID):
		return false
	case src.traits.Rejoins:
		return src.id == g.sender && d.s.Now.Sub(g.sentAt) < OutageMax
	case !src.traits.Swarm:
		return false
	case g.state == dagLoading:
		return d.Permits(src)
	}

	u := d.supplierOf(src)
	switch {
	case u == nil:
		return false
	case u.isClosed():
		return u.answersInTime()
	case u.owesAnswer():
		return true
	case g.state != dagKnown:
		return false
	case u.channel.knowledge == unheard && d.s.Now.Sub(u.channel.activeAt) < src.timeout(): // its leaves follow the nodes
		return true
	}
	return u.has.Has(n.leaf)
}

// isSender reports whether a swarm peer is more than a guess: it has shown content of the download, was chosen by a
// restriction, or has proven to know the DAG.
func (d *Download) isSender(src *Source) bool {
	u := d.supplierOf(src)
	isChosen := !slices.ContainsFunc(d.sessions, func(ses *session) bool { return !ses.isRestricted() })
	return src.traits.Swarm && (isChosen || (u != nil && u.hasShown) || d.clearance(src) == Proven)
}
