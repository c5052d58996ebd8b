package crdt_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func (d *device) admit(o *device, role commit.Role) {
	d.t.Helper()
	must.Succeed(d.t, d.amend(crdt.Amendment{Grants: []commit.Grant{{Card: o.card, Role: role}}}))
	o.meet(d)
}

func (d *device) jot(word string) {
	d.t.Helper()
	must.Succeed(d.t, d.edit(func(tx *crdt.Tx) { tx.Text("text").Insert(0, word) }))
}

func (d *device) retire() error {
	blocks, _, err := d.Retire(d.key, 0)
	for _, b := range blocks {
		d.keep(b, crdt.Head{}, nil)
	}
	return err
}

// compact really deletes the commits that Compact returns.
func (d *device) compact() error {
	gone, err := d.Compact()
	d.discard(gone)
	return err
}

func (d *device) discard(gone []commit.ID) {
	for _, id := range gone {
		delete(d.stored, id)
	}
	d.log = slices.DeleteFunc(slices.Clone(d.log), func(b block.Block) bool { id, _ := commit.IDOf(b.Cid()); return slices.Contains(gone, id) })
}

// duplicate returns a new replica for d's key, with the history of from.
func (d *device) duplicate(from *device) *device {
	d.t.Helper()
	c := &device{t: d.t, key: d.key, card: d.card, stored: make(map[commit.ID]block.Block)}
	c.Doc = crdt.New(from.ID(), c.card.Device, c)
	if from.Compacted() {
		base, err := from.Origin()
		must.Succeed(d.t, err)
		c.Doc, err = crdt.Begin(from.ID(), base, c.card.Device, c)
		must.Succeed(d.t, err)
	}
	must.Succeed(d.t, c.Unlock(c.key))
	c.receive(from.log, from.heads())
	if c.Compacted() && !c.Proven() {
		d.t.Fatal("the base is not proven")
	}
	return c
}

// offer applies what it can, and reports whether that was all.
func (d *device) offer(from *device) bool {
	d.t.Helper()
	report, err := d.Apply(from.log, from.heads())
	must.Succeed(d.t, err)
	for _, x := range report.Rejected {
		if !errors.Is(x.Err, crdt.ErrBeforeHorizon) {
			d.t.Fatal(x.Err)
		}
	}
	for _, b := range report.Applied {
		d.keep(b, crdt.Head{}, nil)
	}
	return !slices.ContainsFunc(from.heads(), func(h crdt.Head) bool { return !d.Has(h.ID) })
}

func (d *device) hasStartOf(o *device) bool {
	base, err := o.Origin()
	return err != nil && d.Has(o.ID()) || err == nil && d.Has(base.At)
}

// meet pulls as package replica does, with bases and with history that is needed again. Then it votes.
func (d *device) meet(from *device) {
	d.t.Helper()
	if !d.offer(from) {
		c := d.duplicate(from)
		if from.hasStartOf(d) && c.offer(d) || !d.hasStartOf(from) && !from.hasStartOf(d) && c.Supersedes(d.Doc) {
			d.Doc, d.stored, d.log = c.Doc, c.stored, c.log
			d.reload() // to read from this device's store
		}
	}
	for d.keep(d.Supply(d.key, 0)) || d.keep(d.Agree(d.key, 0)) {
	}
}

func gather(team ...*device) {
	for range 3 {
		for _, a := range team {
			for _, b := range team {
				a.meet(b)
			}
		}
	}
}

// agree puts a horizon into effect, named by the first device.
func agree(team ...*device) {
	team[0].t.Helper()
	gather(team...)
	must.Succeed(team[0].t, team[0].retire())
	gather(team...)
	if _, ok := team[0].Horizon(); !ok {
		team[0].t.Fatal("no horizon is in effect")
	}
}

func wantText(t *testing.T, want string, team ...*device) {
	t.Helper()
	for i, d := range team {
		if d.text() != want {
			t.Errorf("device %d has %q, want %q", i, d.text(), want)
		}
	}
}

