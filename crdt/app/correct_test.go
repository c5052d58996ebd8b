package app

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

type (
	plainPoll struct {
		Note  string
		Total int
		Votes map[string]int
	}
	poll struct {
		Note  Text
		Total Counter
		Votes map[string]Counter
	}
)

func editAs[T any](d *bareDoc, f func(*T)) {
	d.edit(reflect.TypeFor[T](), func(v reflect.Value) { f(v.Addr().Interface().(*T)) })
}

// newPoll returns a manager and two writers. The winner's conversion beats the loser's.
func newPoll(t *testing.T) (manager, winner, loser *bareDoc) {
	team := newBareTeam(t, 3)
	editAs(team[0], func(v *plainPoll) { *v = plainPoll{"Leave at nine.", 100, map[string]int{"a": 100}} })
	meetAll(team...)
	team[1].transact(func(tx *crdt.Tx) error { tx.Set("later", true); return nil })
	return team[0], team[1], team[2]
}

func meetAll(team ...*bareDoc) {
	for range team {
		for _, d := range team[1:] {
			d.meet(team[0])
		}
	}
}

func (d *bareDoc) vote(n Counter, note string) {
	editAs(d, func(v *poll) { v.Total += n; v.Votes["a"] += n; v.Note.Set(note) })
}

func (d *bareDoc) demote(other *bareDoc) {
	d.transact(func(tx *crdt.Tx) error { tx.Grant(commit.AuthorOf(other.key), commit.Read); return nil })
}

func (d *bareDoc) shows(sum int, note string) {
	d.t.Helper()
	_, _, v := d.read(reflect.TypeFor[plainPoll]())
	if want := (plainPoll{note, sum, map[string]int{"a": sum}}); !reflect.DeepEqual(v.Interface(), want) {
		d.t.Errorf("got %v, want %v", v, want)
	}
}

func TestAConversionOutlivesItsVoidedWinner(t *testing.T) {
	for _, bothConvert := range []bool{true, false} {
		manager, winner, loser := newPoll(t)
		winner.vote(1, "Leave at nine. Void.")
		if bothConvert {
			loser.vote(2, "Leave at six.")
			loser.meet(winner)
		} else {
			loser.meet(winner)
			loser.vote(2, "Leave at six. Void.")
		}
		manager.demote(winner)
		meetAll(manager, winner, loser)
		manager.shows(102, "Leave at six.")
	}
}

func TestAMigrationOutlivesItsVoidedWinner(t *testing.T) {
	manager, winner, loser := newPoll(t)
	for _, d := range []*bareDoc{winner, loser} {
		c, root, _ := d.read(reflect.TypeFor[migrating]())
		draft, err := migrated(c, root, "rows", moveRows)
		d.check(err)
		d.transact(docvalue.Edit{Base: root, Draft: draft, Now: root, Migration: "rows"}.Write)
	}
	loser.meet(winner)
	manager.demote(winner)
	meetAll(manager, winner, loser)
	editAs(manager, func(v *migrating) {
		got := fmt.Sprint(v.Total - firstSum)
		for _, row := range v.Rows.All() {
			got += fmt.Sprint(" ", row.Name, " ", row.Note, row.Sum-firstSum)
		}
		if got != "100 all abc 0" {
			t.Errorf("got %s", got)
		}
	})
}

func TestAnotherWriterCorrectsARemovedLoser(t *testing.T) {
	manager, winner, loser := newPoll(t)
	winner.vote(1, "Leave at nine. Ann")
	loser.vote(2, "Leave at six.")
	manager.pull(loser)
	winner.pull(manager)
	manager.demote(loser)
	meetAll(manager, winner)
	manager.shows(103, "Leave at six. Ann")
}

func TestACorrectionCountsOnceAfterARestore(t *testing.T) {
	manager, winner, loser := newPoll(t)
	winner.vote(1, "Leave at nine. Ann")
	loser.vote(2, "Leave at six.")
	restored := &bareDoc{t: t, key: loser.key, blocks: loser.blocks, Doc: crdt.New(loser.ID(), commit.AuthorOf(loser.key), loser.blocks)}
	restored.Deltas()
	restored.pull(loser)
	loser.meet(winner)
	meetAll(winner, restored, manager)
	manager.shows(103, "Leave at six. Ann")
}

