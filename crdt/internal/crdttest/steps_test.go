package crdttest

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// PlayPrivate plays a range of seeded schedules on private documents.
func PlayPrivate(t *testing.T, first, count uint64) {
	all, commits, compactions := identities(), 0, 0
	for seed := first; seed < first+count; seed++ {
		cryptotest.SetGlobalRandom(t, seed)
		m := newTeam(t, seed, all)
		m.play()
		commits, compactions = commits+len(m.records), compactions+m.compactions
	}
	t.Logf("%d schedules with %d commits and %d compactions pass", count, commits, compactions)
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

func (m *team) play() {
	defer func() {
		if p := recover(); p != nil {
			m.t.Logf("seed %d, step %d: panic%s", m.seed, m.now, m.story())
			panic(p)
		}
	}()
	// Few devices meet more often, and cost fewer signatures.
	people := m.devices[1 : len(m.devices)-1]
	if m.isDelegated() { // the creator takes part
		people = people[1:]
	}
	m.rng.Shuffle(len(people), func(i, k int) { people[i], people[k] = people[k], people[i] })
	m.devices = append(m.devices[:4+m.rng.IntN(3)], m.device("R"))
	var grants []commit.Grant
	for _, d := range m.devices[1 : 3+m.rng.IntN(2)] {
		grants = append(grants, give(d, pick(m.rng, []commit.Role{commit.Write, commit.Manage, commit.Manage}))...)
	}
	m.amend(m.devices[0], crdt.Amendment{Grants: grants})
	m.settle()
	for range m.rng.IntN(3) {
		d := m.anyDevice()
		d.lies = d.name != "K"
	}
	for steps := 15 + m.rng.IntN(46); m.now < steps; m.now++ {
		m.step()
		m.deliver()
	}
	m.checkAuthority()
	m.heal()
	m.checkSecrecy()
	m.checkConvergence()
}

// anyDevice returns a device other than the recovery key.
func (m *team) anyDevice() *device { return pick(m.rng, m.devices[:len(m.devices)-1]) }

func (m *team) anyInvited() *device {
	invited := m.invited()
	return pick(m.rng, invited[:len(invited)-1])
}

func (m *team) step() {
	d, before := m.anyInvited(), len(m.records)
	switch x := m.rng.IntN(100); {
	case d.lies:
		m.lie(d)
	case x < 24 || d.has == version{}:
		m.ask(d)
	case x < 54:
		m.editAtRandom(d)
	case x < 60:
		m.retire(d)
	case x < 82:
		m.amend(d, m.anyAmendment(d, d.has))
	case x < 85:
		m.recover(d)
	case x < 88:
		for _, d := range m.devices {
			d.part = m.rng.IntN(2) * (x % 2)
		}
	case x < 90:
		m.restart(d)
	case x < 93:
		m.reopen(d)
	case x < 97:
		m.backUpOrRestore(d)
	default:
		m.checkState(d)
	}
	if !d.lies && m.rng.IntN(4) == 0 {
		m.must(d.watch())
	}
	for _, to := range m.honest() {
		if len(m.records) > before && to.name != "R" && m.rng.IntN(3) == 0 {
			m.post(d, to, m.records[len(m.records)-1].past())
		}
	}
}

func (m *team) editAtRandom(d *device) {
	edits := &network{rng: m.rng, kinds: []commit.Kind{commit.Text, commit.Text, commit.List, commit.Text + commit.Kind(m.rng.IntN(int(commit.Set-commit.Text)+1))}}
	for range 1 + m.rng.IntN(2) {
		f := func() error {
			return d.doc.Update(func(tx *crdt.Tx) error {
				for range 1 + m.rng.IntN(3) {
					edits.random(d.replica, tx)
				}
				return nil
			})
		}
		if m.rng.IntN(8) == 0 {
			f = pick(m.rng, []func() error{d.doc.Undo, d.doc.Undo, d.doc.Redo})
		}
		m.edit(d, f)
	}
}

// old returns an earlier version.
func (m *team) old(v version) version {
	records := m.of(v)
	return pick(m.rng, records).past().union(pick(m.rng, records).past())
}

// anyAmendment returns an invitation, a removal or a demotion, which the device may lack the role for.
func (m *team) anyAmendment(d *device, at version) (a crdt.Amendment) {
	rules, target, x := m.rules(at), m.anyInvited(), m.rng.IntN(10)
	if x < 5 {
		role := min(max(rules.role(d.author()), commit.Read), commit.Read+commit.Role(m.rng.IntN(4)))
		return crdt.Amendment{Grants: give(m.anyDevice(), role)}
	}
	if rules.role(target.author()) >= rules.role(d.author()) {
		target = m.anyInvited() // fewer refusals
	}
	a.Remove = &crdt.Removal{Device: target.author()}
	if role := rules.role(target.author()); x < 7 && role > commit.Read {
		a.Grants = give(target, role-1)
	} else if x == 7 {
		a.Remove = &crdt.Removal{Person: target.card.Person}
	}
	if m.rng.IntN(3) == 0 {
		if !d.lies {
			at = m.opened(d.author(), at)
		}
		a.Remove.Cut = m.headIDs(m.old(at))
	}
	return a
}

// recover replaces any device by a new owner, on the version of one device.
func (m *team) recover(on *device) {
	r := m.device("R")
	m.pull(r, on.has)
	removal := &crdt.Removal{Device: m.anyInvited().author()}
	if m.rng.IntN(2) == 0 {
		removal.Cut = m.headIDs(m.old(m.opened(r.author(), r.has)))
	}
	if owner := m.anyDevice(); owner.name != "K" {
		m.amend(r, crdt.Amendment{Remove: removal, Grants: give(owner, commit.Owner)})
	}
}

// letter is commits and heads on their way.
type letter struct {
	from, to *device
	due      int
	blocks   []block.Block
	heads    []crdt.Head
}

// ask pulls from another device, which may be a keeper or a liar.
func (m *team) ask(d *device) {
	switch from := m.anyInvited(); {
	case from.lies:
		m.post(from, d, m.old(m.all))
	case from.part == d.part:
		m.pull(d, from.has)
	}
}

// post sends a version, which may arrive late, in parts and in any order.
func (m *team) post(from, to *device, v version) {
	blocks, heads := m.parcel(to, v)
	m.rng.Shuffle(len(blocks), func(i, k int) { blocks[i], blocks[k] = blocks[k], blocks[i] })
	if m.rng.IntN(4) == 0 {
		k := m.rng.IntN(len(blocks) + 1)
		m.mail = append(m.mail, letter{from, to, m.now + m.rng.IntN(12), blocks[k:], nil})
		blocks = blocks[:k]
	}
	m.mail = append(m.mail, letter{from, to, m.now + m.rng.IntN(8), blocks, heads})
}

// deliver hands over the letters that are due, unless they cross a partition.
func (m *team) deliver() {
	mail := m.mail
	m.mail = nil
	for _, l := range mail {
		if l.due > m.now {
			m.mail = append(m.mail, l)
		} else if l.from.part == l.to.part {
			if m.receive(l.to, l.blocks, l.heads); m.rng.IntN(4) > 0 {
				m.repeat(l.to, l.to.doc.Supply)
			}
		}
	}
}

// restart replays a device's commits in another order. The key arrives before them or after them.
func (m *team) restart(d *device) {
	dump, had := d.doc.Dump(), d.has
	d.start(m.id)
	d.has = version{}
	blocks, heads := m.parcel(d, had)
	m.rng.Shuffle(len(blocks), func(i, k int) { blocks[i], blocks[k] = blocks[k], blocks[i] })
	if m.rng.IntN(2) == 0 {
		m.must(d.doc.Unlock(d.key))
	}
	_, err := d.receive(blocks, heads)
	m.must(err)
	m.must(d.doc.Unlock(d.key))
	if d.has = had; !bytes.Equal(dump, d.doc.Dump()) {
		m.fail("%s has another state after a replay", d.name)
	}
}

// reopen restores a device from its snapshot.
func (m *team) reopen(d *device) {
	m.must(d.reopen())
	m.must(d.doc.Unlock(d.key))
}

// backup is an earlier state of a device.
type backup struct {
	snapshot []byte
	heads    []crdt.Head
	applied  []block.Block
	has      version
}

// backUpOrRestore makes a backup, or returns to it. The device then lacks some of its own commits, and forks.
func (m *team) backUpOrRestore(d *device) {
	var err error
	b := d.backup
	if b == nil {
		b = &backup{applied: slices.Clone(d.applied), has: d.has}
		b.snapshot, err = d.doc.Snapshot()
		m.must(err)
		b.heads, err = d.doc.Heads()
		m.must(err)
		d.backup = b
		return
	}
	d.start(m.id)
	d.keep(b.applied...)
	d.doc, err = crdt.Restore(b.snapshot, b.heads, d.author(), d.replica)
	m.must(err)
	m.must(d.doc.Unlock(d.key))
	d.has, d.shadow, d.twin = b.has, nil, nil
}
