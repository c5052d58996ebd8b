package crdt_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func typing(pos int, s string) func(*crdt.Tx) {
	return func(tx *crdt.Tx) { tx.Map("m").Text("t").Insert(pos, s) }
}

func cutting(pos, n int) func(*crdt.Tx) {
	return func(tx *crdt.Tx) { tx.Map("m").Text("t").Delete(pos, n) }
}

func (r *replica) text() string {
	s, _ := r.Get("m", "t")
	text, _ := s.(string)
	return text
}

func wantEverywhere(t *testing.T, text string, team ...*replica) {
	t.Helper()
	sync(t, team...)
	for i, r := range team {
		if r.text() != text {
			t.Errorf("member %d has %q, want %q", i, r.text(), text)
		}
	}
}

func TestAnUndoneDeletionWasNeverMade(t *testing.T) {
	begin := func(text string) (ann, bob *replica) {
		team := group(t, 2)
		team[0].edit(typing(0, text))
		sync(t, team...)
		return team[0], team[1]
	}

	for _, meets := range []bool{false, true} {
		ann, bob := begin("do not pay")
		ann.edit(cutting(3, 4))
		bob.edit(cutting(3, 4))
		if meets {
			sync(t, ann, bob)
		}
		ann.sealAfter(ann.Undo())
		bob.sealAfter(bob.Undo())
		wantEverywhere(t, "do not pay", ann, bob)
	}

	ann, bob := begin("we will sign today")
	ann.edit(cutting(0, 18))
	ann.sealAfter(ann.Undo())
	ann.edit(typing(13, "it "))
	bob.edit(typing(8, "not "))
	wantEverywhere(t, "we will not sign it today", ann, bob)

	// An undone insertion stays away, though it was deleted at the time.
	ann, bob = begin("ac")
	ann.edit(typing(1, "b"))
	sync(t, ann, bob)
	bob.edit(cutting(0, 3))
	sync(t, ann, bob)
	ann.sealAfter(ann.Undo())
	bob.sealAfter(bob.Undo())
	wantEverywhere(t, "ac", ann, bob)
}

func TestTwoUndoneRemovalsLeaveAMap(t *testing.T) {
	team := group(t, 2)
	team[0].edit(func(tx *crdt.Tx) { tx.Map("m").Set("r", 1); typing(0, "text")(tx) })
	sync(t, team...)
	for _, r := range team {
		r.edit(func(tx *crdt.Tx) { tx.Remove("m") })
	}
	sync(t, team...)
	for _, r := range team {
		r.sealAfter(r.Undo())
	}
	for i, r := range team {
		r.sealAfter(r.CorrectUndos(r.pull(team[1-i]).Applied))
	}
	sync(t, team...)
	want(t, team[0], `{"m":{"r":1,"t":"text"}}`)
}

func TestAnUndoKeepsCursorsAndAuthors(t *testing.T) {
	team := group(t, 2)
	ann, bob := team[0], team[1]
	ann.edit(typing(0, "aaaa"))
	sync(t, team...)
	cursor := ann.cursorAt(2, false)
	bob.edit(cutting(1, 3))
	bob.sealAfter(bob.Undo())
	sync(t, team...)

	if pos, err := ann.Find(cursor); pos != 2 || err != nil {
		t.Errorf("the cursor is at %d: %v", pos, err)
	}
	version, err := ann.Version()
	must.Succeed(t, err)
	if by, err := ann.Blame([]string{"m", "t"}, version...); by.Author != commit.AuthorOf(ann.key) || err != nil {
		t.Errorf("the last change is %+v: %v", by, err)
	}
}

