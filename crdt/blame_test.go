package crdt_test

import (
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// Writers store their own names amid removals, cuts and restarts. A register's author must be the name in it, and every
// answer must equal that of a replay, which has read no commit before.
func TestBlameIsTrueInRandomHistories(t *testing.T) {
	named := 0
	for seed := range uint64(6) {
		rng, team := rand.New(rand.NewPCG(seed, 0)), newTeam(t, 4)
		team[0].admit(team[1], commit.Write)
		team[0].admit(team[2], commit.Write)
		for range 40 {
			d, key := team[rng.IntN(3)], []string{"a", "b"}[rng.IntN(2)]
			_ = d.edit(func(tx *crdt.Tx) { // it may lack the role, as may the step
				if rng.IntN(3) == 0 {
					tx.Map("m").Remove(key)
				} else {
					tx.Map("m").Set(key, d.card.Device.String())
				}
			})
			_ = d.step(rng, team)

			version, err := d.Version()
			must.Succeed(d.t, err)
			replayed, err := d.At(version...)
			must.Succeed(d.t, err)
			for _, path := range [][]string{{"m", "a"}, {"m", "b"}, {"m"}, {"text"}} {
				got, err := d.Blame(path)
				must.Succeed(d.t, err)
				want, err := replayed.Blame(path)
				must.Succeed(d.t, err)
				if d.Locked() == 0 && got != want {
					t.Fatalf("seed %d: %q: got %+v, and %+v after a replay", seed, path, got, want)
				}
				if len(path) == 1 || got.Unknown != "" {
					continue
				}
				named++
				if name, _ := d.Get(path...); name != got.Author.String() {
					t.Fatalf("seed %d: %s is named as the author of %v", seed, got.Author, name)
				}
			}
		}
	}
	if named < 100 {
		t.Errorf("only %d authors were known", named)
	}
}
