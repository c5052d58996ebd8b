package crdttest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

func (m *team) edits(v version) []*record {
	return slices.DeleteFunc(m.of(v), func(r *record) bool { return !r.Envelope.IsEdit() })
}

// shown returns the edits of a version that have an effect on a device.
func (m *team) shown(d *device, v version) (shown version) {
	void := m.void(v)
	for _, r := range m.edits(m.opened(d.author(), v)) {
		if !void.has(r) {
			shown = shown.with(r)
		}
	}
	return shown
}

// checkReport checks that a report names exactly the earlier edits whose effect has changed.
func (m *team) checkReport(d *device, before version, report crdt.Report) {
	if before == d.has {
		return
	}
	was, is := m.shown(d, before), m.shown(d, d.has)
	for _, r := range m.edits(before) {
		void, restored := slices.Contains(report.Void, r.head.ID), slices.Contains(report.Restored, r.head.ID)
		if void != (was.has(r) && !is.has(r)) || restored != (!was.has(r) && is.has(r)) {
			m.fail("%s reports edit %d as void: %v, restored: %v; it was shown: %v, and is: %v", d.name, r.number, void, restored, was.has(r), is.has(r))
		}
	}
}

// content returns what a device must show, by the model of version 1 with the void commits of version 2.
func (m *team) content(d *device) map[string]any {
	edits, content := m.edits(m.opened(d.author(), d.has)), newModel()
	void := make(map[*node]bool)
	for _, r := range edits {
		n := &node{Commit: r.Commit, id: r.head.ID, before: make(map[*node]bool), void: make(map[*node]bool)}
		for _, parent := range m.of(r.before) { // a revert depends on their generations, and they need not be edits
			if slices.ContainsFunc(r.Parents, func(p commit.Parent) bool { return p.ID == parent.head.ID }) {
				n.parents = append(n.parents, &node{Commit: parent.Commit})
			}
		}
		then := m.void(r.before)
		for i, earlier := range content.commits {
			if r.before.has(edits[i]) {
				n.before[earlier], n.void[earlier] = true, then.has(edits[i])
			}
		}
		if ops, err := commit.ParseEdit(r.Commit, r.ops); err == nil {
			for o := range ops.All() {
				n.ops = append(n.ops, op{Op: o, node: n, index: len(n.ops), path: pathOf(ops.Objects, o.Object)})
			}
		}
		content.commits, void[n] = append(content.commits, n), m.void(d.has).has(r)
	}
	return content.viewWithout(void)
}

// checkRoles compares a device's roles, heads and locked commits with the reference.
func (m *team) checkRoles(d *device) {
	for _, other := range m.devices {
		if got, want := d.doc.Role(other.author()), m.rules(d.has).role(other.author()); got != want {
			m.fail("%s gives %s role %d, the rules %d", d.name, other.name, got, want)
		}
	}
	if got, want := d.doc.Locked(), len(m.of(d.has))-len(m.of(m.opened(d.author(), d.has))); got != want {
		m.fail("%s has %d locked commits, want %d", d.name, got, want)
	}
	heads, err := d.doc.Heads()
	m.must(err)
	if !slices.EqualFunc(heads, m.heads(d.has), func(h crdt.Head, r *record) bool {
		return h.ID == r.head.ID && h.Signature != nil && *h.Signature == *r.head.Signature
	}) {
		m.fail("%s has other heads than the reference, or lacks their signatures", d.name)
	}
}

// checkState also compares the content.
func (m *team) checkState(d *device) {
	m.checkRoles(d)
	got, err := json.Marshal(d.doc.View())
	m.must(err)
	want, err := json.Marshal(m.content(d))
	if m.must(err); !bytes.Equal(got, want) {
		m.fail("%s shows %s, the reference %s", d.name, got, want)
	}
}