// When the creator's device is lost, the manager who is left compacts.
func TestPrivateHeirCompacts(t *testing.T) {
	team := newTeam(t, 5)
	creator, heir, spare, late, recovery := team[0], team[1], team[2], team[3], team[4]
	creator.admit(heir, commit.Manage)
	for range 100 {
		heir.jot("x")
	}
	must.Succeed(heir.t, heir.retire())
	if _, awaited, _ := heir.Pending(); !slices.Equal(awaited, []commit.Author{creator.card.Device}) {
		t.Fatalf("awaited: %v", awaited)
	}
	recovery.meet(heir)
	must.Succeed(recovery.t, recovery.amend(crdt.Amendment{Remove: &crdt.Removal{Device: creator.card.Device}, Grants: []commit.Grant{{Card: spare.card, Role: commit.Owner}}}))
	heir.meet(recovery)
	if _, _, pending := heir.Pending(); pending {
		t.Error("the horizon still awaits the removed creator")
	}
	agree(heir, spare)
	if must.Succeed(heir.t, heir.compact()); heir.Len() > 3 {
		t.Errorf("%d commits remain", heir.Len())
	}
	heir.admit(late, commit.Write)
	late.jot("y")
	spare.meet(late)
	wantText(t, "y"+strings.Repeat("x", 100), late, spare)
	if !late.Compacted() || !bytes.Equal(late.Dump(), spare.Dump()) {
		t.Error("the new member has not started from the base, or differs from a complete replica")
	}
}

// Schedule 11: the creator is removed, and her old backup names a horizon alone.
func TestPrivateOldBackupNamesHorizon(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		team := newTeam(t, 3)
		ann, bob, recovery := team[0], team[1], team[2]
		backup := ann.duplicate(ann)
		ann.admit(bob, commit.Manage)
		recovery.meet(ann)
		must.Succeed(recovery.t, recovery.amend(crdt.Amendment{Remove: &crdt.Removal{Device: ann.card.Device}, Grants: []commit.Grant{{Card: bob.card, Role: commit.Owner}}}))
		bob.meet(recovery)
		for range 100 {
			bob.jot("n")
		}
		backup.jot("old")
		if agree(backup); forgets {
			must.Succeed(backup.t, backup.compact())
		}
		bob.meet(backup)
		wantText(t, strings.Repeat("n", 100), bob)
		if _, ok := bob.Horizon(); ok || bob.Role(ann.card.Device) != commit.None || bob.Role(bob.card.Device) != commit.Owner {
			t.Errorf("horizon %v; Ann is %v, Bob %v", ok, bob.Role(ann.card.Device), bob.Role(bob.card.Device))
		}
	}
}

func TestPrivateCreatorCannotCompactAnOwnerAway(t *testing.T) {
	team := newTeam(t, 3)
	ann, bob := team[0], team[1]
	fork := ann.duplicate(ann)
	ann.admit(bob, commit.Owner)
	ticket := ann.LatestAmendments()
	bob.jot("work")
	agree(fork)
	must.Succeed(fork.t, fork.compact())
	bob.meet(fork)
	wantText(t, "work", bob)
	if bob.duplicate(fork).HasAmendment(ticket[0]) {
		t.Error("the forged base has the ticket's amendment")
	}
}

func TestPrivateWithheldVoteErasesNothing(t *testing.T) {
	team := newTeam(t, 3)
	owner, liar := team[0], team[1]
	owner.admit(liar, commit.Write)
	twin := liar.duplicate(liar)
	owner.jot("a")
	must.Succeed(owner.t, owner.retire())
	liar.meet(owner)
	must.Succeed(twin.t, twin.edit(func(tx *crdt.Tx) { tx.Set("k", 1) }))
	owner.meet(twin)
	owner.jot("b")
	owner.meet(liar)
	if _, ok := owner.Horizon(); ok {
		t.Error("the horizon is in effect")
	}
	wantText(t, "ba", owner)
}

// A manager cannot cut before a horizon, but the recovery key can. A replica that has compacted then fetches the history again.
func TestPrivateCutBeforeHorizon(t *testing.T) {
	team := newTeam(t, 4)
	owner, heir, writer, recovery := team[0], team[1], team[2], team[3]
	owner.admit(heir, commit.Manage)
	owner.admit(writer, commit.Write)
	early := []commit.ID{owner.heads()[0].ID}
	writer.jot("w")
	owner.meet(writer)
	owner.jot("stolen")
	agree(owner, heir, writer)
	must.Succeed(heir.t, heir.amend(crdt.Amendment{Remove: &crdt.Removal{Device: writer.card.Device, Cut: early}}))
	recovery.meet(heir)
	must.Succeed(heir.t, heir.compact())
	wantText(t, "stolenw", heir, recovery)
	must.Succeed(recovery.t, recovery.amend(crdt.Amendment{Remove: &crdt.Removal{Device: owner.card.Device, Cut: early}, Grants: []commit.Grant{{Card: heir.card, Role: commit.Owner}}}))
	heir.meet(recovery)
	wantText(t, "w", heir, recovery)
}

