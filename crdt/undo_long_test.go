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

// undoAll undoes, or redoes, in as many commits as that takes.
func undoAll(t testing.TB, r *replica, f func() error) (commits int) {
	t.Helper()
	if err := f(); err != nil {
		t.Fatal(err)
	}
	for {
		b, _, err := r.Seal(r.key, 0)
		if err != nil {
			t.Fatal(err)
		}
		if b.Size() == 0 {
			return commits
		}
		r.keep(b)
		commits++
	}
}

// What was deleted at once comes back, though no commit can hold it, and is deleted again by one Redo.
func TestUndoBigDelete(t *testing.T) {
	testbed.Long(t)
	for _, c := range []struct {
		name      string
		fill, rid func(*crdt.Tx)
		times     int
		isOrdered bool // one operation shows it again
	}{{
		name:      "text",
		fill:      func(tx *crdt.Tx) { tx.Text("x").Insert(tx.Text("x").Len()/2, strings.Repeat("0123456789", 10_000)) },
		rid:       func(tx *crdt.Tx) { tx.Text("x").Delete(0, tx.Text("x").Len()) },
		times:     3,
		isOrdered: true,
	}, {
		name:      "text of wide letters, cleared",
		fill:      func(tx *crdt.Tx) { tx.Text("x").Insert(0, strings.Repeat("a🙂é", 10_000)) },
		rid:       func(tx *crdt.Tx) { tx.Remove("x") },
		times:     5,
		isOrdered: true,
	}, {
		name: "list",
		fill: func(tx *crdt.Tx) {
			for i := range 3000 {
				tx.List("x").Insert(i, i, fmt.Sprint("value ", i))
			}
		},
		rid:       func(tx *crdt.Tx) { tx.List("x").Delete(1, tx.List("x").Len()-2) },
		times:     8,
		isOrdered: true,
	}, {
		name: "values that fill a commit",
		fill: func(tx *crdt.Tx) {
			key := fmt.Sprint(rand.Uint64())
			tx.Map("x").Set(key, make([]byte, crdt.ValueSizeMax("x", key)))
		},
		rid:   func(tx *crdt.Tx) { tx.Remove("x") },
		times: 3,
	}, {
		name: "more objects than a commit can be about",
		fill: func(tx *crdt.Tx) {
			for range 3000 {
				tx.Map("x").Set(fmt.Sprint(rand.Uint64()), true)
			}
		},
		rid:   func(tx *crdt.Tx) { tx.Remove("x") },
		times: 3,
	}, {
		name: "more texts than a commit can be about",
		fill: func(tx *crdt.Tx) {
			for range 3000 {
				tx.Map("x").Text(fmt.Sprint(rand.Uint64())).Insert(0, "text")
			}
		},
		rid:   func(tx *crdt.Tx) { tx.Remove("x") },
		times: 2,
	}} {
		t.Run(c.name, func(t *testing.T) {
			r := group(t, 2)
			for range c.times {
				r[0].edit(c.fill)
			}
			full := r[0].View()
			r[0].edit(c.rid)
			gone := r[0].View()
			for range 2 {
				if n := undoAll(t, r[0], r[0].Undo); (n == 1) != c.isOrdered {
					t.Errorf("undone by %d commits", n)
				}
				if !reflect.DeepEqual(r[0].View(), full) {
					t.Fatal("what was deleted is not back")
				}
				undoAll(t, r[0], r[0].Redo)
				if !reflect.DeepEqual(r[0].View(), gone) {
					t.Fatal("it is not deleted again")
				}
			}
			undoAll(t, r[0], r[0].Undo)
			undoAll(t, r[0], r[0].Undo)
			if reflect.DeepEqual(r[0].View(), full) {
				t.Error("what was there before cannot be undone any more")
			}
			sync(t, r...)
		})
	}
}

// Edits must wait for an Undo that is not sealed as a whole.
func TestEditAmidUndo(t *testing.T) {
	r := group(t, 1)[0]
	for i := range 4 {
		r.edit(func(tx *crdt.Tx) { tx.Map("m").Set(fmt.Sprint(i), strings.Repeat("x", 100_000)) })
	}
	r.edit(func(tx *crdt.Tx) { tx.Remove("m") })
	if err := r.Undo(); err != nil {
		t.Fatal(err)
	}
	edit := func() error { return r.Update(func(tx *crdt.Tx) error { tx.Text("t").Insert(0, "y"); return nil }) }
	commits := 0
	for ; edit() != nil; commits++ {
		b, _, err := r.Seal(r.key, 0)
		if err != nil {
			t.Fatal(err)
		}
		r.keep(b)
	}
	if m, _ := r.Get("m"); commits != 1 || len(m.(map[string]any)) != 4 {
		t.Errorf("an edit was let in after %d commits, when the map had %d values", commits, len(m.(map[string]any)))
	}
}

