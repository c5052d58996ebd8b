package crdttest

import (
	"bytes"
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// motionSize is the part of a vote before its signature: the horizon, an epoch and the digest of the base.
const motionSize = 96

// horizonOf returns the commit that r votes for, or nil.
func (m *team) horizonOf(r *record) *record {
	if len(r.control.Horizon) == 0 {
		return nil
	}
	if at := m.byID[commit.ID(r.control.Horizon)]; at != nil && r.before.has(at) {
		return at
	}
	return nil
}

// agreed reports whether a version has the vote of every writer as of a horizon, each after that of a manager.
func (m *team) agreed(vote *record, v version) bool {
	then, voted := m.rules(m.horizonOf(vote).past()), make(map[commit.Author]bool)
	var named version
	for _, r := range m.of(v) {
		if m.horizonOf(r) == nil || !bytes.Equal(r.control.Horizon[:motionSize], vote.control.Horizon[:motionSize]) {
			continue
		}
		if role := then.role(r.Author); role == commit.Manage || role == commit.Owner {
			named = named.with(r)
		}
		voted[r.Author] = voted[r.Author] || r.past().common(named) != version{}
	}
	return named != version{} && !slices.ContainsFunc(m.devices, func(d *device) bool {
		return d.name != "R" && then.role(d.author()) >= commit.Write && !voted[d.author()]
	})
}

// breaks reports whether applying r needs the history before the horizon of a vote.
func (m *team) breaks(vote, r *record) bool {
	at, a := m.horizonOf(vote), r.control.Amendment
	switch {
	case at.past().has(r):
		return false
	case slices.ContainsFunc(r.Parents, func(p commit.Parent) bool { return at.before.has(m.byID[p.ID]) }):
		return true
	case a == nil:
		return false
	}
	then := m.rules(at.past())
	return !r.cut.has(at) || slices.ContainsFunc(a.Grants, func(g commit.Grant) bool {
		former := slices.ContainsFunc(then.grants, func(t *title) bool { return t.Card.Device == g.Card.Device })
		return g.Role >= commit.Write && former && then.role(g.Card.Device) < commit.Write && !m.agreed(vote, r.before)
	})
}

// horizons returns the horizons that are in effect in a version.
func (m *team) horizons(v version) (list []*record) {
	records := m.of(v)
	for _, vote := range records {
		at := m.horizonOf(vote)
		if at != nil && !slices.Contains(list, at) && !slices.ContainsFunc(records, func(r *record) bool { return m.breaks(vote, r) }) && m.agreed(vote, v) {
			list = append(list, at)
		}
	}
	return list
}

// void returns the edits that are void in a version: by rule 4, or as of a horizon in effect.
func (m *team) void(v version) version {
	void, ok := m.voids[v]
	if ok {
		return void
	}
	for _, r := range m.edits(v) {
		if !m.rules(v).counts(r) {
			void = void.with(r)
		}
	}
	for _, at := range m.horizons(v) {
		void = void.union(m.void(at.past()))
	}
	m.voids[v] = void
	return void
}

// retire names a horizon. Mostly all devices then meet and vote, liars too.
func (m *team) retire(d *device) {
	meet := m.rng.IntN(4) > 0
	if meet {
		m.settle()
	}
	blocks, _, err := d.doc.Retire(d.key, 0)
	var vote *record
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		vote = m.made(d, b, crdt.Head{ID: id, Signature: commit.Sign(d.key, m.id, id)})
	}
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrLocked) {
		return
	}
	if m.must(err); !meet {
		return
	}
	for _, l := range m.invited() {
		if l.lies {
			m.forgeVote(l, vote)
		}
	}
	m.settle()
	m.compact(pick(m.rng, m.honest()), d)
}

// forgeVote votes without checking the digest, or for a wrong one.
func (m *team) forgeVote(d *device, like *record) {
	motion := slices.Clone(like.control.Horizon[:motionSize])
	if m.rng.IntN(5) == 0 {
		motion[motionSize-1]++
	}
	m.voteFor(d, like, motion)
}

// voteFor forges a vote that follows another.
func (m *team) voteFor(d *device, like *record, motion []byte) {
	signature := commit.SignBase(d.key, m.id, commit.ID(motion), commit.Digest(motion[64:]))
	control := commit.Control{Horizon: slices.Concat(motion, signature[:])}
	m.forged(d, like.past(), m.header(d, like.past(), commit.Envelope{Control: control.Encode()}), "")
}

// twin is a second replica of a device, which has forgotten the history up to a horizon. The first one keeps all, as it
// does for 30 days, and makes the device's commits.
type twin struct {
	*replica
	at *record
}

// compact gives d a twin with the base of another device. The twin compacts its own history, or begins with the base.
func (m *team) compact(d, from *device) {
	id, ok := from.doc.Horizon()
	if !ok || !d.doc.InEffect(id) {
		return
	}
	base, err := from.doc.BaseAt(id)
	if errors.Is(err, crdt.ErrLocked) || errors.Is(err, crdt.ErrInvalid) {
		return // a keeper, or only liars have voted
	}
	m.must(err)
	t := &twin{&replica{number: d.number, key: d.key, all: d.all}, m.byID[id]}
	t.start(m.id)
	if m.rng.IntN(2) == 0 {
		t.doc, err = crdt.Begin(m.id, base, d.author(), t.replica)
		m.must(err)
		m.must(t.doc.Unlock(d.key))
	} else {
		m.must(t.doc.Unlock(d.key))
		m.follow(t, d.has)
		gone, err := t.doc.CompactTo(base)
		m.must(err)
		t.drop(gone)
	}
	t.shadow, d.twin = nil, t
	m.compactions++
	m.checkTwin(d)
}

// follow offers a twin the commits of a version after its base, and reports whether it has applied them all.
func (m *team) follow(t *twin, v version) bool {
	var blocks []block.Block
	var heads []crdt.Head
	for _, r := range m.of(v) {
		if !t.doc.Has(r.head.ID) && !(t.doc.Compacted() && t.at.past().has(r)) {
			blocks, heads = append(blocks, r.block), append(heads, r.head)
		}
	}
	report, err := t.receive(blocks, heads)
	m.must(err)
	return len(report.Applied) == len(blocks)
}

// checkTwin checks that a compacted replica follows the complete one for as long as its horizon is in effect.
func (m *team) checkTwin(d *device) {
	t := d.twin
	if t == nil || !slices.Contains(m.horizons(d.has), t.at) {
		d.twin = nil
		return
	}
	if !m.follow(t, d.has) {
		m.fail("%s refuses a commit after compacting at %d", d.name, t.at.number)
	}
	// A base has one key, so a former reader may open all of the history before it, and none of the base.
	if t.doc.Locked()+d.doc.Locked() == 0 && !bytes.Equal(t.doc.Dump(), d.doc.Dump()) {
		m.fail("%s shows %v, but %v after compacting at %d", d.name, d.doc.View(), t.doc.View(), t.at.number)
	}
}
