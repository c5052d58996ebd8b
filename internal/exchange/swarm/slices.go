package swarm

import (
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file puts arriving slices in order for the download, acknowledges them, and offers them to other peers.

const (
	// audienceMax is about how many peers hear of each slice. More could not be served, and hear of a later one.
	audienceMax = 16
	// unprovenSizeMax is the bytes of slices that may overtake their successors, on other streams of their peers.
	unprovenSizeMax = 16 << 20
)

// tailLen returns how many bytes of a leaf have arrived in slices.
func (d *dag) tailLen(i int) int {
	if d.download == nil {
		return 0
	}
	return d.download.TailLen(i)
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
		m.o.Downloads.BanForger(r.id)
	case l.supplier.Owes(e.Number) && m.hasRoomForUnproven(l, e.Slice):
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

func (l *link) dropUnproven(leaf int) {
	l.unproven = slices.DeleteFunc(l.unproven, func(s tail.Slice) bool { return s.Number == leaf })
}

// addSlice reports a slice, with the errors of Tail.Add.
func (m *Machine) addSlice(l *link, s tail.Slice) error {
	gained, err := l.supplier.AddSlice(s)
	if err != nil {
		return err
	}

	m.acknowledgeTail(l, s.Number, s.Size-s.Offset)
	m.countDuplicateBytes(l.r, len(s.Data)-gained)
	if gained > 0 {
		l.r.up.Earn(m.Now)
		m.tailGrew(l, s.Number, gained)
	}
	return nil
}

// acknowledgeTail sends a GotTail.
func (m *Machine) acknowledgeTail(l *link, i, tail int) {
	if !l.r.outbox.isBackedUp() {
		m.send(l.r, frame.GotTail{Channel: l.mine.number, Number: i, Tail: tail})
	}
}

// tailGrew offers the bytes that a peer has added to a tail to the others.
func (m *Machine) tailGrew(l *link, i, gained int) {
	d, t := l.d, l.d.download.Tail(i)
	d.stock.PutTail(i, t.Size(), t.Len())
	d.stock.Spread(i, t.Len())
	if t.Len() == t.Size() {
		m.countLeaf(l, i, t.Size())
	}

	for _, o := range d.links {
		if len(d.links) <= audienceMax || m.Rand.IntN(len(d.links)) < audienceMax {
			m.announceTail(o, i)
		}
		o.queue.Unpark(i)

		// A seed has no other way to learn that its first copy spreads.
		isSeed := o.has.Has(i) && o.theirs.state == channelClosed && o.mine.state == channelOpen
		if gained == t.Len() && o != l && isSeed && m.mayServe(o.r, d.leaves[i]) {
			m.acknowledgeTail(o, i, t.Len())
		}
	}
}