func TestPrivateVoidWorkStaysVoidUntilHorizonIsCancelled(t *testing.T) {
	team := newTeam(t, 4)
	owner, writer, reader := team[0], team[1], team[2]
	owner.admit(writer, commit.Write)
	owner.admit(reader, commit.Read)
	backup := owner.duplicate(owner)
	writer.jot("void")
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Remove: &crdt.Removal{Device: writer.card.Device}}))
	owner.meet(writer)
	owner.jot("a")
	agree(owner, reader)
	must.Succeed(owner.t, owner.compact())
	owner.admit(writer, commit.Write)
	reader.meet(owner)
	reader.reload()
	wantText(t, "a", owner, writer, reader)
	must.Succeed(backup.t, backup.edit(func(tx *crdt.Tx) { tx.Set("k", 1) }))
	reader.meet(backup)
	owner.meet(reader)
	if !strings.Contains(reader.text(), "void") || owner.text() != reader.text() {
		t.Errorf("the reader has %q, the owner %q", reader.text(), owner.text())
	}
}

func TestPrivateKeeperCompactsWithoutKey(t *testing.T) {
	team := newTeam(t, 4)
	owner, keeper, late := team[0], team[1], team[2]
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Grants: []commit.Grant{{Card: keeper.card, Role: commit.Read, Keeper: true}}}))
	owner.jot("marker")
	agree(owner, keeper)
	if err := keeper.compact(); !errors.Is(err, crdt.ErrLocked) {
		t.Fatalf("the keeper compacts alone: %v", err)
	}
	base, err := owner.Base()
	must.Succeed(owner.t, err)
	forged := base
	forged.Bytes = append(slices.Clone(base.Bytes), 0)
	if _, err := keeper.CompactTo(forged); !errors.Is(err, crdt.ErrMissing) {
		t.Errorf("compact to a forged base: %v", err)
	}
	gone, err := keeper.CompactTo(base)
	must.Succeed(keeper.t, err)
	keeper.discard(gone)
	keeper.reload()
	snapshot, _ := keeper.Snapshot()
	if keeper.Len() != 1 || bytes.Contains(snapshot, []byte("marker")) {
		t.Errorf("the keeper has %d commits, or the content", keeper.Len())
	}
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Grants: []commit.Grant{{Card: late.card, Role: commit.Write}}}))
	keeper.meet(owner)
	late.meet(keeper)
	wantText(t, "marker", late)
}

func TestPrivateBaseNeedsManagerAndVotes(t *testing.T) {
	team := newTeam(t, 3)
	owner, writer := team[0], team[1]
	owner.admit(writer, commit.Write)
	owner.jot("a")
	if err := writer.retire(); !errors.Is(err, crdt.ErrRole) {
		t.Errorf("a writer names a horizon: %v", err)
	}
	must.Succeed(owner.t, owner.retire())
	naming, heads := owner.log[len(owner.log)-1:], owner.heads()
	gather(owner, writer)
	base, err := owner.Base()
	must.Succeed(owner.t, err)
	begun, err := crdt.Begin(owner.ID(), base, writer.card.Device, writer)
	must.Succeed(owner.t, err)
	if _, err := begun.Apply(naming, heads); err != nil || begun.Len() != 1 || begun.Proven() {
		t.Errorf("one vote of two proves the base: %v", err)
	}
	base.Author, base.Signature = writer.card.Device, *commit.SignBase(writer.key, owner.ID(), base.At, digestOf(base))
	if _, err := crdt.Begin(owner.ID(), base, writer.card.Device, writer); !errors.Is(err, crdt.ErrSnapshot) {
		t.Errorf("begin with a writer's base: %v", err)
	}
}

func TestPrivateWrongDigestGetsNoVote(t *testing.T) {
	team := newTeam(t, 3)
	owner, writer := team[0], team[1]
	owner.admit(writer, commit.Write)
	owner.jot("a")
	writer.meet(owner)
	must.Succeed(owner.t, owner.retire())
	c, _, err := commit.Decode(owner.log[len(owner.log)-1])
	must.Succeed(owner.t, err)
	control, err := commit.ParseControl(c)
	must.Succeed(owner.t, err)
	at, wrong := commit.ID(control.Horizon), commit.Digest{1}
	control.Horizon = slices.Concat(control.Horizon[:64], wrong[:], commit.SignBase(owner.key, owner.ID(), at, wrong)[:])
	c.Envelope.Control = control.Encode()
	b, err := c.Encode()
	must.Succeed(owner.t, err)
	id, _ := commit.IDOf(b.Cid())
	writer.receive([]block.Block{b}, []crdt.Head{{ID: id, Signature: commit.Sign(owner.key, owner.ID(), id)}})
	if writer.keep(writer.Agree(writer.key, 0)) || fmt.Sprint(writer.Wrong()) != fmt.Sprint([]commit.ID{at}) {
		t.Errorf("the writer has voted, or lists %v as wrong", writer.Wrong())
	}
}