// checkAuthority checks the promises of the rules themselves. checkRoles ties the replicas to the rules.
func (m *team) checkAuthority() {
	now := m.rules(m.all)
	if !slices.ContainsFunc(m.devices, func(d *device) bool { return now.role(d.author()) == commit.Owner }) && !m.recoveriesRace() {
		m.fail("no owner remains")
	}
	for _, r := range now.revocations {
		for _, d := range m.devices {
			role := now.role(d.author())
			again := slices.ContainsFunc(now.grants, func(t *title) bool { return t.Card == d.card && t.in.past().has(r) })
			if r.control.Amendment.Revocation.Names(d.card) && !again && role > commit.None && now.hasPower(r, max(role+1, commit.Manage)) {
				m.fail("removal %d of %s does not hold", r.number, d.name)
			}
		}
		if a := r.control.Amendment; len(a.Grants) == 0 && r.cut == r.before {
			m.checkBystanders(r)
		}
	}
	for _, r := range m.edits(m.all) {
		if now.role(r.Author) >= commit.Write && !now.counts(r) {
			m.fail("a current writer has lost edit %d", r.number)
		}
	}
}

// recoveriesRace reports whether two recoveries are concurrent. Each may remove the other's owner.
func (m *team) recoveriesRace() bool {
	var seen version
	for _, r := range m.rules(m.all).revocations {
		if m.deviceOf(r.Author).name == "R" {
			if !r.before.covers(seen) {
				return true
			}
			seen = seen.with(r)
		}
	}
	return false
}

// checkBystanders checks that a removal that keeps all its ancestors changes nothing but its target's role.
func (m *team) checkBystanders(r *record) {
	before, after := m.rules(r.before), m.rules(r.past())
	for _, d := range m.devices {
		if !r.control.Amendment.Revocation.Names(d.card) && before.role(d.author()) != after.role(d.author()) {
			m.fail("removal %d changes the role of %s", r.number, d.name)
		}
	}
	for _, e := range m.edits(r.before) {
		if before.counts(e) && !after.counts(e) {
			m.fail("removal %d voids edit %d, which it keeps", r.number, e.number)
		}
	}
}

// checkSecrecy hands every commit to each device. One that was no reader to an edit's author has the edit's key only if
// it is a reader in a version that has all removals that the author had: it was invited again, or restored.
func (m *team) checkSecrecy() {
	for _, d := range m.devices {
		keys := m.keys(d.author(), m.all)
		for _, e := range m.edits(m.all) {
			then := m.rules(e.seen)
			if !keys[e.Envelope.Epoch] {
				m.checkSealed(d, e)
			} else if e.honest && !then.reads(d.author()) && !slices.ContainsFunc(m.records, func(r *record) bool {
				return r.seen.covers(then.effective()) && m.rules(r.seen).reads(d.author())
			}) {
				m.fail("leak: %s has the key of edit %d", d.name, e.number)
			}
		}
	}
}

// checkSealed checks that a replica cannot decrypt an edit.
func (m *team) checkSealed(d *device, e *record) {
	if ops, err := d.doc.Ops(e.Commit); err == nil && ops.Edits() {
		m.fail("leak: %s decrypts edit %d without a wrap", d.name, e.number)
	}
}

// heal removes the liars, who go on lying. Then all readers read all, all writers write, and rotations stop.
func (m *team) heal() {
	m.settle()
	r := m.device("R")
	owner := m.devices[slices.IndexFunc(m.devices, func(d *device) bool { return !d.lies && d.name != "K" })]
	liars := slices.DeleteFunc(m.invited(), func(d *device) bool { return !d.lies })
	// A removal can restore the grant of another liar.
	for left := slices.Clone(liars); len(left) > 0; {
		i := slices.IndexFunc(left, func(d *device) bool {
			return m.amend(r, crdt.Amendment{Remove: &crdt.Removal{Device: d.author()}, Grants: give(owner, commit.Owner)}) != nil
		})
		if i < 0 {
			break
		}
		left = slices.Delete(left, i, i+1)
	}
	for turn := range 2 {
		m.settle()
		epochs := len(m.makers)
		for _, d := range m.honest() {
			m.checkAccess(d)
		}
		if turn > 0 && len(m.makers) > epochs {
			m.fail("rotations go on")
		}
		for _, d := range liars {
			m.lie(d)
			if epochs := m.epochsIn(m.all); turn == 0 && len(epochs) > 0 {
				m.squat(d, m.old(m.all), epochs[len(epochs)-1])
			}
		}
	}
	m.settle()
}

