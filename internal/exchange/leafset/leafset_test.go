package leafset_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
)

// random returns a set, and the same as a sorted list.
func random(r *rand.Rand, size int) (s leafset.Set, list []int) {
	s = leafset.New(size)
	share := math.Pow(r.Float64(), 3) // often sparse, so that some sets are disjoint
	for i := range size {
		s.Add(i)
		if r.Float64() < share {
			list = append(list, i)
		} else {
			s.Remove(i)
		}
	}
	return s, list
}

func TestAgainstLists(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		size := []int{0, 1, 63, 64, 65, 200}[seed%6]
		a, inA := random(r, size)
		b, inB := random(r, size)
		expect := func(name string, s leafset.Set, want []int) {
			t.Helper()
			isAbsent := func(i int) bool { return !s.Has(i) }
			if got := slices.Collect(s.All()); !slices.Equal(got, want) || s.Count() != len(want) || slices.ContainsFunc(want, isAbsent) {
				t.Fatalf("seed %d: %s is %v with a count of %d, want %v", seed, name, got, s.Count(), want)
			}
		}
		expect("the set", a, inA)

		onlyA := slices.DeleteFunc(slices.Clone(inA), func(i int) bool { return slices.Contains(inB, i) })
		if b.Lacks(a) != (len(onlyA) > 0) || a.Overlaps(b) != (len(onlyA) < len(inA)) {
			t.Fatalf("seed %d: Lacks is %t and Overlaps is %t for %v and %v", seed, b.Lacks(a), a.Overlaps(b), inB, inA)
		}
		a.RemoveAll(b)
		expect("the difference", a, onlyA)
		a.AddAll(b)
		expect("the union", a, slices.Sorted(slices.Values(append(onlyA, inB...))))
	}
}

func TestAllPermitsRemovalAndABreak(t *testing.T) {
	s := leafset.New(130)
	for _, i := range []int{0, 63, 64, 65, 129} {
		s.Add(i)
	}
	for i := range s.All() {
		s.Remove(i)
		if i == 64 {
			break
		}
	}
	if got := slices.Collect(s.All()); !slices.Equal(got, []int{65, 129}) || s.Has(64) {
		t.Errorf("%v are left", got)
	}
}

func TestBelow(t *testing.T) {
	for n, want := range map[int]uint64{-70: 0, 0: 0, 1: 1, 63: math.MaxInt64, 64: math.MaxUint64, 1000: math.MaxUint64} {
		if got := leafset.Below(n); got != want {
			t.Errorf("Below(%d) is %#x, want %#x", n, got, want)
		}
	}
}
