package crdt_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var twinSeeds = flag.Uint64("twins.seeds", testbed.Size[uint64](10, 20), "histories in which twins are edited, undone, compacted and merged")

// compact has all devices meet, and drop the history of one document.
func compact(all []desk, doc int) {
	meet(all...)
	var members []*replica
	for _, d := range all {
		members = append(members, d[doc])
	}
	first := members[0]
	for len(members) < len(first.Members()) {
		members = append(members, join(first.t, key(byte(len(members)+1)), first.ID()))
		members[len(members)-1].pull(first)
	}

	// The horizon is the newest commit that all have built on.
	agree := func() {
		for _, r := range slices.Concat(members, members[:1]) {
			for _, other := range members {
				r.pull(other)
			}
			b, _, err := r.Agree(r.key, 0)
			if must.Succeed(r.t, err); b.Size() > 0 {
				r.keep(b)
			}
		}
	}
	for range 2 {
		first.retire()
		agree()
	}
	for _, r := range members[:len(all)] {
		r.pull(first)
		r.compact()
		if !r.Compacted() {
			r.t.Fatal("the horizon is not in effect")
		}
	}
}

// lastTwin is the document that most edits go to, and into which nothing is merged.
const lastTwin = 3

// A jotting is a word of a seeded history, with what the users have done to it.
type jotting struct {
	word    string
	dropped int // its deletions that must hold: those in the last twin, if it was written there
	struck  int // the others, and the undo of its insertion, which may miss a copy
	isLast  bool
}

// A twinHistory is some devices that edit a page and its twins.
type twinHistory struct {
	t     *testing.T
	rng   *rand.Rand
	all   []desk
	words []*jotting
	undos map[*replica][]func() // what the next undos of each mean

	isNested  bool // twins are merged into twins too
	compacted map[int]bool
}

func (h *twinHistory) jot(r *replica, doc int) {
	j := &jotting{word: fmt.Sprintf("w%02d", len(h.words)), isLast: doc == lastTwin}
	h.words = append(h.words, j)
	r.jot(j.word)
	h.t.Log("jots", j.word, "in", doc)
	h.undos[r] = append(h.undos[r], func() { j.struck++ })
}

func (h *twinHistory) drop(r *replica, doc int) {
	lines, items := r.words()
	first := h.rng.IntN(len(h.words))
	turn := slices.Concat(h.words[first:], h.words[:first])
	j := turn[max(0, slices.IndexFunc(turn, func(j *jotting) bool { return slices.Contains(lines, j.word) }))]
	if count(lines, j.word) != 1 || count(items, j.word) != 1 {
		return
	}
	deletions := &j.struck
	if j.isLast && doc == lastTwin {
		deletions = &j.dropped
	}
	*deletions++
	r.drop(j.word)
	h.t.Log("drops", j.word, "in", doc)
	h.undos[r] = append(h.undos[r], func() { *deletions-- })
}

func (h *twinHistory) undo(r *replica, doc int) {
	if last := len(h.undos[r]) - 1; last >= 0 {
		h.undos[r][last]()
		h.undos[r] = h.undos[r][:last]
		r.sealAfter(r.Undo())
		h.t.Log("undoes in", doc)
	}
}

func count(list []string, word string) int {
	return len(list) - len(slices.DeleteFunc(slices.Clone(list), func(w string) bool { return w == word }))
}

// check finds lost, damaged and doubled words, and deleted ones that are back. A compaction limits the last two as
// docs/protocols/workspaces.md says.
func (h *twinHistory) check(page *replica) {
	h.t.Helper()
	lines, items := page.words()
	for _, got := range [][]string{lines, items} {
		known := 0
		for _, j := range h.words {
			n := count(got, j.word)
			known += n
			isLost := n == 0 && j.dropped+j.struck == 0
			isSurplus := n > 1 || (n == 1 && j.dropped > 0 && !h.compacted[lastTwin])
			isTraceable := !h.isNested || len(h.compacted) == 0
			if isLost || (isSurplus && isTraceable) {
				h.t.Errorf("%s is there %d times", j.word, n)
			}
		}
		if known != len(got) {
			h.t.Error("a word is damaged")
		}
	}
	if h.t.Failed() {
		h.t.Fatalf("the page has %q and %v", page.lines(), items)
	}
}

// Five devices write, delete and undo in a page and three twins. In half of the histories they merge twins into
// twins too, and in half they compact.
func TestTwinsKeepEditsInRandomHistories(t *testing.T) {
	const devices, docs = 5, lastTwin + 1
	for seed := range *twinSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			h := &twinHistory{t: t, rng: rng, all: desks(t, devices, docs), undos: make(map[*replica][]func()), isNested: seed%2 == 1, compacted: make(map[int]bool)}
			for doc := range docs {
				h.words = append(h.words, &jotting{word: string(rune('a' + doc)), isLast: doc == lastTwin})
			}
			for range 70 {
				who, doc := rng.IntN(devices), min(rng.IntN(docs+2), docs-1)
				d := h.all[who]
				t.Log("device", who)
				switch rng.IntN(16) {
				case 0, 1:
					h.jot(d[doc], doc)
				case 2, 3, 4:
					h.drop(d[doc], doc)
				case 5, 6:
					h.undo(d[doc], doc)
				case 7, 8:
					from := rng.IntN(devices)
					t.Log("fetches", from)
					d.fetch(h.all[from])
				case 9:
					if h.isNested {
						into := 1 + rng.IntN(2)
						t.Log("merges 3 into", into)
						d.merge(into, 3)
					}
				case 10:
					if h.isNested {
						t.Log("merges 2 into 1")
						d.merge(1, 2, 3)
					}
				case 11, 13, 14, 15:
					t.Log("merges all")
					d.merge(0, 1, 2, 3)
				case 12:
					if rng.IntN(3) == 0 && seed%8 >= 4 {
						t.Log("compacts", doc)
						compact(h.all, doc)
						h.compacted[doc] = true
						for _, d := range h.all {
							delete(h.undos, d[doc])
						}
					}
				}
				t.Logf("leaves %q %q %q %q", d[0].lines(), d[1].lines(), d[2].lines(), d[3].lines())
			}

			for _, d := range h.all[:2] {
				meet(h.all...)
				d.merge(0, 1, 2, 3)
				h.check(d[0])
			}
		})
	}
}
