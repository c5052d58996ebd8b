package presence

import (
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Greet has all current records sent to a peer again, which may have lost or missed them.
func (r *Room) Greet(peer commit.Author) {
	for _, x := range r.records {
		delete(x.told, peer)
	}
}

// Hear takes a record from a peer. It ignores one from or about a device that is no reader.
func (r *Room) Hear(now time.Time, from commit.Author, p wire.Presence) error {
	if !r.reads(from) || !r.reads(p.Device) {
		return nil
	}
	old := r.records[p.Device]
	switch {
	case old != nil && p.Seq < old.Seq:
		// Floods overtake each other, so an older copy of a current record is normal, except from its device.
		if !old.current(now) || from == p.Device {
			old.answer(from)
		}
		return nil
	case old != nil && p.Seq == old.Seq:
		old.merge(now, from, p)
		return nil
	case !p.Verify():
		return ErrForged
	case p.Device == r.self: // of an earlier process
		r.seq, r.changed = max(r.seq, p.Seq), r.changed || len(r.own) > 0 || len(p.Sessions) > 0
		return nil
	}
	// A device gets back the first record after an absence, and refutes it if that is a replay.
	told := map[commit.Author]bool{p.Device: old != nil && old.current(now) && !p.Lapsed}
	told[from] = true
	r.records[p.Device] = &record{Presence: p, arrived: now, signed: now.Add(-p.Age), told: told}
	return nil
}

func (x *record) current(now time.Time) bool {
	return x.told != nil && now.Before(x.arrived.Add(wire.PresenceLife))
}

func (x *record) answer(peer commit.Author) {
	if x.behind == nil {
		x.behind = make(map[commit.Author]bool)
	}
	x.behind[peer] = true
}

// merge takes another copy of the record. The younger and fuller one counts, so that a forwarding member cannot cut a
// record's life short.
func (x *record) merge(now time.Time, from commit.Author, p wire.Presence) {
	if !x.current(now) || p.Sum != x.Sum || p.Lapsed {
		return
	}
	signed := now.Add(-p.Age)
	if signed.After(x.arrived) {
		signed = x.arrived
	}
	if x.Lapsed || signed.Sub(x.signed) > ageSlack {
		x.Sessions, x.Lapsed, x.signed = p.Sessions, false, signed
		clear(x.told)
	}
	x.told[from] = true
}

// Step sends the peers the records that they lack. send reports whether it has taken the frame. The result is when Step
// is due again, or zero if the room is idle. Step is also due after every other call that changes the room.
func (r *Room) Step(now time.Time, peers []commit.Author, send func(to commit.Author, frame []byte) bool) (next time.Time) {
	if due := r.Due(); now.Before(due) {
		return due
	}
	r.stepped = now
	if r.changed {
		r.sign(now)
	}
	wake := func(t time.Time) {
		if t.After(now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	for _, x := range r.records {
		if x.current(now) {
			wake(x.arrived.Add(wire.PresenceLife))
		} else {
			x.Sessions, x.Lapsed, x.told = nil, true, nil
		}
		for _, s := range x.Sessions {
			wake(x.signed.Add(s.Life))
		}
		if !r.forward(now, x, peers, send) {
			wake(r.Due())
		}
	}
	return next
}

// Due returns the earliest time of the next step.
func (r *Room) Due() time.Time { return r.stepped.Add(Pace) }

// sign makes this device's record. The clock only spares a restarted device a round trip.
func (r *Room) sign(now time.Time) {
	r.seq, r.changed = max(r.seq+1, uint64(max(0, now.UnixMilli()))), false
	p := wire.Presence{Topic: r.topic, Seq: r.seq, Readers: r.digest, Sessions: r.ownSessions(now)}
	p.Sign(r.key)
	r.records[r.self] = &record{Presence: p, arrived: now, signed: now, told: make(map[commit.Author]bool)}
}

// forward sends one record, and reports whether no peer is left to try again.
func (r *Room) forward(now time.Time, x *record, peers []commit.Author, send func(commit.Author, []byte) bool) (done bool) {
	p := x.Presence
	p.Age = min(now.Sub(x.signed), wire.PresenceLife)
	for peer := range x.behind {
		if proof := p; r.reads(peer) {
			proof.Lapsed = true
			send(peer, proof.Frame()) // or the peer's next record asks again
		}
	}
	x.behind = nil
	// Where the readers differ, either side may not know of a removal yet. The document's sync ends that.
	readersDiffer := !p.Lapsed && p.Readers != r.digest
	if x.told == nil || readersDiffer {
		return true
	}
	var frame []byte
	done = true
	for _, peer := range peers {
		if x.told[peer] || !r.reads(peer) {
			continue
		}
		if frame == nil {
			frame = p.Frame()
		}
		x.told[peer] = send(peer, frame)
		done = done && x.told[peer]
	}
	return done
}
