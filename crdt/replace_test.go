package crdt_test

import (
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
)

func replacing(index int, value any) func(*crdt.Tx) {
	return func(tx *crdt.Tx) { tx.List("l").ReplaceAt(nil, map[int]any{index: value}) }
}

// withPair runs a test twice, on two members who have the list [1,2]. Each wins ties once.
func withPair(t *testing.T, test func(ann, bob *replica, wantList func(string))) {
	for first := range 2 {
		team := group(t, 2)
		team[0].edit(func(tx *crdt.Tx) { tx.List("l").Insert(0, 1, 2) })
		sync(t, team...)
		test(team[first], team[1-first], func(list string) {
			t.Helper()
			sync(t, team...)
			for _, r := range team {
				want(t, r, `{"l":`+list+`}`)
			}
		})
	}
}

func TestAReplacementKeepsItsPlace(t *testing.T) {
	withPair(t, func(ann, bob *replica, wantList func(string)) {
		ann.edit(replacing(1, 9))
		bob.edit(func(tx *crdt.Tx) {
			tx.List("l").Insert(2, "after")
			tx.List("l").Insert(1, "before")
		})
		wantList(`[1,"before",9,"after"]`)
	})
}

func TestAnUndoneReplacementUncoversItsRival(t *testing.T) {
	withPair(t, func(ann, bob *replica, wantList func(string)) {
		ann.edit(replacing(1, 8))
		bob.edit(replacing(1, 9))
		sync(t, ann, bob)

		ann.sealAfter(ann.Undo())
		wantList(`[1,9]`)
		ann.sealAfter(ann.Redo())
		bob.sealAfter(bob.Undo())
		wantList(`[1,8]`)
		ann.sealAfter(ann.Undo())
		wantList(`[1,2]`)
	})
}

func TestAReplacementOutlastsAConcurrentDeletion(t *testing.T) {
	withPair(t, func(ann, bob *replica, wantList func(string)) {
		ann.edit(replacing(1, 8))
		bob.edit(replacing(1, 9))
		bob.edit(func(tx *crdt.Tx) { tx.List("l").Delete(1, 1) })
		wantList(`[1,8]`)

		bob.edit(func(tx *crdt.Tx) { tx.List("l").Delete(1, 1) })
		ann.sealAfter(ann.Undo())
		wantList(`[1]`)
	})
}

func TestUndoingAllReplacementsRestoresAList(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		withPair(t, func(ann, bob *replica, wantList func(string)) {
			team := []*replica{ann, bob}
			var edits [2]int
			for step := 0; step < 30 || edits != [2]int{}; step++ {
				i := random.IntN(2)
				switch r := team[i]; {
				case random.IntN(3) == 0:
					r.pull(team[1-i])
				case step < 30 && random.IntN(4) > 0:
					r.edit(func(tx *crdt.Tx) { changeList(random, tx.List("l"), step) })
					edits[i]++
				case edits[i] > 0:
					r.sealAfter(r.Undo())
					edits[i]--
				}
			}
			wantList(`[1,2]`)
		})
	}
}

func changeList(random *rand.Rand, l crdt.List, value int) {
	switch pos := random.IntN(l.Len() + 1); {
	case pos == l.Len() || random.IntN(5) == 0:
		l.Insert(pos, value)
	case random.IntN(4) == 0:
		l.Delete(pos, 1)
	default:
		l.ReplaceAt(nil, map[int]any{pos: value})
	}
}
