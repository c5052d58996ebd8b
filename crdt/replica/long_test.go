package replica_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// slowReads is a store whose reads below a prefix take virtual time.
type slowReads struct {
	ds.Batching
	prefix string
	delay  time.Duration
}

func (s slowReads) wait(key string) {
	if strings.HasPrefix(key, s.prefix) {
		time.Sleep(s.delay) // of virtual time
	}
}

func (s slowReads) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	s.wait(k.String())
	return s.Batching.Get(ctx, k)
}

func (s slowReads) Query(ctx context.Context, q query.Query) (query.Results, error) {
	s.wait(q.Prefix)
	return s.Batching.Query(ctx, q)
}

func TestJoinFromASlowInviter(t *testing.T) {
	for name, c := range map[string]struct {
		commits, size int
		store         slowReads
	}{
		"lookups":           {1500, 10, slowReads{prefix: "/crdt/commits/", delay: 50 * time.Millisecond}},
		"load":              {10, 10, slowReads{prefix: "/crdt/snapshots/", delay: 25 * time.Second}},
		"more than timeout": {190, 100 << 10, slowReads{prefix: "/crdt/log/", delay: 1800 * time.Millisecond}},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				ann := l.person(1, replica.Options{})
				a := ann.found()
				for range c.commits {
					edit(l.t, a, set("key", noise(c.size)))
				}
				ticket, want := must.Get(a.Share(l.ctx, commit.Read)), view(l.t, a)
				c.store.Batching = ann.quit()
				ticket.Peer = l.person(1, replica.Options{Store: c.store}).address()

				b, err := l.person(2, replica.Options{}).Join(l.ctx, ticket, "")
				if err != nil {
					l.t.Fatal(err)
				}
				if !reflect.DeepEqual(view(l.t, b), want) {
					l.t.Error("the documents differ")
				}
			})
		})
	}
}

// Both members have written for long while they were apart, so the missing commits lie between others in the logs.
func TestLongPullsSendOnlyWhatIsMissing(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Write))
		write := func(d *replica.Doc, key string) {
			for range 1100 {
				edit(l.t, d, set(key, noise(600)))
			}
		}
		write(a, "common")
		b := bob.copyOf(a)
		write(a, "ann")
		write(b, "bob")
		l.connect(ann, bob)
		within(l.t, time.Minute, a, b)
		for _, p := range []*person{ann, bob} {
			if got := p.Stats().BytesIn; got > 1100*1000 {
				l.t.Errorf("received %d bytes for 1,100 commits of 600", got)
			}
		}
	})
}

func TestAFollowedDocumentKeepsAShortTail(t *testing.T) {
	inLab(t, func(l *lab) {
		store := memory()
		d := l.person(1, replica.Options{Store: store}).create("chat")
		for i := range 12 {
			edit(l.t, d, set(fmt.Sprint(i), noise(100<<10)))
		}
		go func() { _ = d.Follow(l.ctx, func(replica.Step) {}) }() // it ends with the replica
		synctest.Wait()
		for i := range 4200 {
			edit(l.t, d, set("n", i))
		}
		synctest.Wait()
		if _, pages, _ := l.reopened(filled(l.t, copyOf(l.t, store)), "chat"); pages > 2 {
			l.t.Errorf("a load after a crash has read %d pages of the log", pages)
		}
	})
}

// countedBlobs counts the questions about attachments.
type countedBlobs struct {
	*blobs
	asked atomic.Int64
}

func (b *countedBlobs) Holds(ctx context.Context, root cid.Cid) bool {
	b.asked.Add(1)
	return b.blobs.Holds(ctx, root)
}

func TestANewKeeperFetchesManyAttachmentsInLinearTime(t *testing.T) {
	const count = 250
	inLab(t, func(l *lab) {
		own := &blobs{held: make(map[cid.Cid]bool)}
		kept := &countedBlobs{blobs: &blobs{held: make(map[cid.Cid]bool), source: own}}
		ann := l.person(1, replica.Options{Keep: replica.KeepOptions{Attachments: own}})
		keeper := l.keeperFor(nil, replica.KeepOptions{Attachments: kept}, ann)
		a := ann.found()
		for n := range byte(count) {
			edit(l.t, a, func(tx *crdt.Tx) { tx.Set(fmt.Sprint(n), own.blob(n, true)) })
		}
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
		if asked := kept.asked.Load(); asked > 8*count || len(kept.held) != count {
			l.t.Errorf("%d of %d attachments are kept, after %d questions", len(kept.held), count, asked)
		}
	})
}
