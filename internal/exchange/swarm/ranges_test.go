package swarm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
)

// Sets from empty to full have the same leaves as their ranges, across word boundaries too.
func TestRangesOfSets(t *testing.T) {
	const n = 256
	rng := rand.New(rand.NewPCG(1, 2))
	for percent := range 101 {
		set, numbers := leafset.New(n), []int(nil)
		for i := range n {
			if rng.IntN(100) < percent {
				set.Add(i)
				numbers = append(numbers, i)
			}
		}
		list := rangesOfSet(set)
		if want := rangesOf(numbers); !slices.Equal(list, want) {
			t.Fatalf("got %v, want %v", list, want)
		}
		for i := range n {
			if frame.InRanges(list, i) != set.Has(i) {
				t.Fatalf("%v and its set disagree on leaf %d", list, i)
			}
		}
	}
}