// checkAccess checks that a reader opens every valid edit, and that a writer can write.
func (m *team) checkAccess(d *device) {
	m.pull(d, m.all)
	now, opened := m.rules(m.all), m.opened(d.author(), d.has)
	for _, e := range m.edits(m.all) {
		if now.reads(d.author()) && !m.void(m.all).has(e) && !opened.has(e) {
			m.fail("%s cannot read edit %d", d.name, e.number)
		}
	}
	if now.role(d.author()) >= commit.Write && d.name != "R" && m.write(d, "+") == nil {
		m.fail("%s cannot write", d.name)
	}
}

// write appends to the text "t".
func (m *team) write(d *device, word string) *record {
	return m.edit(d, func() error {
		return d.doc.Update(func(tx *crdt.Tx) error { tx.Text("t").Insert(tx.Text("t").Len(), word); return nil })
	})
}

// checkConvergence compares the replicas after they have received all commits. After heal, all readers show the same
// edits.
func (m *team) checkConvergence() {
	snapshots := make(map[version][]byte) // by the commits that are not locked
	dumps := make(map[version][]byte)     // by the edits that are shown
	for _, d := range m.honest() {
		m.checkRoles(d)
		m.checkTwin(d)
		m.must(d.watch())
		shown := m.shown(d, m.all)
		if other, ok := dumps[shown]; !ok {
			m.checkState(d)
			dumps[shown] = d.doc.Dump()
		} else if !bytes.Equal(d.doc.Dump(), other) {
			m.fail("%s differs from a device that shows the same edits", d.name)
		}
		snapshot, err := d.doc.Snapshot()
		m.must(err)
		// A snapshot also says which keys the locked commits lack.
		if opened := m.opened(d.author(), d.has); opened == m.all {
			if other, ok := snapshots[opened]; ok && !bytes.Equal(snapshot, other) {
				m.fail("the snapshot of %s differs", d.name)
			}
			snapshots[opened] = snapshot
		}
	}
	switch d := pick(m.rng, m.honest()); m.rng.IntN(6) {
	case 0:
		m.restart(d)
	case 1:
		m.reopen(d)
	case 2:
		_, err := d.log()
		m.must(err)
	}
}

// story lists all commits, for the log of a failure.
func (m *team) story() string {
	var b strings.Builder
	numbers := func(v version) (list []int) {
		for _, r := range m.heads(v) {
			list = append(list, r.number)
		}
		return list
	}
	for _, r := range m.records {
		fmt.Fprintf(&b, "\n%3d %s on %v:", r.number, m.deviceOf(r.Author).name, numbers(r.before))
		if r.number > 0 && !r.honest {
			b.WriteString(" (liar)")
		}
		if r.Envelope.IsEdit() {
			fmt.Fprintf(&b, " edit under %x: %q", r.Envelope.Epoch[:2], r.ops)
		} else if r.control.Epoch != (commit.Digest{}) {
			fmt.Fprintf(&b, " epoch %x", r.control.Epoch[:2])
		}
		if at := m.horizonOf(r); at != nil {
			fmt.Fprintf(&b, " votes for %d, %x", at.number, r.control.Horizon[motionSize-2:motionSize])
		}
		for _, w := range r.control.Wraps {
			fmt.Fprintf(&b, " %x>%s%s", w.Epoch[:2], m.deviceOf(w.To).name, map[bool]string{true: "!"}[r.garbage[w]])
		}
		if a := r.control.Amendment; a != nil {
			for _, d := range m.devices {
				if a.Revocation != nil && a.Revocation.Names(d.card) {
					fmt.Fprintf(&b, " removes %s at %v", d.name, numbers(r.cut))
				}
			}
			for _, g := range a.Grants {
				fmt.Fprintf(&b, " gives %s role %d", m.deviceOf(g.Card.Device).name, g.Role)
			}
		}
	}
	return b.String()
}
