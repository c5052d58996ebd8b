package rope_test

import (
	"flag"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/internal/rope"
)

var (
	first = flag.Uint64("rope.first", 0, "the first seed of long texts")
	edits = flag.Int("rope.edits", 100_000, "how many edits here and there in all of them")
)

// A long text that is edited here and there, and not where the last edit was, is what a slice of code
// points is; also when it shrinks to nothing and grows again.
func TestScatteredEdits(t *testing.T) {
	seed, done := *first, 0
	for ; done < *edits; seed++ {
		rng := rand.New(rand.NewPCG(seed, 2))
		var r rope.Rope
		want := randomText(rng, rng.IntN(300_000))
		r.Insert(0, []byte(string(want)))
		size := 5_000 + rng.IntN(20_000)
		tide := 0.5
		for i := range size {
			if i%2000 == 0 {
				tide = rng.Float64()
			}
			at := rng.IntN(len(want) + 1)
			if rng.Float64() < tide {
				text := randomText(rng, 1+rng.IntN(20))
				r.Insert(at, []byte(string(text)))
				want = slices.Insert(want, at, text...)
			} else {
				n := min(len(want)-at, 1+rng.IntN(1+min(len(want)/50, 5000)))
				r.Delete(at, n)
				want = slices.Delete(want, at, at+n)
			}
			if i%1000 == 0 {
				check(t, rng, &r, want)
			}
		}
		check(t, rng, &r, want)
		done += size
	}
	t.Logf("%d edits in %d texts", done, seed-*first)
}
