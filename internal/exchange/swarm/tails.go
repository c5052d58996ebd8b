package swarm

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file checks slices, and collects them until their leaf is stored.

const (
	// tailsMax is how many leaves are fetched in slices at a time, over all DAGs. Further ones travel whole.
	tailsMax = 32
	// audienceMax is about how many peers hear of each slice. More could not be served, and hear of a later one.
	audienceMax = 16
	// unprovenSizeMax is the bytes of slices that may overtake their successors, on other streams of their peers.
	unprovenSizeMax = 16 << 20
)

// pulled is a leaf that is fetched in slices.
type pulled struct {
	*tail.Tail
	sender peer.ID // of the latest bytes
	mixed  bool    // other peers have sent some too
}

func (p *pulled) isComplete() bool { return p != nil && p.Len() > 0 && p.Len() == p.Size() }

// tailLen returns how many bytes of a leaf have arrived in slices.
func (d *dag) tailLen(i int) int {
	if d.fetch == nil {
		return 0
	}
	if p := d.fetch.tails[i]; p != nil {
		return p.Len()
	}
	return 0
}

func (m *Machine) openTail(d *dag, i int) {
	if d.fetch.tails[i] == nil {
		digest, _ := midstate.Digest(d.leaves[i])
		d.fetch.tails[i] = &pulled{Tail: tail.New(digest)}
		m.tails++
	}
}

// closeTail frees a tail, if there is one. The peers that pull it get the rest from the store, or else a Miss.
func (m *Machine) closeTail(d *dag, i int) {
	if d.fetch == nil || d.fetch.tails[i] == nil {
		return
	}
	delete(d.fetch.tails, i)
	m.tails--
	if !d.have.has(i) {
		d.stock.PutTail(i, d.stock.Size(i), 0)
	}

	for _, l := range d.links {
		l.unproven = slices.DeleteFunc(l.unproven, func(s tail.Slice) bool { return s.Number == i })
		if d.have.has(i) {
			l.queue.Unpark(i)
		} else {
			m.miss(l, frame.MissGone, l.queue.Remove(func(leaf int) bool { return leaf == i }))
		}
	}
}

// closeTails frees the tails of a fetch, and ends its pulls.
func (m *Machine) closeTails(d *dag) {
	for _, i := range slices.Sorted(maps.Keys(d.fetch.tails)) {
		m.closeTail(d, i)
		for _, l := range d.links {
			if a := l.askFor(i); a != nil && a.pulls {
				m.cancel(l, a)
			}
		}
	}
}

// slice handles a slice that has arrived.
func (m *Machine) slice(r *remote, e Slice) {
	r.traffic.in += int64(len(e.Data))
	l := r.byMine(e.Channel)
	if l == nil || l.d.state != dagKnown || e.Number >= len(l.d.leaves) {
		m.countDuplicateBytes(r, len(e.Data))
		return
	}

	err := m.addSlice(l, e.Slice)
	if err == nil {
		err = m.addUnproven(l)
	}
	switch {
	case err == nil:
	case errors.Is(err, tail.ErrForged):
		m.ban(r.id)
	case l.owes(e.Number) && m.hasRoomForUnproven(l, e.Slice):
		l.unproven = append(l.unproven, e.Slice)
	default:
		m.countDuplicateBytes(r, len(e.Data))
	}
}

