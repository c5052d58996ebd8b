package crdt_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A desk is one device's replicas of a page, which comes first, and of its twins.
type desk []*replica

// desks gives some devices the same documents. The page has the word "a", the first twin "b", and so on.
func desks(t *testing.T, devices, docs int) []desk {
	all := make([]desk, devices)
	for doc := range docs {
		replicas := group(t, devices+doc) // further members give it another ID
		replicas[0].jot(string(rune('a' + doc)))
		sync(t, replicas...)
		for i := range all {
			all[i] = append(all[i], replicas[i])
		}
	}
	return all
}

// jot puts a word at the start of a text and a list, and counts it in both kinds of counter.
func (r *replica) jot(word string) {
	r.edit(func(tx *crdt.Tx) {
		tx.Text("text").Insert(0, word+"\n")
		tx.List("list").Insert(0, word)
		tx.Counter("count").Add(1)
		tx.GrowCounter("grown").Add(1)
	})
}

// drop deletes a word from the text and the list.
func (r *replica) drop(word string) {
	v := r.View()
	r.edit(func(tx *crdt.Tx) {
		tx.Text("text").Delete(strings.Index("\n"+r.lines(), "\n"+word+"\n"), len(word)+1)
		tx.List("list").Delete(slices.Index(v["list"].([]any), any(word)), 1)
	})
}

func (r *replica) lines() string {
	text, _ := r.View()["text"].(string)
	return text
}

// words returns those of the text and of the list, sorted.
func (r *replica) words() (lines, items []string) {
	values, _ := r.View()["list"].([]any)
	list := strings.Trim(fmt.Sprint(values), "[]")
	return slices.Sorted(strings.FieldsSeq(r.lines())), slices.Sorted(strings.FieldsSeq(list))
}

// hasOnce checks that a document has these words, in any order, and has counted each once.
func (r *replica) hasOnce(words ...string) {
	r.t.Helper()
	v := r.View()
	lines, items := r.words()
	if n := int64(len(words)); !slices.Equal(lines, words) || !slices.Equal(items, words) || v["count"] != n || v["grown"] != n {
		r.t.Fatalf("the page has %q, %v, %v and %v, want %v", v["text"], v["list"], v["count"], v["grown"], words)
	}
}

// correct seals the open edits, and then the corrections that they and some arrivals call for.
func (r *replica) correct(applied []block.Block) {
	for {
		b, _, err := r.Seal(r.key, 0)
		switch must.Succeed(r.t, err); {
		case b.Size() > 0:
			r.keep(b)
		case r.CrossesUndo(applied):
			must.Succeed(r.t, r.CorrectUndos(applied))
			applied = nil
		default:
			return
		}
	}
}

// merge does what a workspace does: it brings the twins up to date, and then gives a document what it lacks of them.
func (d desk) merge(into int, twins ...int) {
	for i, twin := range slices.Backward(twins) {
		isForeign := func(third int) bool { return !inspect.HasMerged(d[twin].Doc, d[third].ID()) }
		d.absorb(twin, slices.DeleteFunc(slices.Clone(twins[i+1:]), isForeign)...)
	}
	d.absorb(into, twins...)
}

func (d desk) absorb(into int, twins ...int) {
	for i := range twins {
		for _, twin := range slices.Concat(twins[i:i+1], twins[:i+1]) {
			must.Get(d[into].Absorb(d[twin].Doc))
			d[into].correct(nil)
		}
	}
}

func (d desk) fetch(others ...desk) {
	for _, other := range others {
		for doc, r := range d {
			r.correct(r.pull(other[doc]).Applied)
		}
	}
}

func meet(all ...desk) {
	for range 3 { // for the edits, their corrections, and those of the corrections
		for _, d := range all {
			d.fetch(all...)
		}
	}
}

func TestAGrowOnlyCounterIsMergedOnce(t *testing.T) {
	all := desks(t, 3, 2)
	ann, bob, cem := all[0], all[1], all[2]
	ann.merge(0, 1)
	bob.merge(0, 1)
	meet(all...)

	// Both take the excess back at once, and each has seen an addition that the other has not.
	ann[0].jot("x")
	bob[0].jot("y")
	ann.merge(0, 1)
	bob.merge(0, 1)
	ann[0].hasOnce("a", "b", "x")
	cem[0].jot("z")
	meet(all...)
	cem.merge(0, 1)
	cem[0].hasOnce("a", "b", "x", "y", "z")
}

