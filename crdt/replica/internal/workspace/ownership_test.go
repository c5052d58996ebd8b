package workspace

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// adoption says when the owner chooses delegated documents.
type adoption int

const (
	never adoption = iota
	atCreation
	midway
)

func (w *world) adopt() {
	if ann := w.devices[0]; !ann.team.Delegates() {
		w.adopted = w.changeTeam(ann, must(ann.team.Delegate(ann.Device)))
	}
}

// useOwnership lets the owner make that choice, or a device create one more document, honestly or not.
func (w *world) useOwnership() {
	d := pick(w, w.devices[1:5])
	switch n := w.rand.IntN(30); {
	case n < 4:
		w.adopt()
	case d.team == nil, len(w.docs) > docsMax:
	case n < 6:
		w.create(d)
	case n < 7:
		w.createFalsely(d)
	}
}

// createFalsely creates a document that gives a member, or a puppet, any role.
func (w *world) createFalsely(d *device) {
	who := pick(w, []identity{d.identity, w.puppets[d.Person], pick(w, w.people[1:])})
	grant := commit.Grant{Card: who.Card, Role: pick(w, []commit.Role{commit.Read, commit.Manage, commit.Owner})}
	w.log("%s pretends that %s has the role %s", d.name, who.name, grant.Role)

	forged := *d.team
	forged.notices.delegates = true
	forged.Members = forged.Members.Filter(func(m crdt.Device) bool { return m.Card.Device != who.Device })
	forged.Members = append(forged.Members, crdt.Device{Grant: grant})
	doc := w.createFor(d, &forged)
	if grant.Role < commit.Owner {
		w.keyless = append(w.keyless, doc)
	}
}

// begunWorld returns the start of a history, for a test that goes on by hand.
func begunWorld(when adoption) *world {
	w := &world{
		cast: newCast(), rand: rand.New(rand.NewPCG(0, 0)),
		blocks: make(map[commit.ID]block.Block), signatures: make(map[commit.ID]*commit.Signature),
	}
	w.adoption = when
	w.begin()
	return w
}

func TestOnlyAnOwnersNoticeDelegates(t *testing.T) {
	w := begunWorld(never)
	manager := w.devices[1]
	notice := w.changeTeam(manager, manager.team.statement(manager.Device, delegateNotice))
	if notice == (commit.ID{}) || manager.team.Delegates() {
		t.Error("want a manager's notice accepted as a commit, and ignored")
	}
}

// A supplier may withhold the stamp, and with it the news that the receiver's index is old.
func TestFirstCommitAloneIsHeld(t *testing.T) {
	w := begunWorld(atCreation)
	manager, bob := w.devices[1], w.devices[2]
	doc := w.createFor(bob, bob.team)
	w.sync(bob, manager, doc, 1)
	core := manager.docs[doc]
	if err := w.review(manager, core).Hold(manager.Device); !errors.Is(err, ErrHeld) {
		t.Errorf("without a stamp: %v", err)
	}

	w.follow(manager, manager.identity, core)
	w.write(manager, doc)
	w.sync(manager, bob, doc, math.MaxInt)
	if !slices.ContainsFunc(w.edits, func(e edit) bool { return bob.docs[doc].View()[e.key] != nil }) {
		t.Error("the document stays held")
	}
}
