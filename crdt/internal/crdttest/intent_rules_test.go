package crdttest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// These rules know only what each member did and had seen, and nothing of how that is stored.

type verb string

const (
	inserts verb = "inserts"
	deletes verb = "deletes"
	moves   verb = "moves"
	sets    verb = "sets" // a title, or an array's element
	typesIn verb = "types"
	cuts    verb = "cuts"
	votes   verb = "votes"
)

// An intent is one edit of an item.
type intent struct {
	verb     verb
	field    string
	ids      []string // the item; for a deletion also its descendants
	parent   string
	value    int64 // unique
	letter   string
	undoable bool
	result   *docvalue.Node // the field afterwards
	acts     []act          // the edit, then its undos and redos
}

type act struct {
	number  int
	seen    uint64 // acts, itself included
	commits []commit.ID
}

func (a act) saw(b act) bool { return a.seen>>b.number&1 == 1 }

func (a act) crosses(b act) bool { return !a.saw(b) && !b.saw(a) }

func (in *intent) stands() bool { return len(in.acts)%2 == 1 }

func (in *intent) String() string {
	return fmt.Sprintf("#%d %s %s%v %s parent=%s undoable=%t", in.value, in.verb, in.field, in.ids, in.letter, in.parent, in.undoable)
}

type intents []*intent

func (list intents) where(keep func(*intent) bool) intents {
	return slices.DeleteFunc(slices.Clone(list), func(in *intent) bool { return !keep(in) })
}

func (list intents) about(field, id string) intents {
	return list.where(func(in *intent) bool { return in.field == field && slices.Contains(in.ids, id) })
}

func (list intents) of(verbs ...verb) intents {
	return list.where(func(in *intent) bool { return slices.Contains(verbs, in.verb) })
}

func (list intents) standing() intents { return list.where((*intent).stands) }

// latest returns the standing intents that no other has overwritten.
func (list intents) latest() intents {
	list = list.standing()
	return list.where(func(in *intent) bool {
		return !slices.ContainsFunc(list, func(o *intent) bool { return o != in && o.acts[0].saw(in.acts[0]) })
	})
}

func (list intents) undos() (acts []act) {
	for _, in := range list {
		acts = append(acts, in.acts[1:]...)
	}
	return acts
}

// undosCross reports whether any two undos are concurrent, which can leave a wrong value, but no wrong item or letter.
func (list intents) undosCross() bool {
	undos := list.undos()
	return slices.ContainsFunc(undos, func(a act) bool {
		return slices.ContainsFunc(undos, a.crosses)
	})
}

// restoreShown reports whether a member has made an edit and undone it at once, after it had received an undo and a
// concurrent edit. That restores what the member saw, which may have lacked the correction.
func (list intents) restoreShown() bool {
	return slices.ContainsFunc(list, func(in *intent) bool {
		edit := in.acts[0]
		if len(in.acts) == 1 || in.acts[1].seen != edit.seen|1<<in.acts[1].number {
			return false
		}
		return slices.ContainsFunc(list.undos(), func(u act) bool {
			return edit.saw(u) && slices.ContainsFunc(list, func(o *intent) bool { return edit.saw(o.acts[0]) && o.acts[0].crosses(u) })
		})
	})
}

func (p *intentPlay) checkIntents(root *docvalue.Node) error {
	for _, made := range intents(p.intents).of(inserts) {
		n, id := root.Get(made.field), made.ids[0]
		if err := p.checkItem(n, made); err != nil {
			return fmt.Errorf("%s[%s]: %w in %s", made.field, id, err, show(n))
		}
	}
	return nil
}

func (p *intentPlay) checkItem(n *docvalue.Node, made *intent) error {
	all, v := intents(p.intents).about(made.field, made.ids[0]), n.Get(made.ids[0])
	want := made.stands() && len(all.of(deletes).standing()) == 0
	if all.of(deletes, inserts, sets, moves).restoreShown() {
		p.ItemsWaived++
		return nil
	}
	if want != (v != nil) {
		return fmt.Errorf("its existence is not %t", want)
	}
	if !want {
		p.ItemsChecked++
		return nil
	}

	// Only an undo of an erased item copies its notes.
	var notes error
	if made.field != "array" {
		notes = checkNotes(v.Get("notes").String(), all, p.erased)
	}
	if all.undosCross() {
		p.ItemsWaived++
		return notes
	}
	p.ItemsChecked++
	if made.field == "array" {
		return checkRegister(v, all)
	}
	return cmp.Or(checkRegister(v.Get("title"), all), notes, checkVotes(v.Get("votes"), all), p.checkPlace(n, made, all.of(inserts, moves).latest()))
}

func checkRegister(v *docvalue.Node, all intents) error {
	latest := all.of(sets).latest()
	if len(latest) == 0 && v.Scalar() == int64(0) || slices.ContainsFunc(latest, func(in *intent) bool { return v.Scalar() == in.value }) {
		return nil
	}
	return fmt.Errorf("the value is not from %v", latest)
}

func checkVotes(v *docvalue.Node, all intents) error {
	var sum int64
	for _, in := range all.of(votes).standing() {
		sum += in.value
	}
	if v.Scalar() != sum {
		return fmt.Errorf("the votes are not %d", sum)
	}
	return nil
}

// checkNotes checks that no letter is lost. Unless an undo has copied it, it is there once, or gone if it was cut.
func checkNotes(notes string, all intents, copied bool) error {
	letters := strings.Split(firstNotes, "")
	for _, in := range all.of(typesIn) {
		letters = append(letters, in.letter)
	}
	for _, letter := range letters {
		edits, want := all.where(func(in *intent) bool { return in.letter == letter }), 1
		if slices.ContainsFunc(edits, func(in *intent) bool { return in.stands() == (in.verb == cuts) }) {
			want = 0
		}
		if got := strings.Count(notes, letter); got < want || got > want && !copied {
			return fmt.Errorf("%q is there %d times instead of %d", letter, got, want)
		}
	}
	return nil
}

// checkPlace checks that an item is where one of its latest moves has put it.
func (p *intentPlay) checkPlace(n *docvalue.Node, made *intent, latest intents) error {
	id := made.ids[0]
	parent, index, _ := n.Place(id)
	explains := func(move *intent) bool {
		for other := range move.result.Children(parent, 0) {
			_, was, _ := move.result.Place(id)
			_, otherWas, _ := move.result.Place(other)
			_, otherIs, ok := n.Place(other)
			unmoved := len(intents(p.intents).about(made.field, other).of(moves)) == 0
			// An item that was erased beside an undo is empty and has no place, until the correction arrives.
			placed := move.result.Get(other).Get("title") != nil
			if ok && unmoved && placed && !p.mayBeSkipped(made.field, other) && (was < otherWas) != (index < otherIs) {
				return false
			}
		}
		return move.parent == parent
	}
	if p.mayBeSkipped(made.field, id) || slices.ContainsFunc(latest, explains) {
		return nil
	}
	return fmt.Errorf("the place is not from %v", latest)
}

// mayBeSkipped reports whether any parent that an item was given was ever removed, or was ever given a place below it.
func (p *intentPlay) mayBeSkipped(field, id string) bool {
	reached := []string{id}
	for i := 0; i < len(reached); i++ {
		for _, move := range intents(p.intents).about(field, reached[i]).of(inserts, moves) {
			parent := intents(p.intents).about(field, move.parent)
			if move.parent == id || i == 0 && len(parent.of(deletes))+len(parent.of(inserts).undos()) > 0 {
				return true
			}
			if !slices.Contains(reached, move.parent) {
				reached = append(reached, move.parent)
			}
		}
	}
	return false
}
