package crdt_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// Ann edits, Bob edits the same place, and both undo. In either order, and after a restart too, the
// document is as it began; when both redo, it is as they left it.
func TestUndoInTurn(t *testing.T) {
	type edit = func(*crdt.Tx)
	for name, c := range map[string][3]edit{
		"register": {
			func(tx *crdt.Tx) { tx.Set("k", "todo") },
			func(tx *crdt.Tx) { tx.Set("k", "doing") },
			func(tx *crdt.Tx) { tx.Set("k", "done") }},
		"multi-value register": {
			func(tx *crdt.Tx) { tx.MultiRegister("k").Set(1) },
			func(tx *crdt.Tx) { tx.MultiRegister("k").Set(2) },
			func(tx *crdt.Tx) { tx.MultiRegister("k").Set(3) }},
		"set": {
			func(tx *crdt.Tx) { tx.Members("k").Add("old") },
			func(tx *crdt.Tx) { tx.Members("k").Add("new"); tx.Members("k").Remove("old") },
			func(tx *crdt.Tx) { tx.Members("k").Remove("new"); tx.Members("k").Add("old") }},
		"counter": {
			func(tx *crdt.Tx) { tx.GrowCounter("k").Add(1) },
			func(tx *crdt.Tx) { tx.GrowCounter("k").Add(10) },
			func(tx *crdt.Tx) { tx.Remove("k") }},
		"map": {
			func(tx *crdt.Tx) { tx.Map("k").Set("a", 1) },
			func(tx *crdt.Tx) { tx.Map("k").Set("a", 2); tx.Map("k").Map("m").Make() },
			func(tx *crdt.Tx) { tx.Remove("k") }},
		"text": {
			func(tx *crdt.Tx) { tx.Text("k").Insert(0, "the cat sat") },
			func(tx *crdt.Tx) { tx.Text("k").Delete(4, 3); tx.Text("k").Insert(4, "big dog") },
			func(tx *crdt.Tx) { tx.Text("k").Delete(2, 11) }},
		"list": {
			func(tx *crdt.Tx) { tx.List("k").Insert(0, 1, 2, 3) },
			func(tx *crdt.Tx) { tx.List("k").Delete(1, 1); tx.List("k").Insert(2, 4) },
			func(tx *crdt.Tx) { tx.Remove("k") }},
		"empty text": {
			func(tx *crdt.Tx) { tx.Text("k").Make() },
			func(tx *crdt.Tx) { tx.Remove("k"); tx.List("l").Make() },
			func(tx *crdt.Tx) { tx.Remove("l") }},
		"other kinds": {
			func(tx *crdt.Tx) { tx.Text("k").Insert(0, "text") },
			func(tx *crdt.Tx) { tx.Set("k", 1) },
			func(tx *crdt.Tx) { tx.List("k").Insert(0, 2) }},
	} {
		for variant := range 4 {
			first, restart := variant%2, variant >= 2
			t.Run(fmt.Sprintf("%s/first=%d/restart=%t", name, first, restart), func(t *testing.T) {
				r := group(t, 2)
				r[0].edit(c[0])
				began := show(t, r[0])
				r[0].edit(c[1])
				sync(t, r...)
				r[1].edit(c[2])
				sync(t, r...)
				left := show(t, r[0])
				step := func(who int, f func(*crdt.Doc) error) {
					if restart {
						r[who] = restored(t, r[who])
					}
					undoAll(t, r[who], func() error { return f(r[who].Doc) })
					sync(t, r...)
				}
				for range 2 {
					step(first, (*crdt.Doc).Undo)
					step(1-first, (*crdt.Doc).Undo)
					want(t, r[0], began)
					step(1-first, (*crdt.Doc).Redo)
					step(first, (*crdt.Doc).Redo)
					want(t, r[0], left)
				}
			})
		}
	}
}

// Three people who share one undo stack go back and forth through every state.
func TestUndoSharedStack(t *testing.T) {
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 11))
		r := group(t, 3)
		states, by, at := []map[string]any{r[0].View()}, []int{-1}, 0
		for step := range 60 {
			switch n, who := rng.IntN(8), rng.IntN(len(r)); {
			case n < 3:
				r[who].edit(func(tx *crdt.Tx) { revise(rng, tx) })
				at++
				states, by = append(states[:at], r[who].View()), append(by[:at], who)
			case n < 6 && at > 0:
				undoAll(t, r[by[at]], r[by[at]].Undo)
				at--
			case n < 7 && at+1 < len(states):
				at++
				undoAll(t, r[by[at]], r[by[at]].Redo)
			case n == 7:
				r[who] = restored(t, r[who])
			}
			sync(t, r...)
			if !reflect.DeepEqual(r[0].View(), states[at]) {
				t.Fatalf("seed %d, step %d: got %s, want %v", seed, step, show(t, r[0]), states[at])
			}
		}
	}
}

