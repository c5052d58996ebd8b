package replica_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// waitBriefly is Wait for a minute of virtual time.
func (l *lab) waitBriefly(d *replica.Doc, heads ...commit.ID) error {
	ctx, cancel := context.WithTimeout(l.ctx, time.Minute)
	defer cancel()
	return d.Wait(ctx, heads...)
}

// erasing is a datastore that records the prefixes that it is asked to erase from its files.
type erasing struct {
	ds.Batching
	prefixes []string
}

func (s *erasing) Erase(ctx context.Context, prefixes []string) error {
	s.prefixes = append(s.prefixes, prefixes...)
	for _, p := range prefixes {
		below, err := s.Query(ctx, query.Query{Prefix: p, KeysOnly: true})
		if err != nil {
			return err
		}
		for _, e := range append(must.Get(below.Rest()), query.Entry{Key: p}) {
			if err := s.Delete(ctx, ds.RawKey(e.Key)); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestWaitReturnsForCompactedCommits(t *testing.T) {
	for _, private := range []bool{false, true} {
		inLab(t, func(l *lab) {
			store := &erasing{Batching: memory()}
			ann := l.person(1, replica.Options{Store: store})
			a := ann.create("")
			if private {
				a = ann.found()
			}
			var old []commit.ID
			for round := range 2 {
				old = append(old, edit(l.t, a, set("round", round)))
				fillPrivate(l.t, a)
				must.Get(a.CompactNow(l.ctx))
				must.Get(a.CompactNow(l.ctx))
				if must.Get(a.Has(l.ctx, old[round])) {
					l.t.Fatal("the commit was not compacted")
				}
				l.expect("compacted", l.waitBriefly(a, old...), nil)
			}
			ann = l.reopen(ann, 1)
			a = ann.open(a.ID().String())
			l.expect("after a restart", l.waitBriefly(a, append(old, heads(l.t, a)...)...), nil)
			l.expect("with an unknown commit", l.waitBriefly(a, old[0], commit.ID{1}), context.DeadlineExceeded)

			heir := l.person(2, replica.Options{})
			l.expect("after a restore", l.waitBriefly(must.Get(heir.Restore(l.ctx, a, replica.RestoreOptions{})), old...), nil)

			must.Do(ann.Forget(l.ctx, a.ID().String()))
			if key := "/crdt/dropped/" + a.ID().String(); !slices.Contains(store.prefixes, key) {
				l.t.Errorf("Forget has not erased the bytes of %s", key)
			}
			for _, e := range must.Get(must.Get(ann.store.Query(l.ctx, query.Query{KeysOnly: true})).Rest()) {
				if strings.Contains(e.Key, a.ID().String()) {
					l.t.Errorf("Forget has left %s", e.Key)
				}
			}
		})
	}
}

func TestWaitReturnsForCommitsThatABaseHasReplaced(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Read))
		old := edit(l.t, a, set("title", "first"))
		b := bob.copyOf(a)
		fillPrivate(l.t, a)
		l.compactLater(a)
		must.Get(a.CompactNow(l.ctx))
		l.connect(ann, bob)
		within(l.t, time.Minute, a, b)
		if must.Get(b.Has(l.ctx, old)) {
			l.t.Fatal("the history was not replaced")
		}
		l.expect("replaced", l.waitBriefly(b, old), nil)
	})
}
