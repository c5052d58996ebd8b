package replica_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// Readers join and forget a document again and again, while two writers on slow disks edit and
// compact it. Every Join succeeds, nobody is blamed, and all converge.
func TestJoinWhileOthersCompact(t *testing.T) {
	testbed.Long(t)
	for seed := range uint64(2) {
		inLab(t, func(l *lab) {
			t.Log("seed", seed)
			var people []*person
			for n := range byte(4) {
				people = append(people, l.person(n+1, replica.Options{Store: &sluggish{memory()}}))
			}
			l.connect(people...)
			docs := []*replica.Doc{people[0].create("notes", writer(2)), nil, nil, nil}
			docs[1] = people[1].open(docs[0].ID().String())
			tickets := []replica.Ticket{share(t, l, docs[0], commit.Read), share(t, l, docs[1], commit.Read)}
			var all sync.WaitGroup
			for i, p := range people {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				all.Go(func() {
					for round := range 12 {
						var err error
						if time.Sleep(time.Duration(random.IntN(25000)) * time.Millisecond); i < 2 {
							err = editAndCompact(l, docs[i], fmt.Sprint(i, "/", round))
						} else {
							docs[i], err = rejoin(p, tickets[random.IntN(2)])
						}
						if err != nil {
							t.Errorf("person %d, round %d: %v", i, round, err)
						}
					}
				})
			}
			if all.Wait(); t.Failed() {
				return
			}
			within(t, 5*time.Minute, docs...)
			if c := compact(t, docs[0]); c.Horizon == (commit.ID{}) || len(view(t, docs[0])) != 24 {
				t.Errorf("%+v, with %d keys", c, len(view(t, docs[0])))
			}
			blameless(t, people...)
		})
	}
}

func editAndCompact(l *lab, d *replica.Doc, key string) error {
	for i := range 4 {
		if _, err := d.Update(l.ctx, func(tx *crdt.Tx) error { tx.Set(key, i); return nil }); err != nil {
			return err
		}
	}
	_, err := d.Compact(l.ctx)
	return err
}

func rejoin(p *person, ticket replica.Ticket) (*replica.Doc, error) {
	if len(p.Docs()) > 0 {
		if err := p.Forget(p.l.ctx, "notes"); err != nil {
			return nil, err
		}
	}
	return p.Join(p.l.ctx, ticket, "notes")
}
