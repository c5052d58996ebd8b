package crdt_test

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

var counterSeeds = flag.Uint64("counter.seeds", 200, "the number of histories that undo edits of a counter")

// A counting is an addition to a counter, or its removal.
type counting struct {
	amount   int64 // 0 for a removal
	seen     map[*counting]bool
	isUndone bool
}

// A counterUser remembers what it has seen, and what it can undo and redo.
type counterUser struct {
	*replica
	seen         map[*counting]bool
	done, undone []*counting
}

func (u *counterUser) count(kind commit.Kind, amount int64) *counting {
	u.edit(func(tx *crdt.Tx) {
		switch {
		case amount == 0:
			tx.Remove("m")
		case kind == commit.Counter:
			tx.Map("m").Counter("c").Add(amount)
		default:
			tx.Map("m").GrowCounter("c").Add(amount)
		}
	})
	c := &counting{amount: amount, seen: maps.Clone(u.seen)}
	u.seen[c] = true
	u.done, u.undone = append(u.done, c), nil
	return c
}

// flip undoes or redoes the last of a stack.
func (u *counterUser) flip(revert func() error, from, to *[]*counting) {
	c := (*from)[len(*from)-1]
	*from, *to = (*from)[:len(*from)-1], append(*to, c)
	c.isUndone = !c.isUndone
	u.sealAfter(revert())
}

func (u *counterUser) catchUp(from *counterUser) (hasNews bool) {
	maps.Copy(u.seen, from.seen)
	applied := u.pull(from.replica).Applied
	if u.CrossesUndo(applied) {
		u.sealAfter(u.CorrectUndos(applied))
	}
	return len(applied) > 0
}

func (u *counterUser) total() int64 {
	value, _ := u.Get("m", "c")
	total, _ := value.(int64)
	return total
}

// standingTotal sums the additions that are not undone, nor seen by a removal that is not.
func standingTotal(all []*counting) (total int64) {
	for _, c := range all {
		removes := func(r *counting) bool { return r.amount == 0 && !r.isUndone && r.seen[c] }
		if !c.isUndone && !slices.ContainsFunc(all, removes) {
			total += c.amount
		}
	}
	return total
}

func TestUndoneEditsOfACounterWereNeverMade(t *testing.T) {
	for seed := range *counterSeeds {
		random := rand.New(rand.NewPCG(seed, 0))
		kind := []commit.Kind{commit.Counter, commit.GrowCounter}[seed%2]
		var users []*counterUser
		for _, r := range group(t, 3) {
			users = append(users, &counterUser{replica: r, seen: make(map[*counting]bool)})
		}

		var all []*counting
		for step := range 30 {
			switch u, x := users[random.IntN(3)], random.IntN(10); {
			case x < 3:
				u.catchUp(users[random.IntN(3)])
			case x < 6 && len(u.done) > 0:
				u.flip(u.Undo, &u.done, &u.undone)
			case x < 7 && len(u.undone) > 0:
				u.flip(u.Redo, &u.undone, &u.done)
			case x < 9 && u.total() > 0:
				all = append(all, u.count(kind, 0))
			default:
				all = append(all, u.count(kind, 1<<step))
			}
		}

		for i, quiet := 0, 0; quiet < len(users); i++ {
			quiet++
			if users[(i+1)%3].catchUp(users[i%3]) {
				quiet = 0
			}
			if i == 30 {
				t.Fatalf("seed %d: the corrections do not end", seed)
			}
		}
		if got, want := users[0].total(), standingTotal(all); got != want {
			t.Errorf("seed %d: the %s is %b, want %b", seed, kind, got, want)
		}
	}
}
