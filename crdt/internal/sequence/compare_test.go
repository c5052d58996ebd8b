package sequence_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// forgiving is a Judge by whom some commits have no effect in the end, as if they were undone.
type forgiving struct {
	*doc
	void []int
}

func (f forgiving) Voids() bool { return true }

func (f forgiving) Void(version []int) []int {
	list := f.doc.Void(version)
	if slices.Equal(version, f.graph.Heads()) {
		list = append(list, f.void...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// What a text was at any version, and what it would be without some commits, is as the oracle says,
// to the letters that are gone.
func TestParts(t *testing.T) {
	for seed := range uint64(1500) {
		rng := rand.New(rand.NewPCG(seed, 6))
		s := invent(rng, 5+int(seed)/40)
		d := s.tell(rng, 0.3)
		o := s.oracle()
		heads := d.graph.Heads()
		version, f := heads, forgiving{doc: d}
		if seed%2 == 0 {
			version = o.graph.Reduce([]int{rng.IntN(len(s)), rng.IntN(len(s))})
		} else {
			f.void = []int{rng.IntN(len(s))}
		}
		first := rng.IntN(len(s)) // at most that of which all before is in the version, and judged alike
		for c := range s {
			if !o.graph.Contains(version, c) || slices.Contains(d.Void(heads), c) || slices.Contains(f.Void(version), c) {
				first = min(first, c)
			}
		}
		var want []rune
		for _, l := range o.visible(version, f.Void(version)) {
			want = append(want, l.char)
		}
		got, at := former(d, d.seq.Parts(&d.graph, d, f, version, first))
		if string(got) != string(want) || at != len(d.text) {
			t.Fatalf("seed %d: at %v without %v: got %q, want %q, of %q:%v", seed, version, f.void, string(got), string(want), string(d.text), s)
		}
	}
}

// former is a text as parts say that it was, and how much they say that there is.
func former(d *doc, parts []sequence.Part) (text []rune, now int) {
	for _, p := range parts {
		if p.Was && p.Is {
			text = append(text, d.text[now:now+p.N]...)
		} else if p.Was {
			text = append(text, d.ever[p.First:p.First+p.N]...)
		}
		if p.Is {
			now += p.N
		}
	}
	return text, now
}