func TestAnyWriterWithdrawsALostMerge(t *testing.T) {
	all := desks(t, 4, 2)
	ann, bob, cem, dan := all[0], all[1], all[2], all[3]
	ann[1].jot("x")
	bob[1].jot("y")
	ann.merge(0, 1)
	bob.merge(0, 1)
	for _, d := range []desk{cem, dan} {
		d.fetch(ann, bob)
		d.merge(0, 1)
		d[0].hasOnce("a", "b", "x", "y")
	}

	meet(cem, dan)
	cem.merge(0, 1)
	cem[0].hasOnce("a", "b", "x", "y")
	for _, d := range []desk{ann, bob} {
		d.fetch(cem)
		d[0].hasOnce("a", "b", "x", "y")
	}
}

func TestAWithdrawalBringsNoRemovedCounterBack(t *testing.T) {
	all := desks(t, 3, 2)
	ann, bob, cem := all[0], all[1], all[2]
	ann.merge(0, 1)
	bob.merge(0, 1)
	cem.fetch(ann, bob)
	cem[0].edit(func(tx *crdt.Tx) { tx.Remove("count"); tx.Remove("grown") })
	cem.merge(0, 1)
	meet(all...)
	cem.merge(0, 1)
	if v := cem[0].View(); v["count"] != nil || v["grown"] != nil {
		t.Errorf("the counters are back with %v and %v", v["count"], v["grown"])
	}
}

func TestATwinOfTwoTwinsCountsOnce(t *testing.T) {
	for _, order := range [][]int{{1, 2, 3}, {2, 1, 3}} {
		all := desks(t, 2, 4)
		ann, bob := all[0], all[1]
		ann.merge(1, 3)
		bob[3].jot("x")
		bob.merge(2, 3)
		meet(all...)
		ann.merge(0, order...)
		ann[0].hasOnce("a", "b", "c", "d", "x")

		bob[3].jot("y")
		bob.merge(1, 3)
		bob.merge(2, 3)
		meet(all...)
		ann.merge(0, order...)
		ann[0].hasOnce("a", "b", "c", "d", "x", "y")
	}
}

// The history of a twin does not show the text of a third if it is compacted, or if a further twin has passed that on.
func TestAThirdTwinCountsOnceWithoutItsHistory(t *testing.T) {
	for name, merge := range map[string]func(all []desk){
		"compacted": func(all []desk) {
			all[0].merge(2, 4)
			compact(all, 1)
			compact(all, 2)
		},
		"passed on": func(all []desk) {
			all[0].merge(3, 4)
			all[0].merge(2, 3)
		},
	} {
		for _, order := range [][]int{{1, 2, 3, 4}, {2, 1, 3, 4}} {
			t.Run(fmt.Sprint(name, order), func(t *testing.T) {
				all := desks(t, 2, 5)
				ann, bob := all[0], all[1]
				bob[4].jot("x")
				bob.merge(1, 4)
				merge(all)
				meet(all...)
				ann.merge(0, order...)
				ann[0].hasOnce("a", "b", "c", "d", "e", "x")

				ann[4].drop("e")
				ann.merge(0, order...)
				if lines, items := ann[0].words(); strings.Join(lines, "") != "abcdx" || !slices.Equal(lines, items) {
					t.Errorf("the page has %v and %v", lines, items)
				}
			})
		}
	}
}

// The page's text equals the twin's only since both have merged a third document. One of these merges is withdrawn.
func TestAnEqualTextOfAThirdTwinStays(t *testing.T) {
	ann := desks(t, 1, 3)[0]
	for _, r := range ann[:2] {
		r.edit(func(tx *crdt.Tx) { tx.Remove("text") })
	}
	ann.merge(0, 2)
	ann.merge(1, 2)
	ann.merge(0, 1, 2)
	if text := ann[0].View()["text"]; text != "c\n" {
		t.Errorf("the page has %q", text)
	}
}

// Bob's merges lose to Ann's, which has read other lines. Dan's continue Bob's.
func TestEditsOfALostMerge(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(bob, dan desk)
		want string
	}{
		"a deletion holds": {func(bob, _ desk) { bob[0].drop("b") }, "a buy:eggs buy:milk x y"},
		"it spares a similar line": {func(bob, _ desk) {
			bob[1].jot("buy:oil")
			bob.merge(0, 1)
			bob[0].drop("buy:oil")
		}, "a b buy:eggs buy:milk x y"},
		"typed text is moved once": {func(bob, dan desk) {
			dan.fetch(bob)
			dan[1].jot("d")
			dan.merge(0, 1)
			dan[0].edit(func(tx *crdt.Tx) { tx.Text("text").Insert(0, "typed\n"); tx.List("list").Insert(0, "typed") })
			bob.fetch(dan)
		}, "a b buy:eggs buy:milk d typed x y"},
	} {
		t.Run(name, func(t *testing.T) {
			all := desks(t, 3, 2)
			ann, bob, dan := all[1], all[2], all[0] // so that Ann's passage goes first, and typed text must move
			for _, word := range []string{"x", "y", "buy:eggs"} {
				ann[1].jot(word)
			}
			ann.merge(0, 1)
			bob[1].jot("buy:milk")
			bob.merge(0, 1)
			c.edit(bob, dan)

			bob.fetch(ann)
			dan.fetch(ann)
			meet(all...)
			bob.merge(0, 1)
			meet(all...)
			if lines, items := ann[0].words(); strings.Join(lines, " ") != c.want || !slices.Equal(lines, items) {
				t.Errorf("the page has %v and %v, want %s", lines, items, c.want)
			}
		})
	}
}