// An undo that has not seen the naming of a horizon needs the history before it, and so cancels it.
func TestAnUndoCancelsAHorizonOrCopies(t *testing.T) {
	team := group(t, 2)
	ann, bob := team[0], team[1]
	ann.edit(typing(0, "do not pay"))
	sync(t, team...)
	bob.edit(cutting(3, 4))
	sync(t, team...)
	ann.edit(func(tx *crdt.Tx) { tx.Set("seen", 1) })
	sync(t, team...)
	ann.retire()
	bob.sealAfter(bob.Undo())
	sync(t, team...)
	bob.edit(cutting(3, 4))
	sync(t, team...)
	if _, ok := ann.Horizon(); ok {
		t.Fatal("the horizon has taken effect")
	}

	ann.edit(func(tx *crdt.Tx) { tx.Set("seen", 2) })
	ann.retire()
	sync(t, team...)
	bob.sealAfter(bob.Undo())
	sync(t, team...)
	if ann.compact() == 0 {
		t.Fatal("nothing was compacted")
	}
	wantEverywhere(t, "do not pay", ann, bob, begun(t, 9, ann))
}

func TestTwoUndosAcrossAHorizonCopyAWordOnce(t *testing.T) {
	for _, cuts := range [][2]func(*crdt.Tx){{cutting(3, 4), cutting(3, 4)}, {cutting(0, 7), cutting(3, 7)}} {
		team := group(t, 2)
		team[0].edit(typing(0, "do not pay"))
		sync(t, team...)
		for i, r := range team {
			r.edit(cuts[i])
		}
		cut := []commit.ID{team[0].heads()[0].ID, team[1].heads()[0].ID}
		for _, r := range team {
			sync(t, team...)
			r.edit(func(tx *crdt.Tx) { tx.Set("seen", true) })
		}
		sync(t, team...)
		team[0].retire()
		sync(t, team...)

		for i, r := range team {
			r.sealAfter(r.Revert(cut[i]))
			if commit.IsExtended(r.order[len(r.order)-1]) {
				t.Fatal("an undo has reverted a commit before the horizon")
			}
		}
		for _, i := range []int{0, 1, 0} {
			team[i].sealAfter(team[i].CorrectUndos(team[i].pull(team[1-i]).Applied))
		}
		wantEverywhere(t, "do not pay", team...)
	}
}

func TestAnUndoCancelsAPrivateHorizon(t *testing.T) {
	team := newTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.jot("do not pay")
	gather(team...)
	must.Succeed(t, bob.edit(func(tx *crdt.Tx) { tx.Text("text").Delete(3, 4) }))
	gather(team...)
	must.Succeed(t, ann.edit(func(tx *crdt.Tx) { tx.Set("seen", 1) }))
	gather(team...)
	must.Succeed(t, ann.retire())
	for must.Succeed(t, bob.Undo()); bob.keep(bob.Seal(bob.key, 0)); {
	}
	gather(team...)
	if _, ok := ann.Horizon(); ok {
		t.Fatal("the horizon has taken effect")
	}

	agree(team...)
	must.Succeed(t, ann.compact())
	wantText(t, "do not pay", team...)
}

// A letterEdit is an insertion or deletion of unique letters.
type letterEdit struct {
	letters           string
	inserts, isUndone bool
	last              commit.ID // the edit, or its latest undo or redo
}

