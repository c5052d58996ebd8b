package crdt_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var lostSeedsFlag = flag.Uint64("lost.seeds", testbed.Size[uint64](10, 30), "schedules in which lost edits are applied again")

func (d *device) scribble(random *rand.Rand) {
	must.Succeed(d.t, d.edit(func(tx *crdt.Tx) {
		m := tx.Map(fmt.Sprint(random.IntN(2)))
		switch text, list := m.Text("text"), m.List("list"); random.IntN(12) {
		case 0:
			tx.Remove("0")
		case 1:
			m.Counter("sum").Add(random.Int64N(9))
		case 2:
			m.Set("value", random.Int64N(99))
		case 3:
			m.Members("set").Add(random.Int64N(3))
		case 4:
			m.Members("set").Remove(random.Int64N(3))
		case 5:
			list.Insert(random.IntN(list.Len()+1), random.Int64N(999))
		case 6, 7:
			at := random.IntN(text.Len() + 1)
			text.Delete(at, min(2, text.Len()-at))
		default:
			text.Insert(random.IntN(text.Len()+1), fmt.Sprint(random.IntN(999)))
		}
	}))
}

func (d *device) replace(lost, heir *device) {
	must.Succeed(d.t, d.amend(crdt.Amendment{Grants: []commit.Grant{{Card: heir.card, Role: commit.Owner}}, Remove: &crdt.Removal{Device: lost.card.Device}}))
	heir.pull(d)
}

func (d *device) reapply() {
	d.t.Helper()
	for must.Succeed(d.t, d.ReapplyEdits()); d.keep(d.Seal(d.key, 0)); {
	}
	d.reload()
	if w, err := d.LostWork(); err != nil || !w.Empty() {
		d.t.Fatalf("%+v is still lost: %v", w, err)
	}
}

// The reference makes the edits valid, by inviting the lost device again.
func TestReappliedEditsReadAsIfTheyWereValid(t *testing.T) {
	for seed := range *lostSeedsFlag {
		random, team := rand.New(rand.NewPCG(seed, 0)), newTeam(t, 4)
		lost, bob, heir, key := team[0], team[1], team[2], team[3]
		work := func() {
			for range 12 {
				i := random.IntN(3) / 2
				if team[i].scribble(random); random.IntN(3) == 0 {
					team[1-i].pull(team[i])
				}
			}
		}
		lost.scribble(random) // under the one epoch that the heir needs
		lost.admit(bob, commit.Write)
		work()
		key.pull(lost)
		key.replace(lost, heir)
		for range 4 {
			heir.scribble(random)
		}
		key.pull(heir)
		must.Succeed(key.t, key.amend(crdt.Amendment{Grants: []commit.Grant{{Card: lost.card, Role: commit.Write}}}))
		work()
		lost.pull(bob)
		for round := range 3 {
			heir.pull(lost)
			key.pull(lost)
			heir.reapply()
			if got, want := fmt.Sprint(heir.View()), fmt.Sprint(key.View()); got != want {
				t.Fatalf("seed %d, round %d:\n got %s\nwant %s", seed, round, got, want)
			}
			for range 5 {
				lost.scribble(random)
			}
		}
		if bob.pull(heir); string(bob.Dump()) != string(heir.Dump()) {
			t.Fatalf("seed %d: a member computes another state", seed)
		}
	}
}

func TestALostCopyIsReappliedOnce(t *testing.T) {
	team, long := newTeam(t, 4), strings.Repeat("x", 200<<10)
	first, second, third, key := team[0], team[1], team[2], team[3]
	key.replace(first, second)
	for range 2 { // more than one commit holds
		must.Succeed(first.t, first.edit(func(tx *crdt.Tx) { tx.Text("text").Insert(0, long) }))
	}
	key.pull(first)
	second.pull(key)
	second.reapply()
	key.replace(second, third)
	third.pull(second)
	if third.reapply(); third.text() != long+long {
		t.Errorf("the text has %d characters, want %d", len(third.text()), 2*len(long))
	}
}