// A user deletes a word from a merge that loses, and undoes that once the withdrawal has repeated the deletion.
func TestAnUndoneDeletionOutlastsAWithdrawal(t *testing.T) {
	for _, user := range []int{1, 2} { // the merge's author, and another
		all := desks(t, 3, 2)
		ann, bob := all[0], all[1]
		ann[1].jot("x")
		ann.merge(0, 1)
		bob.merge(0, 1)
		all[user].fetch(bob)
		all[user][0].drop("b")
		meet(all...)

		all[user][0].sealAfter(all[user][0].Undo())
		meet(all...)
		bob.merge(0, 1)
		meet(all...)
		ann[0].hasOnce("a", "b", "x")
	}
}

// Bob merges some edits of the twin, and undoes them there. His merge loses to Ann's, which has not read them.
func TestAnUndoInTheTwinReachesALostMerge(t *testing.T) {
	all := desks(t, 2, 2)
	ann, bob := all[0], all[1]
	ann[1].edit(func(tx *crdt.Tx) { tx.Members("tags").Add("old"); tx.Set("title", "plan") })
	ann.merge(0, 1)
	meet(all...)

	bob[1].drop("b")
	bob[1].edit(func(tx *crdt.Tx) {
		tx.Members("tags").Remove("old")
		tx.Members("tags").Add("new")
		tx.Members("more").Add("new")
		tx.Remove("title")
	})
	bob.merge(0, 1)
	for _, word := range []string{"x", "y", "z"} {
		ann[1].jot(word)
	}
	ann.merge(0, 1)
	for range 2 {
		bob[1].sealAfter(bob[1].Undo())
	}

	for range 2 { // both settle it at once
		meet(all...)
		ann.merge(0, 1)
		bob.merge(0, 1)
		ann[0].hasOnce("a", "b", "x", "y", "z")
		if v := ann[0].View(); fmt.Sprint(v["tags"], v["more"], " ", v["title"]) != "[old] <nil> plan" {
			t.Fatalf("the page has %v", v)
		}
	}
}

// The twin's new line has letters of the one that both have deleted.
func TestALineInThePlaceOfADeletedOneIsWhole(t *testing.T) {
	for _, deleter := range []int{0, 1} { // the merge sees the deletion, or is concurrent with it
		all := desks(t, 2, 2)
		ann := all[0]
		ann[1].jot("buy:eggs")
		ann.merge(0, 1)
		meet(all...)
		all[deleter][0].drop("buy:eggs")
		ann[1].drop("buy:eggs")
		ann[1].jot("buy:milk")
		ann.merge(0, 1)
		meet(all...)
		if text := ann[0].lines(); text != "buy:milk\nb\na\n" {
			t.Errorf("the page has %q", text)
		}
	}
}

// Four devices edit four documents, merge them and meet in pairs. One must then get the page right alone, and the others keep it so.
func TestTwinsCountOnceInRandomHistories(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			all := desks(t, 4, 4)
			words := []string{"a", "b", "c", "d"}
			for step := range 30 {
				switch d := all[rng.IntN(4)]; rng.IntN(7) {
				case 0, 1:
					words = append(words, fmt.Sprintf("w%02d", step))
					d[rng.IntN(4)].jot(words[len(words)-1])
				case 2, 3:
					d.fetch(all[rng.IntN(4)])
				case 4:
					d.merge(1+rng.IntN(2), 3)
				case 5:
					d.merge(0, 1+rng.IntN(2), 3)
				case 6:
					d.merge(0, 1, 2, 3)
				}
			}

			all[0].fetch(all...)
			all[0].merge(0, 1, 2, 3)
			all[0][0].hasOnce(words...)

			meet(all...)
			all[1].merge(0, 1, 2, 3)
			all[1][0].hasOnce(words...)
		})
	}
}