// addUnproven adds the waiting slices of a peer that now reach their tails. Its only error is tail.ErrForged.
func (m *Machine) addUnproven(l *link) error {
	waiting := l.unproven
	l.unproven = nil
	slices.SortStableFunc(waiting, func(a, b tail.Slice) int { return b.Offset - a.Offset })
	for _, s := range waiting {
		err := m.addSlice(l, s)
		if errors.Is(err, tail.ErrGap) {
			l.unproven = append(l.unproven, s)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// hasRoomForUnproven reports whether a slice may wait. A link takes at most half of the room that the others leave.
func (m *Machine) hasRoomForUnproven(l *link, s tail.Slice) bool {
	size := 2*len(s.Data) + l.unprovenSize()
	for _, d := range m.dags {
		for _, o := range d.links {
			size += o.unprovenSize()
		}
	}
	return size <= unprovenSizeMax
}

func (l *link) unprovenSize() (size int) {
	for _, s := range l.unproven {
		size += len(s.Data)
	}
	return size
}

// addSlice adds a slice to its tail, with the errors of Tail.Add. A slice that has crossed a Cancel counts too.
func (m *Machine) addSlice(l *link, s tail.Slice) (err error) {
	f, r, i := l.d.fetch, l.r, s.Number
	gained := 0
	if f.tails[i] != nil && m.mayPull(l, i) {
		if gained, err = f.tails[i].Add(s); err != nil {
			return err
		}
	}
	m.acknowledgeTail(l, i, s.Size-s.Offset)
	m.countDuplicateBytes(r, len(s.Data)-gained)

	// Only new bytes count in the peer's favour.
	if gained > 0 {
		m.measureSlice(l, s)
		m.progress(r)
		m.noteSender(l)
		m.tailGrew(l, i)
	}
	if !s.More && l.owes(i) {
		if gained == 0 {
			m.bar(l, i)
			m.seekAgain(l.d)
		}
		m.endWithoutLeaf(l, i)
	}
	m.touch(l.d)
	return nil
}

// acknowledgeTail sends a GotTail.
func (m *Machine) acknowledgeTail(l *link, i, tail int) {
	if !l.r.outbox.isBackedUp() {
		m.send(l.r, frame.GotTail{Channel: l.mine.number, Number: i, Tail: tail})
	}
}

// measureSlice updates the rates and times of a peer that has sent new bytes.
func (m *Machine) measureSlice(l *link, s tail.Slice) {
	f, r := l.d.fetch, l.r
	r.src.Delivered(m.now, len(s.Data))
	r.up.Earn(m.now)
	r.crawl = crawl{}
	r.record.wasted = 0
	f.leafSize = source.NextSize(f.leafSize, s.Size)

	if a := l.askFor(s.Number); a != nil {
		gap := m.now.Sub(a.Since)
		r.sliceDelay.sample(m.now, gap-r.rtt())
		f.sliceGap = (7*cmp.Or(f.sliceGap, gap) + gap) / 8
		if a.slices > 0 {
			a.gap = (cmp.Or(a.gap, gap) + gap) / 2
		}
		a.slices++
		a.Since = m.now
	}
}

// tailGrew offers a peer's new bytes to the others, and has the driver make a block of a complete leaf.
func (m *Machine) tailGrew(l *link, i int) {
	d, f := l.d, l.d.fetch
	p := f.tails[i]
	isFirst := p.sender == ""
	p.mixed = p.mixed || (!isFirst && p.sender != l.r.id)
	p.sender = l.r.id
	f.shortage.gainedAt, f.shortage.appearedAt = m.now, m.now

	d.stock.PutTail(i, p.Size(), p.Len())
	d.stock.Spread(i, p.Len())
	for _, o := range d.links {
		if len(d.links) <= audienceMax || m.rng.IntN(len(d.links)) < audienceMax {
			m.announceTail(o, i)
		}
		o.queue.Unpark(i)
		if o.has.has(i) {
			delete(o.denials, i) // it was right to send us elsewhere
		}
		if isFirst && o != l && o.has.has(i) && o.theirs.state == channelClosed && m.mayPull(o, i) {
			m.acknowledgeTail(o, i, p.Len()) // a seed has no other way to learn that its first copy spreads
		}
	}

	if data, states := p.Leaf(); data != nil {
		l.unstored[i] = true
		m.reclaim(l, i)
		m.do(Join{Key: d.key, Number: i, Cid: d.leaves[i], Data: data, States: states})
	}
}

// joined delivers a leaf that has come in slices.
func (m *Machine) joined(e Joined) {
	d := m.dags[e.Key]
	if !m.Needs(e.Key, e.Number) || !d.fetch.tails[e.Number].isComplete() {
		return
	}
	m.touch(d)
	if !e.Block.Cid().Defined() {
		m.closeTail(d, e.Number)
		return
	}

	p := d.fetch.tails[e.Number]
	m.deliver(d, Deliver{Block: e.Block, From: p.sender, Mixed: p.mixed})
	m.markFetched(d, e.Number)
	m.settleDispute(d.fetch, e.Number, e.Block)
}
