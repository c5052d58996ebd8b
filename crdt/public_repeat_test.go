package crdt_test

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// newPublicTeam returns the founder of a public document, and a member for each role.
func newPublicTeam(t *testing.T, roles ...commit.Role) []*device {
	team, members := []*device{newDevice(t, 1)}, make(map[commit.Author]commit.Role)
	for i, role := range roles {
		team = append(team, newDevice(t, byte(i+2)))
		members[team[i+1].card.Device] = role
	}
	first, head, err := crdt.Create(team[0].key, crdt.Genesis{Members: members})
	must.Succeed(t, err)
	for _, d := range team {
		d.Doc = crdt.New(head.ID, d.card.Device, d)
		d.receive([]block.Block{first}, []crdt.Head{head})
	}
	return team
}

// change is amend for either kind of document. A demotion in a public one has no cut.
func (d *device) change(a crdt.Amendment) error {
	if d.Private() || len(a.Grants) == 0 {
		return d.amend(a)
	}
	g := a.Grants[0]
	if a.Remove != nil && (g.Card == d.card || d.Role(g.Card.Device) < commit.Write) {
		return crdt.ErrMember
	}
	return d.edit(func(tx *crdt.Tx) { tx.Grant(g.Card.Device, g.Role) })
}

// lateInPublic returns a team in which Ann has removed Bob, unaware of the edits that Cem has from him.
func lateInPublic(t *testing.T, edits ...string) (ann, bob, cem, dave *device) {
	team := newPublicTeam(t, commit.Manage, commit.Write, commit.Read)
	ann, bob, cem, dave = team[0], team[1], team[2], team[3]
	bob.jot(".")
	ann.hear(bob)
	for _, text := range edits {
		bob.jot(text)
	}
	cem.hear(bob)
	dave.hear(bob)
	ann.dismiss(bob)
	return ann, bob, cem, dave
}

func TestPublicRepeatRestoresNoGrant(t *testing.T) {
	ann, bob, cem, dave := lateInPublic(t)
	must.Succeed(t, bob.edit(func(tx *crdt.Tx) {
		tx.Grant(dave.card.Device, commit.Write)
		tx.Text("text").Insert(0, "late")
	}))
	cem.hear(bob)
	cem.hear(ann)
	ann.hear(cem)
	ann.hasText("late.")
	if role := ann.Role(dave.card.Device); role != commit.Read {
		t.Errorf("a repeated grant gives the role %s", role)
	}
	if !commit.IsExtended(cem.log[len(cem.log)-1]) {
		t.Error("release 0.6.0 would not refuse the repeat")
	}
}

func TestPublicGrantAloneIsNoLateWork(t *testing.T) {
	ann, bob, cem, dave := lateInPublic(t)
	must.Succeed(t, bob.edit(func(tx *crdt.Tx) { tx.Grant(dave.card.Device, commit.Write) }))
	cem.hear(bob)
	cem.hear(ann)
	ann.hear(cem)
	if late := ann.LateWork(); len(late) > 0 {
		t.Errorf("the late work is %+v", late)
	}
}

func TestPublicCutDiscardsLateWork(t *testing.T) {
	for _, cutsFirst := range []bool{false, true} {
		ann, bob, cem, _ := lateInPublic(t, "a", "b")
		removal := ann.version()
		cem.hear(ann)
		if !cutsFirst {
			ann.hear(cem)
			ann.hasText("ba.")
			removal = ann.LateWork()[0].Cut
		}
		ann.dismiss(bob, removal...)
		ann.hear(cem)
		cem.hear(ann)
		cem.reload()
		wantText(t, ".", ann, cem)
	}
}

func TestPublicCutKeepsWhatItNames(t *testing.T) {
	ann, bob, cem, _ := lateInPublic(t, "a")
	kept := bob.version()
	bob.jot("b")
	cem.hear(bob)
	cem.hear(ann)
	ann.hear(cem)

	early := crdt.Amendment{Remove: &crdt.Removal{Device: bob.card.Device, Cut: []commit.ID{ann.ID()}}}
	if err := ann.amend(early); !errors.Is(err, crdt.ErrVersion) {
		t.Errorf("a cut of valid edits gives %v", err)
	}
	ann.dismiss(bob, kept...)
	ann.hasText("a.")
}

// Ann has the edit from a reader, and names a horizon as of which it is void. Cem's repeat must not count as his consent.
func TestPublicRepeatCancelsAHorizon(t *testing.T) {
	ann, _, cem, dave := lateInPublic(t, "late")
	ann.hear(dave)
	ann.jot("")
	must.Succeed(t, ann.retire())
	cem.hear(ann)
	ann.hear(cem)
	if _, inEffect := ann.Horizon(); inEffect {
		t.Fatal("the horizon is in effect")
	}

	must.Succeed(t, ann.retire())
	cem.hear(ann)
	cem.keep(cem.Agree(cem.key, 0))
	ann.hear(cem)
	must.Succeed(t, ann.compact())
	if ann.reload(); !ann.Compacted() {
		t.Fatal("the next horizon is not in effect")
	}
	wantText(t, "late.", ann, cem, dave.duplicate(ann))
}

// Replicas with and without the history must agree on a repeat that no honest writer makes.
func TestPublicRepeatBehindAHorizonIsRefused(t *testing.T) {
	ann, bob, cem, dave := lateInPublic(t)
	bob.jot("late")
	dave.hear(bob)
	ann.hear(dave)
	ann.jot("")
	must.Succeed(t, ann.retire())
	cem.hear(ann)
	cem.keep(cem.Agree(cem.key, 0))
	ann.hear(cem)
	dave.hear(cem)
	must.Succeed(t, dave.compact())

	cem.jot("!")
	forged, _, err := commit.Decode(cem.log[len(cem.log)-1])
	must.Succeed(t, err)
	var w commit.Writer
	w.Add(commit.Op{Code: commit.OpRepeat, Object: -1, Count: 2, Data: bob.version()[0][:]})
	forged.Ops, forged.Extended = w.Bytes(), true
	b := must.Get(forged.Encode())
	id, _ := commit.IDOf(b.Cid())
	for _, d := range []*device{ann, dave} {
		report := must.Get(d.Apply([]block.Block{b}, []crdt.Head{{ID: id, Signature: commit.Sign(cem.key, d.ID(), id)}}))
		if len(report.Rejected) != 1 || !errors.Is(report.Rejected[0].Err, crdt.ErrBeforeHorizon) {
			t.Errorf("the repeat gives %+v", report)
		}
		d.hasText(".")
	}
}
