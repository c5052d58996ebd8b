package swap

import (
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// coalesceTime is how long an entry may wait for others to share its message.
const coalesceTime = time.Millisecond

// outbox gathers a peer's next Send.
type outbox struct {
	machine.Outbox
	entries          []Entry
	told             []Entry // from Tell, at most one for a block
	haves, dontHaves []cid.Cid
	sentFull         bool // the peer has been sent a full wantlist
	needsFull        bool // it needs a full wantlist now
	lastFlush        time.Time
	flushAt          alarm.Alarm
	resendAt         alarm.Alarm // after a failed Send
}

// isDue reports whether there is anything to send.
func (o *outbox) isDue() bool { return len(o.entries)+len(o.told)+o.answers() > 0 || o.needsFull }

func (o *outbox) answers() int { return len(o.haves) + len(o.dontHaves) }

// ask puts an entry into the next message to r.
func (m *Machine) ask(r *remote, e Entry) {
	r.outbox.entries = append(r.outbox.entries, e)
	m.outboxes.Touch(&r.outbox.Outbox)
}

// cancel withdraws a want from r. An entry that was not sent yet is simply removed, unless an earlier
// one was sent (again).
func (m *Machine) cancel(r *remote, c cid.Cid, again bool) {
	queued := len(r.outbox.entries)
	r.outbox.entries = slices.DeleteFunc(r.outbox.entries, func(e Entry) bool { return e.Cid == c && !e.Cancel })
	if len(r.outbox.entries) == queued || again {
		m.ask(r, Entry{Cid: c, Cancel: true})
	}
}

// flush sends the outbox, and reports whether it did. While the peer has other wants to answer, messages are at
// least coalesceTime apart.
func (m *Machine) flush(r *remote) bool {
	o := &r.outbox
	if !o.isDue() {
		return false
	}
	if due := o.lastFlush.Add(coalesceTime); r.open > len(o.entries) && m.now.Before(due) {
		m.alarms.Set(&o.flushAt, due)
		return false
	}
	m.send(r)
	return true
}

// send turns the peer's outbox into one Send. Entries beyond the limits stay for the next.
func (m *Machine) send(r *remote) {
	// The first wantlist is a full one. The peer may remember wants from a connection that has ended for us but not
	// yet for it, or from an earlier process.
	first := !r.outbox.sentFull && len(r.outbox.entries)+len(r.outbox.told) > 0
	s := Send{Peer: r.id, Full: first || r.outbox.needsFull}
	if s.Full {
		r.outbox.sentFull, r.outbox.needsFull = true, false
		m.queueFullWantlist(r)
	}

	// The machine's own entries. Priorities fall with each want, so that the peer serves them in the order of asking.
	n := min(len(r.outbox.entries), 2*entriesMax)
	s.Entries = append(s.Entries, r.outbox.entries[:n]...)
	for i := range s.Entries {
		if e := &s.Entries[i]; !e.Cancel {
			m.stats.WantsOut++
			m.seq++
			e.Priority = int32(math.MaxInt32 - m.seq%(1<<30))
			e.SendDontHave = !r.caps.BlocksOnly
		}
	}
	r.outbox.entries = slices.Delete(r.outbox.entries, 0, n)

	// The driver's entries, and our answers to the peer's wants.
	n = min(len(r.outbox.told), 2*entriesMax)
	s.Entries = append(s.Entries, r.outbox.told[:n]...)
	r.outbox.told = slices.Delete(r.outbox.told, 0, n)
	s.Haves, s.DontHaves = r.outbox.haves, r.outbox.dontHaves
	r.outbox.haves, r.outbox.dontHaves = nil, nil

	r.outbox.lastFlush = m.now
	m.do(s)
}

// replaceWantlist makes the next Send to the peer a full wantlist.
func (m *Machine) replaceWantlist(r *remote) {
	r.outbox.needsFull = true
	m.outboxes.Touch(&r.outbox.Outbox)
}

// queueFullWantlist fills the outbox with every unanswered want at the peer, and no cancels. It drops the entries
// from Tell, which the driver adds again.
func (m *Machine) queueFullWantlist(r *remote) {
	r.outbox.told = nil
	waiting := make(map[cid.Cid]bool, len(r.outbox.entries))
	r.outbox.entries = slices.DeleteFunc(r.outbox.entries, func(e Entry) bool {
		waiting[e.Cid] = true
		return e.Cancel
	})
	for _, w := range inOrder(r.asked) {
		if a := w.ask(r); a.state.open() && !waiting[w.cid] {
			r.outbox.entries = append(r.outbox.entries, Entry{Cid: w.cid, Have: a.state == openHave})
		}
	}
}

func (m *Machine) sent(r *remote, e Sent) {
	m.outboxes.Sent(&r.outbox.Outbox)
	m.startLook(r)
	r.outbox.needsFull = r.outbox.needsFull || e.Broken
	if !e.Failed {
		return
	}
	// The message may or may not have arrived, so repeat the wantlist later.
	r.outbox.sentFull = false
	m.becomeStalled(r)
	m.alarms.Set(&r.outbox.resendAt, r.src.RetryAt()) // the stall's own timer stops if the peer sends anything
}

// resend replaces the peer's wantlist, unless a Send has done so since one failed.
func (m *Machine) resend(r *remote) {
	if !r.outbox.sentFull {
		m.replaceWantlist(r)
	}
}

// A peer keeps one wantlist for us, so the driver's entries go through the machine's outbox too.
// In separate messages a want could overtake its cancel.

func (m *Machine) tell(r *remote, e Tell) {
	for _, entry := range e.Entries {
		r.outbox.told = slices.DeleteFunc(r.outbox.told, func(o Entry) bool { return o.Cid == entry.Cid })
		if !entry.Cancel {
			m.ended.add(m.now, entry.Cid)
		} else if w := m.wants[entry.Cid]; w != nil && w.ask(r).isOnWantlist() {
			w.ask(r).again = true // so that the machine's own cancel is sent even if its want was not
			continue
		}
		r.outbox.told = append(r.outbox.told, entry)
	}
	if e.Full {
		m.replaceWantlist(r)
	}
	room := answersMax - r.outbox.answers()
	r.outbox.haves = append(r.outbox.haves, e.Haves[:min(len(e.Haves), room)]...)
	m.outboxes.Touch(&r.outbox.Outbox)
}

// isOnWantlist reports whether the peer's copy of our wantlist has the entry. a is nil if the peer was not asked.
func (a *ask) isOnWantlist() bool {
	return a != nil && a.listed && a.state != saidHave
}