func TestADoubledTextThatAUserHasRepairedStays(t *testing.T) {
	for _, pos := range []int{0, 6, len("Leave at nine.!")} {
		_, winner, loser := newPoll(t)
		winner.vote(1, "Leave at nine.!")
		loser.vote(2, "Leave at nine.!")
		winner.pull(loser)
		editAs(winner, func(v *poll) { winner.check(v.Note.Delete(pos, v.Note.Len()/2)) })
		loser.meet(winner)
		winner.shows(103, "Leave at nine.!")
	}
}

func TestAConversionYieldsToThatOfAnOldRelease(t *testing.T) {
	_, current, old := newPoll(t)
	current.vote(1, "Leave at nine. Ann")
	old.transact(func(tx *crdt.Tx) error { // release 0.3.0 writes the edited value, without a mark
		tx.Remove("Note")
		tx.Text("Note").Insert(0, "Leave at six.")
		tx.Remove("Total")
		tx.Counter("Total").Add(102)
		tx.Map("$start:Total").Counter("added").Add(100)
		tx.Map("$start:Total").Set("once", 100)
		tx.Map("Votes").Remove("a")
		tx.Map("Votes").Counter("a").Add(102)
		return nil
	})
	current.meet(old)
	old.shows(103, "Leave at six. Ann")
}

func TestAConversionCarriesAnOldVersionsEdits(t *testing.T) {
	_, current, old := newPoll(t)
	current.vote(1, "Leave at nine. Ann")
	for i, note := range []string{"Leave at six.", "We leave at six."} {
		editAs(old, func(v *plainPoll) { v.Total += 10; v.Votes["a"] += 10; v.Note = note })
		current.pull(old)
		current.shows(111+10*i, note+" Ann")
	}
}

func TestARestoredItemGetsItsContentAlthoughItWasMovedWhileBlank(t *testing.T) {
	type board struct{ Cards List[rowMerging] }
	owner, ann, bob := newPoll(t)
	var id ID
	editAs(owner, func(v *board) {
		v.Cards.Append(rowMerging{})
		id = v.Cards.Append(rowMerging{Name: "ferry", Note: NewText("book"), Sum: 3})
	})
	meetAll(owner, ann, bob)
	hide := func(d *bareDoc) []commit.ID {
		draft := d.root.With("Cards", d.root.Get("Cards").With(string(id), nil))
		return d.transact(docvalue.Edit{Base: d.root, Draft: draft, Now: d.root, Undoable: true}.Write)
	}
	deletion := hide(ann)
	meetAll(owner, ann, bob)
	owner.check(owner.EraseDeleted())
	owner.seal()
	ann.check(ann.Revert(deletion...))
	ann.seal()
	bob.pull(ann)
	bob.pull(owner)
	editAs(bob, func(v *board) { bob.check(v.Cards.Move(id, 1-v.Cards.Index(id))) })
	bob.check(bob.Revert(hide(bob)...))
	bob.seal()
	meetAll(bob, ann, owner)
	editAs(bob, func(v *board) {
		if card, _ := v.Cards.Get(id); card.Name != "ferry" || card.Note.String() != "book" || card.Sum != 3 {
			t.Errorf("the card is %v", card)
		}
	})
}

func TestACarryDoesNotHideAReplacedValue(t *testing.T) {
	_, current, old := newPoll(t)
	current.vote(1, "Leave at nine. Ann")
	editAs(old, func(v *plainPoll) { *v = plainPoll{"Leave at six.", 110, map[string]int{"a": 110}} })
	old.pull(current)
	current.pull(old)
	old.transact(func(tx *crdt.Tx) error {
		tx.Set("Note", "Stay.")
		tx.Set("Total", 7)
		tx.Map("Votes").Set("a", 7)
		return nil
	})
	current.meet(old)
	old.shows(7, "Stay.")
}
