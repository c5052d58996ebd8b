package holders

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/content/dag"
)

func TestShareIndexFindsExactlyTheDAGsWithABlock(t *testing.T) {
	const blocks = 6
	rng := rand.New(rand.NewPCG(1, 2))
	dags := []*ticketDAG{{}, {}, {}, {}}
	var index shareIndex
	for step := range 1000 {
		d, reached := dags[rng.IntN(len(dags))], new(dag.Set)
		for range rng.IntN(blocks) {
			reached.Visit(numbered(rng.IntN(blocks)).Root)
		}
		index.remove(d)
		index.add(d, slices.Collect(reached.Keys()))
		d.blocks.Store(reached)

		for n := range blocks {
			c := numbered(n).Root
			got, want := make(map[*ticketDAG]int), make(map[*ticketDAG]int)
			for d := range index.reaching(c) {
				got[d]++
			}
			for _, d := range dags {
				if d.has(c) {
					want[d]++
				}
			}
			if !maps.Equal(got, want) {
				t.Fatalf("step %d, block %d: got %v, want %v", step, n, got, want)
			}
		}
	}
}
