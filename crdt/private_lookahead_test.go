package crdt_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func (d *device) write(s string) {
	d.t.Helper()
	must.Succeed(d.t, d.edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, s) }))
}

func (d *device) invite(other *device) {
	d.t.Helper()
	must.Succeed(d.t, d.amend(crdt.Amendment{Grants: []commit.Grant{{Card: other.card, Role: commit.Write}}}))
}

// newest returns the device's last commit.
func (d *device) newest() *commit.Commit {
	c, _, err := commit.Decode(d.log[len(d.log)-1])
	must.Succeed(d.t, err)
	return c
}

// forge encodes and signs a commit without applying it.
func (d *device) forge(c *commit.Commit) (block.Block, crdt.Head) {
	b, err := c.Encode()
	must.Succeed(d.t, err)
	id, _ := commit.IDOf(b.Cid())
	return b, crdt.Head{ID: id, Signature: commit.Sign(d.key, d.ID(), id)}
}

func TestNewMemberReadsNoEditFromItsStore(t *testing.T) {
	for _, calls := range []int{1, 2} {
		team := newTeam(t, 3)
		owner, newcomer := team[0], team[1]
		owner.write("work")
		if calls == 2 {
			newcomer.pull(owner)
			for _, b := range newcomer.log[2:] {
				id, _ := commit.IDOf(b.Cid())
				delete(newcomer.stored, id)
			}
		} else {
			clear(newcomer.stored) // computing the state again would need the first commit
		}
		owner.invite(newcomer)
		if newcomer.pull(owner); newcomer.text() != owner.text() {
			t.Errorf("after %d calls the newcomer reads %q", calls, newcomer.text())
		}
	}
}

func TestRejectedCommitBringsNoKey(t *testing.T) {
	team := newTeam(t, 3)
	owner, newcomer := team[0], team[1]
	owner.write("work")
	owner.invite(newcomer)
	keys := owner.newest()
	keys.Gen++
	b, head := owner.forge(keys)
	report, err := newcomer.Apply(append(slices.Clone(owner.log[:len(owner.log)-1]), b), []crdt.Head{head})
	must.Succeed(newcomer.t, err)
	if len(report.Rejected) != 1 || newcomer.Locked() == 0 || newcomer.text() != "" {
		t.Fatalf("with %d rejected and %d locked commits, the newcomer reads %q", len(report.Rejected), newcomer.Locked(), newcomer.text())
	}
	for _, b := range report.Applied {
		newcomer.keep(b, crdt.Head{}, nil)
	}
	if newcomer.pull(owner); newcomer.text() != owner.text() {
		t.Errorf("with the valid keys the newcomer reads %q", newcomer.text())
	}
}

func TestMergeSignsOwnParentOnlyAcrossEpochs(t *testing.T) {
	unsigned := func(p commit.Parent) bool { return p.Signature == nil }
	team := newTeam(t, 4)
	owner, writer, third := team[0], team[1], team[2]
	owner.invite(writer)
	owner.invite(third)
	owner.write("a")
	writer.pull(owner)
	owner.write("b")
	writer.write("c")
	owner.pull(writer)
	if owner.write("d"); !slices.ContainsFunc(owner.newest().Parents, unsigned) {
		t.Error("a merge within an epoch signs its author's parent")
	}

	must.Succeed(owner.t, owner.amend(crdt.Amendment{Remove: &crdt.Removal{Device: third.card.Device}}))
	owner.write("e")
	writer.write("f") // under the old key
	owner.pull(writer)
	writer.pull(owner)
	owner.write("g")
	merge := owner.newest()
	if len(merge.Parents) != 2 || slices.ContainsFunc(merge.Parents, unsigned) {
		t.Fatalf("a merge of two epochs has the parents %v", merge.Parents)
	}
	for i, p := range merge.Parents {
		if c, _, _ := commit.Decode(owner.stored[p.ID]); c.Author == owner.card.Device {
			merge.Parents[i].Signature = nil
		}
	}
	b, head := owner.forge(merge)
	report, err := writer.Apply([]block.Block{b}, []crdt.Head{head})
	if must.Succeed(writer.t, err); len(report.Rejected) != 1 || !errors.Is(report.Rejected[0].Err, crdt.ErrInvalid) {
		t.Errorf("without that signature its rejections are %v", report.Rejected)
	}
}

func TestUndoWhileCommitsAreLocked(t *testing.T) {
	team := newTeam(t, 4)
	owner, writer, late := team[0], team[1], team[2]
	owner.invite(writer)
	writer.pull(owner)
	owner.invite(late)
	owner.write("a")
	late.pull(owner)
	writer.write("b") // under an epoch of its own, which late lacks
	late.receive(writer.log, writer.heads())
	must.Succeed(late.t, late.edit(func(tx *crdt.Tx) { tx.Set("k", "old") }))
	want := late.text()
	must.Succeed(late.t, late.edit(func(tx *crdt.Tx) { tx.Set("k", "new"); tx.Text("t").Insert(0, "c") }))
	must.Succeed(late.t, late.Undo())
	late.keep(late.Seal(late.key, 0))
	if k, _ := late.Get("k"); late.Locked() == 0 || k != "old" || late.text() != want {
		t.Errorf("with %d locked commits the undo leaves %q and %q", late.Locked(), k, late.text())
	}
}