// Members undo and redo any of their edits. Each letter must be there exactly if its edits say so, also after restarts.
// Cursors of all versions must stay with their letters through a compaction.
func TestRandomReverts(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 7))
		team := group(t, 1+rng.IntN(3))
		edits := make([][]*letterEdit, len(team))
		cursors := make(map[rune][]crdt.Cursor)
		next := '一'
		for range 40 {
			i := rng.IntN(len(team))
			r := team[i]
			text := []rune(r.text())
			pos := rng.IntN(len(text) + 1)
			if pos < len(text) {
				cursors[text[pos]] = append(cursors[text[pos]], r.cursorAt(pos, false))
			}

			switch x := rng.IntN(10); {
			case x < 2:
				r.pull(team[rng.IntN(len(team))])
			case x < 3:
				r.restart()
			case x < 6 && len(edits[i]) > 0:
				e := edits[i][rng.IntN(len(edits[i]))]
				r.sealAfter(r.Revert(e.last))
				e.last, e.isUndone = r.heads()[0].ID, !e.isUndone
			case x < 8 && pos < len(text):
				cut := text[pos:min(len(text), pos+1+rng.IntN(4))]
				edits[i] = append(edits[i], &letterEdit{letters: string(cut), last: r.edit(cutting(pos, len(cut))).ID})
			default:
				letters := string([]rune{next, next + 1, next + 2})
				next += 3
				edits[i] = append(edits[i], &letterEdit{letters: letters, inserts: true, last: r.edit(typing(pos, letters)).ID})
			}
		}

		sync(t, team...)
		final := team[0].text()
		for letter := '一'; letter < next; letter++ {
			hides := func(e *letterEdit) bool { return e.inserts == e.isUndone && strings.ContainsRune(e.letters, letter) }
			isHidden := slices.ContainsFunc(slices.Concat(edits...), hides)
			if n := strings.Count(final, string(letter)); n > 1 || isHidden != (n == 0) {
				t.Fatalf("seed %d: %c is %d times in %q", seed, letter, n, final)
			}
		}
		checkSnapshots(t, seed, team)

		team[0].edit(func(tx *crdt.Tx) { tx.Set("end", true) })
		for _, stage := range []string{"before", "after"} {
			for pos, letter := range []rune(final) {
				for _, c := range cursors[letter] {
					if got, err := team[0].Find(c); got != pos || err != nil {
						t.Fatalf("seed %d, %s the compaction: the cursor of %c is at %d in %q: %v", seed, stage, letter, got, final, err)
					}
				}
			}
			if stage == "before" {
				compactWithTrail(t, 1000, team...)
			}
		}
	}
}

func checkSnapshots(t *testing.T, seed uint64, team []*replica) {
	t.Helper()
	fresh := join(t, key(9), team[0].ID())
	fresh.pull(team[0])
	first, err := fresh.Snapshot()
	must.Succeed(t, err)
	for i, r := range team {
		if snapshot, err := r.Snapshot(); !bytes.Equal(snapshot, first) || err != nil {
			t.Fatalf("seed %d: member %d has another snapshot than a newcomer: %v", seed, i, err)
		}
	}
}

// restart replaces the document by one that is read from its snapshot.
func (r *replica) restart() {
	r.t.Helper()
	heads := r.heads()
	snapshot, err := r.Snapshot()
	must.Succeed(r.t, err)
	r.Doc, err = crdt.Restore(snapshot, heads, commit.AuthorOf(r.key), r)
	must.Succeed(r.t, err)
}

// Undos in a row, and a long chain of redos, take time in proportion to their number.
func BenchmarkUndosInARow(b *testing.B) {
	for _, keys := range []int{2_000, 20_000} {
		b.Run(fmt.Sprint(keys, " keystrokes"), func(b *testing.B) {
			team := group(b, 2)
			r := team[0]
			for i := range keys {
				r.edit(typing(i, "x"))
			}
			for range 1000 {
				r.edit(cutting(0, 1))
			}
			sync(b, team...)
			r.restart()
			team[1].restart()
			for b.Loop() {
				if err := r.Undo(); !errors.Is(err, crdt.ErrMissing) {
					before := len(r.order)
					r.sealAfter(err)
					team[1].receive(r.order[before:], r.heads()...)
				}
			}
		})
	}
}

// BenchmarkUndoAndRedoAll types a text, undoes all of it and redoes that. The time per keystroke must not grow with their number.
func BenchmarkUndoAndRedoAll(b *testing.B) {
	for _, keys := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(keys, " keystrokes"), func(b *testing.B) {
			for b.Loop() {
				r := group(b, 1)[0]
				for i := range keys {
					r.edit(typing(i/2, "x"))
				}
				for _, step := range []func() error{r.Undo, r.Redo} {
					for range keys {
						r.sealAfter(step())
					}
				}
				if len(r.text()) != keys {
					b.Fatalf("%d of %d keystrokes are back", len(r.text()), keys)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*keys), "µs/keystroke")
		})
	}
}
