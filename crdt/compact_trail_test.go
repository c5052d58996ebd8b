package crdt_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// sealAfter seals the commits that a call has opened, and returns their size.
func (r *replica) sealAfter(err error) (size int) {
	r.t.Helper()
	for err == nil {
		b, _, sealErr := r.Seal(r.key, 0)
		if sealErr == nil && b.Size() == 0 {
			return size
		}
		r.keep(b)
		size, err = size+b.Size(), sealErr
	}
	r.t.Fatal(err)
	return 0
}

// compactWithTrail compacts the first replica of a team, and returns the size of the trail.
func compactWithTrail(t *testing.T, latest int, team ...*replica) int {
	t.Helper()
	manager := team[0]
	sync(t, team...)
	manager.retire()
	horizon, _, pending := manager.Pending()
	if !pending {
		horizon, _ = manager.Horizon()
	}
	size := manager.sealAfter(manager.LeaveShortTrail(horizon, latest))
	for _, r := range team[1:] {
		sync(t, team...)
		if r.Role(commit.AuthorOf(r.key)) >= commit.Write {
			r.edit(func(tx *crdt.Tx) { tx.Set("seen", true) })
		}
	}
	sync(t, team...)
	if manager.compact() == 0 {
		t.Fatal("nothing was compacted")
	}
	return size
}

func (r *replica) cursorAt(pos int, left bool) crdt.Cursor {
	r.t.Helper()
	c, err := r.Cursor(commit.Text, pos, left, "m", "t")
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// editAndPoint makes a random edit, and returns a cursor from before it, which the edit may store.
func (r *replica) editAndPoint(rng *rand.Rand, storeAs string) crdt.Cursor {
	c := r.cursorAt(0, rng.IntN(2) == 0)
	r.edit(func(tx *crdt.Tx) {
		text := tx.Map("m").Text("t")
		c.Pos = rng.IntN(text.Len() + 1)
		switch pos := rng.IntN(text.Len() + 1); rng.IntN(5) {
		case 0:
			text.Delete(pos, rng.IntN(text.Len()-pos+1))
		case 1:
			text.Delete(max(0, text.Len()-1), min(1, text.Len()))
		default:
			text.Insert(pos, "abcd"[rng.IntN(4):])
		}
		for _, id := range c.Heads {
			switch storeAs {
			case "text":
				tx.Members("stored").Add(fmt.Sprintf("{%q}", id))
			case "bytes":
				tx.List("raw").Insert(0, id[:8])
			}
		}
	})
	return c
}

// A replica with the whole history is the oracle for one that has compacted three times, and for a new member.
func TestCursorsSurviveCompactions(t *testing.T) {
	for seed := range testbed.Size[uint64](6, 24) {
		rng, team := rand.New(rand.NewPCG(seed, 0)), group(t, 3)
		latest := []int{1, 1000}[seed%2]
		var cursors []crdt.Cursor
		for round := range 4 {
			if round > 0 {
				compactWithTrail(t, latest, team...)
			}
			for step := range 25 {
				if round == 1 && step == 10 && seed%3 == 0 {
					team[0].edit(func(tx *crdt.Tx) { tx.Grant(author(3), commit.Read) })
				}
				r, storeAs := team[rng.IntN(3)], []string{"text", "bytes", "", "", ""}[rng.IntN(5)]
				if rng.IntN(3) == 0 || r.Role(commit.AuthorOf(r.key)) < commit.Write {
					r.pull(team[rng.IntN(3)])
					continue
				}
				c := r.editAndPoint(rng, storeAs)
				if stored := storeAs != "" && r != team[2]; stored || latest > 1 {
					cursors = append(cursors, c)
				}
			}
		}
		sync(t, team...)
		newcomer := begun(t, 9, team[0])
		renewed, err := newcomer.Renew(cursors)
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range cursors {
			want, err1 := team[1].Find(c)
			got, err2 := team[0].Find(c)
			joined, err3 := newcomer.Find(renewed[i])
			if err := errors.Join(err1, err2, err3); err != nil || got != want || joined != want {
				t.Fatalf("seed %d: cursor %d is at %d, and at %d for a new member; want %d: %v", seed, i, got, joined, want, err)
			}
		}
	}
}

func TestACompactedCursorFollowsRestoredText(t *testing.T) {
	r := group(t, 1)[0]
	r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Insert(0, "one two three") })
	cursors := []crdt.Cursor{r.cursorAt(5, false), r.cursorAt(5, true)}
	for round := range 3 {
		for range 2 {
			r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Delete(3, 7) })
			r.sealAfter(r.Undo())
		}
		r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Insert(0, ">") })
		compactWithTrail(t, 1000, r)
		for _, c := range cursors {
			if got, err := r.Find(c); err != nil || got != 6+round {
				t.Fatalf("round %d: the cursor is at %d: %v", round, got, err)
			}
		}
	}
}

func TestATrailIsBounded(t *testing.T) {
	r := group(t, 1)[0]
	r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Insert(0, strings.Repeat("x", 200_000)) })
	old := r.cursorAt(150_000, false)
	r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Delete(0, 200_000) })
	r.sealAfter(r.Undo())
	compactWithTrail(t, 100, r) // in several pieces
	if got, err := r.Find(old); err != nil || got != old.Pos {
		t.Fatalf("the cursor is at %d: %v", got, err)
	}
	var sizes []int
	for range 4 {
		for i := range 200 {
			r.edit(func(tx *crdt.Tx) { tx.Map("m").Text("t").Insert(i, "y") })
		}
		sizes = append(sizes, compactWithTrail(t, 100, r))
	}
	if slices.Max(sizes) > 2000 {
		t.Errorf("trails of 100 keystrokes take %d bytes", sizes)
	}
	if _, err := r.Find(old); !errors.Is(err, crdt.ErrBeforeHorizon) {
		t.Errorf("a cursor beyond the trail: %v", err)
	}
}