// stroke is an edit of the model in TestUndoAnyOrder. No letter is inserted twice.
type stroke struct {
	who               int
	inserted, deleted string
	undone            bool
}

// In any order of undos, the letters left are those that a remaining commit inserted and none deleted,
// and the register has the value of the last remaining commit. The documented exception is a letter that
// was deleted, restored and deleted again.
func TestUndoAnyOrder(t *testing.T) {
	for seed := range testbed.Size[uint64](64, 320) {
		rng := rand.New(rand.NewPCG(seed, 12))
		r := group(t, 3)
		var strokes []stroke
		for step := range 16 {
			who := rng.IntN(len(r))
			if rng.IntN(2) == 0 {
				strokes = append(strokes, strike(rng, r[who], who, len(strokes)))
			} else if err := r[who].Undo(); !errors.Is(err, crdt.ErrMissing) {
				undoAll(t, r[who], func() error { return err })
				for i, s := range slices.Backward(strokes) {
					if s.who == who && !s.undone {
						strokes[i].undone = true
						break
					}
				}
			}
			sync(t, r...)
			letters, last := remaining(strokes)
			text, _ := r[0].View()["t"].(string)
			got := slices.DeleteFunc([]rune(text), func(c rune) bool { return !slices.Contains(letters, c) && deletedTwice(strokes, c) })
			if slices.Sort(got); !slices.Equal(got, letters) || r[0].View()["r"] != last {
				t.Fatalf("seed %d, step %d: got %s, want the letters %q and %v after %v", seed, step, show(t, r[0]), string(letters), last, strokes)
			}
		}
	}
}

func deletedTwice(strokes []stroke, c rune) bool {
	n := 0
	for _, s := range strokes {
		n += strings.Count(s.deleted, string(c))
	}
	return n > 1
}

// Undos and redos that cross each other and other edits never fail, and the replicas converge.
func TestUndoConcurrently(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 13))
		r := group(t, 3)
		for range 50 {
			switch who, n := rng.IntN(len(r)), rng.IntN(8); {
			case n < 2:
				r[who].edit(func(tx *crdt.Tx) { revise(rng, tx) })
			case n < 5:
				if err := []func() error{r[who].Undo, r[who].Redo}[n/4](); !errors.Is(err, crdt.ErrMissing) {
					undoAll(t, r[who], func() error { return err })
				}
			default:
				r[who].pull(r[rng.IntN(len(r))])
			}
		}
		sync(t, r...)
	}
}

// strike makes the n-th stroke.
func strike(rng *rand.Rand, r *replica, who, n int) stroke {
	s := stroke{who: who, inserted: string([]rune{rune('A' + 3*n), rune('B' + 3*n), rune('C' + 3*n)})}
	r.edit(func(tx *crdt.Tx) {
		text := tx.Text("t")
		pos := rng.IntN(text.Len() + 1)
		s.deleted = text.String()[pos:min(text.Len(), pos+rng.IntN(6))]
		text.Delete(pos, len(s.deleted))
		text.Insert(rng.IntN(text.Len()+1), s.inserted)
		tx.Set("r", n)
	})
	return s
}

func remaining(strokes []stroke) (letters []rune, last any) {
	for n, s := range strokes {
		if !s.undone {
			letters = slices.DeleteFunc(append(letters, []rune(s.inserted)...), func(c rune) bool { return strings.ContainsRune(s.deleted, c) })
			last = int64(n)
		}
	}
	return letters, last
}

// An undo does not hide a later write by bringing back what its commit had replaced.
func TestUndoKeepsLaterKind(t *testing.T) {
	r := group(t, 2)
	r[0].edit(func(tx *crdt.Tx) { tx.Text("k").Insert(0, "text") })
	r[0].edit(func(tx *crdt.Tx) { tx.Set("k", "ann") })
	sync(t, r...)
	r[1].edit(func(tx *crdt.Tx) { tx.Set("k", "bob") })
	sync(t, r...)
	undoAll(t, r[0], r[0].Undo)
	want(t, r[0], `{"k":"bob"}`)
	sync(t, r...)
	undoAll(t, r[1], r[1].Undo)
	want(t, r[1], `{"k":"text"}`)
}

// A removed writer's void undo takes nothing back.
func TestVoidUndo(t *testing.T) {
	r := group(t, 2)
	r[1].edit(func(tx *crdt.Tx) { tx.Set("k", "bob") })
	sync(t, r...)
	r[0].edit(func(tx *crdt.Tx) { tx.Grant(author(2), commit.None) })
	r[0].edit(func(tx *crdt.Tx) { tx.Set("k", "ann") })
	undoAll(t, r[1], r[1].Undo)
	sync(t, r...)
	undoAll(t, r[0], r[0].Undo)
	want(t, r[0], `{"k":"bob"}`)
}
