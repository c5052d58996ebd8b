package docvalue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Two writers replace, extend and delete parts of a text, words or lines, that do not touch each other.
func TestEditsOfDifferentPartsMerge(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		words := rand.NewZipf(r, 1.2, 8, 5000)
		format := []string{"w%d ", "line %d is old\n", "Paragraph %d is old.\r\n\r\n"}[seed%3]
		parts := make([]string, 10<<r.IntN(9))
		for i := range parts {
			// The residue keeps near parts distinct, or an edit would have two readings.
			parts[i] = fmt.Sprintf(format, words.Uint64()*8+uint64(i%8))
		}
		sides, want := [2][]string{slices.Clone(parts), slices.Clone(parts)}, slices.Clone(parts)
		for i := r.IntN(3); i < len(parts); i += 2 + r.IntN(6) {
			fresh := fmt.Sprintf(format, 1e6+i)
			want[i] = []string{"", fresh, parts[i] + fresh}[r.IntN(3)]
			sides[r.IntN(2)][i] = want[i]
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			ann, bob := newWriters(t)
			ann.edit(strings.Join(parts, ""))
			bob.pull(ann)
			ann.edit(strings.Join(sides[0], ""))
			bob.edit(strings.Join(sides[1], ""))
			ann.pull(bob)
			ann.has(strings.Join(want, ""))
		})
	}
}
