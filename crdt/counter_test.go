package crdt_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A counter beyond what an int64 holds is the nearest one, and comes back when as much is taken away:
// in whatever order commits come, after a snapshot, and for whoever begins at a horizon.
func TestCounterBeyondInt64(t *testing.T) {
	for _, c := range []struct {
		name string
		add  [][]int64 // in the Updates of each author
		want int64
		grow bool
	}{
		{"grows", [][]int64{{math.MaxInt64, 5}}, math.MaxInt64, true},
		{"grows by many", [][]int64{{math.MaxInt64}, {math.MaxInt64, 7}, {math.MaxInt64}}, math.MaxInt64, true},
		{"falls", [][]int64{{math.MinInt64, -1}, {-3}}, math.MinInt64, false},
		{"comes back", [][]int64{{math.MaxInt64, 10}, {-11}}, math.MaxInt64 - 1, false},
		{"both ways", [][]int64{{math.MaxInt64, math.MaxInt64}, {math.MinInt64, math.MinInt64}, {1}}, -1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := group(t, len(c.add))
			counter := func(k crdt.Keys) crdt.Counter {
				if c.grow {
					return k.GrowCounter("n")
				}
				return k.Counter("n")
			}
			for i := range r {
				for _, n := range c.add[i] {
					r[i].edit(func(tx *crdt.Tx) { counter(tx.Keys).Add(n) })
				}
			}
			for range 3 {
				rand.Shuffle(len(r), func(i, k int) { r[i], r[k] = r[k], r[i] })
				sync(t, r...)
			}
			json := fmt.Sprintf(`{"n":%d}`, c.want)
			for _, one := range append(r, restored(t, r[0])) {
				want(t, one, json)
			}
			equal(t, r...)
			r[0].edit(func(tx *crdt.Tx) {
				for _, author := range c.add { // the same in one commit
					for _, n := range author {
						counter(tx.Map("again")).Add(n)
					}
				}
				if got := counter(tx.Map("again")).Value(); got != c.want {
					t.Errorf("a Tx reads %d, want %d", got, c.want)
				}
			})
			want(t, r[0], fmt.Sprintf(`{"again":%s,"n":%d}`, json, c.want))
			undo(t, r[0], r[0].Undo)
			undo(t, r[0], r[0].Redo)
			undo(t, r[0], r[0].Undo)
			want(t, r[0], json)
		})
	}
}

// What was added last is taken away by Undo, though nobody can see how much there is.
func TestUndoCounterBeyondInt64(t *testing.T) {
	r := group(t, 1)[0]
	for _, kind := range []commit.Kind{commit.Counter, commit.GrowCounter} {
		add := func(n int64) {
			r.edit(func(tx *crdt.Tx) {
				if kind == commit.Counter {
					tx.Counter("n").Add(n)
				} else {
					tx.GrowCounter("n").Add(n)
				}
			})
		}
		add(math.MaxInt64 - 2)
		add(5)
		add(math.MaxInt64)
		for _, n := range []int64{math.MaxInt64, math.MaxInt64 - 2} {
			undo(t, r, r.Undo)
			want(t, r, fmt.Sprintf(`{"n":%d}`, n))
		}
		undo(t, r, r.Undo)
		want(t, r, `{}`)
	}
}

// A horizon keeps the whole sum.
func TestFoldCounterBeyondInt64(t *testing.T) {
	r := group(t, 1)[0]
	r.edit(func(tx *crdt.Tx) { tx.Counter("n").Add(math.MaxInt64) })
	r.edit(func(tx *crdt.Tx) { tx.Counter("n").Add(9) })
	r.retire()
	r.edit(func(tx *crdt.Tx) { tx.Set("k", 1) })
	if r.compact() == 0 {
		t.Fatal("nothing was forgotten")
	}
	r.edit(func(tx *crdt.Tx) { tx.Counter("n").Add(-10) })
	want(t, r, fmt.Sprintf(`{"k":1,"n":%d}`, int64(math.MaxInt64-1)))
}