// revise makes edits of all kinds, most of them here and there in a text and a list.
func revise(rng *rand.Rand, tx *crdt.Tx) {
	text, list := tx.Text("t"), tx.Map("m").List("l")
	text.Insert(0, "!") // there is something to undo in any case
	for range 1 + rng.IntN(60) {
		if pos := rng.IntN(text.Len() + 1); rng.IntN(5) < 3 {
			text.Insert(pos, string(rune('a'+rng.IntN(26)))+"é")
		} else {
			text.Delete(pos, min(text.Len()-pos, rng.IntN(6)))
		}
		if pos := rng.IntN(list.Len() + 1); rng.IntN(5) < 3 {
			list.Insert(pos, rng.IntN(100))
		} else {
			list.Delete(pos, min(list.Len()-pos, rng.IntN(3)))
		}
	}
	for _, m := range []crdt.Keys{tx.Keys, tx.Map("m"), tx.Map("m").Map("deep")} {
		switch key := fmt.Sprint(rng.IntN(4)); rng.IntN(7) {
		case 0:
			m.Set(key, rng.IntN(9))
		case 1:
			m.Counter(key).Add(rng.Int64N(9) - 4)
		case 2:
			m.GrowCounter(key).Add(rng.Int64N(9))
		case 3:
			m.Members(key).Add(rng.IntN(9))
		case 4:
			m.Members(key).Remove(rng.IntN(9))
		case 5:
			m.Map(key).Make()
		case 6:
			m.Remove([]string{key, "deep", "l"}[rng.IntN(3)])
		}
	}
}

// Undo and Redo go back and forth through thousands of edits, also after a restart, and as far as the
// history goes where it was forgotten.
func TestUndoLongHistory(t *testing.T) {
	testbed.Long(t)
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 7))
		r := group(t, 1)[0]
		states, at := []map[string]any{r.View()}, 0 // that can be had again, and the present one
		floor, since := 0, r.heads()[0].ID
		for step := range 250 {
			switch n := rng.IntN(8); {
			case n < 3:
				r.edit(func(tx *crdt.Tx) { revise(rng, tx) })
				at++
				states = append(states[:at], r.View())
			case n < 6 && at > floor:
				undoAll(t, r, r.Undo)
				at--
			case n < 7 && at+1 < len(states):
				undoAll(t, r, r.Redo)
				at++
			case n == 7 && rng.IntN(5) == 0:
				r = restored(t, r)
			case n == 7 && rng.IntN(5) == 0:
				r.retire()
				r.edit(func(tx *crdt.Tx) { revise(rng, tx) })
				r.compact()
				floor, at = at, at+1
				states = append(states[:at], r.View())
			}
			if !reflect.DeepEqual(r.View(), states[at]) {
				t.Fatalf("seed %d, step %d: got %s", seed, step, show(t, r))
			}
			if rng.IntN(4) == 0 {
				checkSplices(t, r, since)
			}
			if _, err := r.At(since); err != nil || rng.IntN(10) == 0 {
				since = r.heads()[0].ID
			}
		}
	}
}

// checkSplices checks that a Diff makes of a text what it is now.
func checkSplices(t *testing.T, r *replica, since commit.ID) {
	t.Helper()
	past, err := r.At(since)
	if errors.Is(err, crdt.ErrBeforeHorizon) {
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	deltas, err := r.Diff(since)
	if err != nil {
		t.Fatal(err)
	}
	was, _ := past.Get("t")
	text, _ := was.(string)
	runes := []rune(text)
	for _, d := range deltas {
		if d.Kind != commit.Text || len(d.Path) != 1 {
			continue
		}
		for _, p := range d.Splices {
			end := p.Pos + len([]rune(p.Old))
			if string(runes[p.Pos:end]) != p.Old {
				t.Fatalf("Diff says that %q was at %d of %q", p.Old, p.Pos, string(runes))
			}
			runes = slices.Replace(runes, p.Pos, end, []rune(p.New)...)
		}
	}
	if now, _ := r.Get("t"); now != nil && now.(string) != string(runes) {
		t.Fatalf("Diff makes %q of a text that is %q", string(runes), now)
	}
}
