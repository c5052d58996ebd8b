package docvalue

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// referencePlaces applies the protocol's rules to a whole tree, as earlier releases do.
func referencePlaces(moves map[string]docitem.Move) map[string]docitem.Place {
	places := make(map[string]docitem.Place)
	misplaced := func() (list []string) {
		for id, p := range places {
			at := p.Parent
			for range places {
				if at != "" && cmp.Or(cmp.Compare(moves[at].Clock, moves[id].Clock), cmp.Compare(at, id)) < 0 {
					at = places[at].Parent
				}
			}
			if _, ok := places[p.Parent]; !ok && p.Parent != "" || at == id {
				list = append(list, id)
			}
		}
		return list
	}
	for id, m := range moves {
		places[id] = m.To
	}
	for _, id := range misplaced() {
		places[id] = *cmp.Or(moves[id].From, &docitem.Place{Digits: places[id].Digits})
	}
	for _, id := range misplaced() {
		places[id] = docitem.Place{Digits: places[id].Digits}
	}
	return places
}

func TestResolveAgreesWithTheReference(t *testing.T) {
	rng, ids := rand.New(rand.NewPCG(1, 1)), []string{"", "a", "b", "c", "d", "e", "f", "g"}
	anywhere := func() *docitem.Place {
		return &docitem.Place{Parent: ids[rng.IntN(len(ids))], Digits: []int64{rng.Int64N(99)}}
	}
	tree, moves := New(Tree), make(map[string]docitem.Move)
	for step := range 20_000 {
		items, changed := tree.items(), make([]string, 1+rng.IntN(3))
		for i := range changed {
			id, m := ids[1+rng.IntN(len(ids)-1)], docitem.Move{Clock: rng.Uint64N(4), To: *anywhere()}
			if rng.IntN(4) > 0 {
				m.From = anywhere()
			}
			items, moves[id], changed[i] = items.put(id, tree.item(id).put(placeKey, NewScalar(m.Encode()))), m, id
			if rng.IntN(4) == 0 {
				items = items.put(id, nil)
				delete(moves, id)
			}
		}
		tree = tree.withItems(items, changed...)
		for id, want := range referencePlaces(moves) {
			if got := items.index.place(id); got == nil || got.Compare(*placeOf(id, want)) != 0 || tree.Len() != len(moves) {
				t.Fatalf("step %d: %s is at %v instead of %v, among %d items instead of %d", step, id, got, want, tree.Len(), len(moves))
			}
		}
	}
}

func TestConflictsDoNotMakeATreeSlow(t *testing.T) {
	tree := New(Tree)
	for i := range 3000 {
		tree, _ = tree.Insert(fmt.Sprint(i), "", i, nil, 1)
	}
	cost := func() (edit, move float64) {
		return testing.AllocsPerRun(5, func() { tree.With("0", NewScalar("x")) }),
			testing.AllocsPerRun(5, func() { _, _ = tree.Move("0", "1", 0, 1) })
	}
	put := func(id, parent string) {
		tree = tree.withItem(id, tree.item(id).put(placeKey, NewScalar(docitem.Move{To: docitem.Place{Parent: parent}}.Encode())))
	}
	edit, move := cost()
	put("2", "3")
	put("3", "2")
	for i := range 1000 {
		put(fmt.Sprint(1000+i), "deleted")
	}
	if e, m := cost(); e > edit || m > 2*move {
		t.Errorf("an edit and a move allocate %.0f and %.0f times before the conflicts, and %.0f and %.0f after them", edit, move, e, m)
	}
}
