package ranked

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// number is a key that counts its comparisons.
type number struct {
	n        int
	compared *int
}

func (a number) Compare(b number) int {
	*a.compared++
	return cmp.Compare(a.n, b.n)
}

func checkBalance(t *testing.T, n *node[number, int]) {
	if n == nil {
		return
	}
	if l, r := n.left.weight(), n.right.weight(); l > heavy*r || r > heavy*l || n.weight() != l+r {
		t.Fatalf("a node of weight %d has subtrees of %d and %d", n.weight(), l, r)
	}
	checkBalance(t, n.left)
	checkBalance(t, n.right)
}

func TestAgainstGoMap(t *testing.T) {
	rng, key := rand.New(rand.NewPCG(1, 2)), func(n int) number { return number{n, new(int)} }
	var m, old Map[number, int]
	want, wantOld := map[int]int{}, map[int]int{}
	for step := 1; step < 3000; step++ {
		if k := rng.IntN(200); rng.IntN(5) < 2 {
			m = m.Delete(key(k))
			delete(want, k)
		} else {
			m, want[k] = m.Put(key(k), step), step
		}
		checkBalance(t, m.root)
		keys := slices.Sorted(maps.Keys(want))
		i := rng.IntN(len(keys) + 1)
		for k, v := range m.From(i) {
			at, _ := m.At(i)
			if got, _ := m.Get(k); k.n != keys[i] || at.n != k.n || v != want[k.n] || got != v || m.Rank(k) != i {
				t.Fatalf("step %d: entry %d is %d=%d, want %d=%d", step, i, k.n, v, keys[i], want[keys[i]])
			}
			i++
		}
		if i != len(keys) || m.Len() != i {
			t.Fatalf("step %d: %d entries, want %d", step, m.Len(), len(keys))
		}
		if rng.IntN(10) > 0 {
			continue
		}
		for d := range Diff(old, m) {
			if d.Old != wantOld[d.Key.n] || d.Old == d.New {
				t.Fatalf("step %d: difference %+v", step, d)
			}
			if wantOld[d.Key.n] = d.New; d.New == 0 {
				delete(wantOld, d.Key.n)
			}
		}
		if old = m; !maps.Equal(wantOld, want) {
			t.Fatalf("step %d: the differences lead to %v, want %v", step, wantOld, want)
		}
	}
}

func TestDiffSkipsSharedSubtrees(t *testing.T) {
	compared := 0
	m := Sorted(100_000, func(i int) (number, int) { return number{2 * i, &compared}, 1 })
	checkBalance(t, m.root)
	changed := m.Put(number{777, &compared}, 2).Delete(number{100_000, &compared})
	compared = 0
	if got := slices.Collect(Diff(m, changed)); len(got) != 2 || compared > 200 {
		t.Errorf("%d differences after %d comparisons, want 2 after at most 200", len(got), compared)
	}
}
