package sequence

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestOwnersMatchAPlainSlice(t *testing.T) {
	const size = 8 * pageSize
	random := rand.New(rand.NewPCG(1, 2))
	want := slices.Repeat([]int32{none}, size)
	var got owners
	for item := range int32(300) {
		first := random.Int32N(size)
		n := random.Int32N(size-first+1) >> random.IntN(8)
		got.set(first, n, item)
		fill(want[first:first+n], item)
		for e := range int32(size) {
			if got.of(e) != want[e] {
				t.Fatalf("after item %d, element %d belongs to %d, want %d", item, e, got.of(e), want[e])
			}
		}
	}
}