// Replicas vote without asking their users, so a stolen manager's horizon must not take the owner's remedy away.
func TestPrivateOwnerUndoesManagerAcrossHorizon(t *testing.T) {
	team := newTeam(t, 3)
	owner, thief := team[0], team[1]
	owner.jot("work")
	owner.admit(thief, commit.Manage)
	early := []commit.ID{owner.heads()[0].ID}
	must.Succeed(thief.t, thief.edit(func(tx *crdt.Tx) { tx.Text("text").Delete(0, 4) }))
	agree(thief, owner)
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Remove: &crdt.Removal{Device: thief.card.Device, Cut: early}}))
	wantText(t, "work", owner)
}

func TestContentSizePredictsTheBase(t *testing.T) {
	d := newTeam(t, 2)[0]
	must.Succeed(d.t, d.edit(func(tx *crdt.Tx) {
		for i := range 500 {
			item := tx.Map("items").Map(strconv.Itoa(i))
			item.Set("n", i)
			item.Text("body").Insert(0, strings.Repeat("x", i%99))
			item.Counter("votes").Add(1)
		}
	}))
	must.Succeed(d.t, d.retire())
	base, err := d.Base()
	must.Succeed(d.t, err)
	if header := len(base.Bytes) - d.ContentSize(); header < 0 || header > 2000 {
		t.Errorf("predicted %d bytes for a base of %d", d.ContentSize(), len(base.Bytes))
	}
}

// teamWithTwoEpochs returns an owner, a manager and a writer. The first two have concurrently declared an epoch after
// a removal, and prefer different ones.
func teamWithTwoEpochs(t *testing.T) (ann, bob, cem *device) {
	team := newTeam(t, 5)
	ann, bob, cem = team[0], team[1], team[2]
	leaver := team[3]
	ann.admit(bob, commit.Manage)
	ann.admit(cem, commit.Write)
	ann.admit(leaver, commit.Write)
	gather(ann, bob, cem)

	removal, head, _, err := ann.Amend(ann.key, 0, crdt.Amendment{Remove: &crdt.Removal{Device: leaver.card.Device}})
	ann.keep(removal, head, err)
	bob.meet(ann)
	for _, manager := range []*device{ann, bob} {
		manager.keep(manager.Rekey(manager.key, 0))
	}
	gather(ann, bob, cem)
	return ann, bob, cem
}

// A replica that has compacted trusts only its base's epoch, and must still be able to vote for the next horizon.
func TestNextHorizonKeepsTheEpoch(t *testing.T) {
	ann, bob, cem := teamWithTwoEpochs(t)
	agree(ann, bob, cem)
	first, _ := ann.Horizon()
	must.Succeed(t, ann.compact())

	bob.jot("later")
	agree(bob, ann, cem)
	if second, _ := ann.Horizon(); second == first {
		t.Fatal("the second horizon has not taken effect")
	}
	must.Succeed(t, ann.compact())
	wantText(t, "later", ann, bob, cem)
}

// Release 0.5.0 may change the epoch between two horizons, and so does a manager who names one before the first is in effect.
func TestAgreedHorizonOfAnotherEpochIsCompacted(t *testing.T) {
	ann, bob, cem := teamWithTwoEpochs(t)
	must.Succeed(t, ann.retire())
	first, _, _ := ann.Pending()
	bob.meet(ann)
	cem.meet(ann) // Bob has yet to hear of this vote
	bob.jot("later")
	must.Succeed(t, bob.retire())
	gather(ann, bob, cem)
	second, _ := ann.Horizon()

	for _, horizon := range []commit.ID{first, second} {
		base, err := ann.BaseAt(horizon)
		must.Succeed(t, err)
		ann.discard(must.Get(ann.CompactTo(base)))
	}
	if second == first || !ann.BeginsWith(second) {
		t.Errorf("the history does not begin with a second horizon")
	}
	wantText(t, "later", ann, bob, cem)
}
