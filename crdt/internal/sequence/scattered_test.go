package sequence_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	first = flag.Uint64("scattered.first", 0, "the first seed of histories with scattered edits")
	edits = flag.Int("scattered.edits", testbed.Size(12_000, 50_000), "how many scattered edits in all")
)

// correct puts n letters here and there into a part of a text.
func correct(from, size, n int, letter string) []patch {
	var patches []patch
	for i := range n {
		patches = append(patches, patch{pos: from + i*7919%(size+i), inserted: letter})
	}
	return patches
}

// Two people correct a paragraph each, here and there, while they are apart. Both paragraphs are
// then as their authors have them.
func TestApart(t *testing.T) {
	const size = 10000
	for _, n := range []int{100, 200, 400, 1000, 4000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			d := new(doc)
			first := d.commit(name{"ann", 0}, nil, patch{inserted: strings.Repeat("a", size) + strings.Repeat("b", size)})
			d.commit(name{"ann", 1}, []int{first}, correct(0, size, n, "A")...)
			d.merge()
			ann := string(d.text[:size+n])
			d.commit(name{"bob", 0}, []int{first}, correct(size, size, n, "B")...)
			d.merge()
			if err := d.seq.Check(); err != nil {
				t.Error(err)
			}
			bob := new(doc)
			bob.commit(name{"bob", 0}, nil, patch{inserted: strings.Repeat("b", size)})
			bob.commit(name{"bob", 1}, []int{0}, correct(0, size, n, "B")...)
			bob.merge()
			if got, want := string(d.text), ann+string(bob.text); got != want {
				t.Error("the paragraphs are not as their authors have them")
			}
		})
	}
}

// authoring is a history of scattered edits that is being made.
type authoring struct {
	rng   *rand.Rand
	crowd crowd
	story story
	tips  [][]int
	edits int
	// How much of the edits is typed on from where the last one was, and in how small a part of
	// the text they are.
	typed, narrow float64
}

// scatter makes a history of two to five authors, with about so many edits, and tells what the
// text is in the end.
func scatter(rng *rand.Rand, size int) (story, string) {
	people := 2 + rng.IntN(4)
	a := authoring{rng: rng, tips: make([][]int, people), typed: rng.Float64() * rng.Float64(), narrow: math.Pow(10, -3*rng.Float64())}
	a.crowd.pages = make([]page, people)
	a.commit(0, []patch{a.insert(0, 0, rng.IntN(2*size))})
	for who := range people {
		if who > 0 && rng.IntN(8) > 0 {
			a.read(who, 0)
		}
	}
	longest := 1 + size/(2+rng.IntN(200))
	for a.edits < size {
		who := rng.IntN(people)
		if other := rng.IntN(people); other != who && rng.IntN(3) == 0 {
			a.read(who, other)
		}
		a.commit(who, a.patches(who, 1+rng.IntN(longest)))
	}
	for who := 1; who < people; who++ {
		a.crowd.read(0, who)
	}
	return a.story, a.crowd.text(0)
}

func (a *authoring) commit(who int, patches []patch) {
	by := name{string(rune('a' + who)), len(a.story)}
	a.story = append(a.story, chapter{commit{name: by, patches: patches}, a.tips[who]})
	a.tips[who] = []int{len(a.story) - 1}
}

// read lets an author know what another one knows.
func (a *authoring) read(who, other int) {
	a.crowd.read(who, other)
	tips := slices.Concat(a.tips[who], a.tips[other])
	slices.Sort(tips)
	a.tips[who] = slices.Compact(tips)
}

// patches makes n edits of an author.
func (a *authoring) patches(who, n int) []patch {
	var patches []patch
	page, pos := &a.crowd.pages[who], 0
	around := a.rng.Float64()
	for range n {
		if a.rng.Float64() >= a.typed {
			pos = int((around + a.narrow*a.rng.Float64()) * float64(page.shown+1))
		}
		pos %= page.shown + 1
		count := 1 + a.rng.IntN(3)
		if a.rng.IntN(200) == 0 {
			count = a.rng.IntN(300)
		}
		if a.rng.IntN(5) < 3 {
			patches = append(patches, a.insert(who, pos, count))
			pos += count
			continue
		}
		count = min(count, page.shown-pos)
		a.crowd.delete(who, pos, count)
		patches = append(patches, patch{pos: pos, deleted: count})
		pos = max(0, pos-a.rng.IntN(2)) // as backspace does, or the other key
	}
	a.edits += n
	return patches
}

func (a *authoring) insert(who, pos, n int) patch {
	by := name{string(rune('a' + who)), len(a.story)}
	text := make([]rune, n)
	for i := range text {
		text[i] = rune('a' + a.rng.IntN(26))
		a.crowd.insert(who, pos+i, text[i], by)
	}
	return patch{pos: pos, inserted: string(text)}
}

// Texts with thousands of edits here and there, by people who have not seen each other's, read as
// the definition of the order says, whatever order they are merged in.
func TestScattered(t *testing.T) {
	seed, done := *first, 0
	for ; done < *edits; seed++ {
		rng := rand.New(rand.NewPCG(seed, 5))
		size := min(int(math.Pow(10, 3+2*rng.Float64())), *edits/4)
		s, want := scatter(rng, size)
		done += size
		for _, h := range []story{s, s.shuffle(rng)} {
			d := h.tell(rng, rng.Float64()*rng.Float64())
			if string(d.text) != want || d.seq.Len() != len(d.text) {
				t.Fatalf("seed %d, %d edits in %d commits: got %d letters of length %d, want %d", seed, size, len(s), len(d.text), d.seq.Len(), len(want))
			}
			if err := d.seq.Check(); err != nil {
				t.Fatalf("seed %d, %d edits in %d commits: %v", seed, size, len(s), err)
			}
		}
	}
	t.Logf("%d edits in %d histories", done, seed-*first)
}
