package replica_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// logReads counts the reads of one document's commits.
type logReads struct {
	ds.Batching
	doc   commit.ID
	count atomic.Int64
}

func (s *logReads) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	if strings.HasPrefix(k.String(), "/crdt/log/"+s.doc.String()) {
		s.count.Add(1)
	}
	return s.Batching.Get(ctx, k)
}

func TestSettledPageIsReadOnlyForAChangeOfMembers(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		plan := o.ann.open("acme/plan").ID()
		o.ann.add("draft")
		settle()

		store := &logReads{Batching: o.ann.quit(), doc: plan}
		o.ann = o.person(1, replica.Options{Store: store})
		o.connect(o.ann, o.bob, o.cem)
		settle()
		o.ann.hasPending("")
		if n := store.count.Load(); n > 0 {
			t.Errorf("the start has read %d commits of the page", n)
		}

		must.Succeed(t, o.ann.acme().Delete(o.ctx, "draft"), o.ann.acme().Purge(o.ctx, "draft"))
		settle()
		if n := store.count.Load(); n > 0 {
			t.Errorf("the purge of another page has read %d commits of the page", n)
		}

		o.ann.dismiss(o.cem, nil)
		settle()
		hasRoles(t, o.bob.open("acme/plan"), commit.Owner, commit.Write, commit.None)
	})
}

func TestStartResumesNoPageOfAnEarlierTeam(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		options := replica.Options{Key: keyOf(1), Store: o.ann.quit()}
		stopped := &person{l: o.lab, Replica: must.Get(replica.Open(o.ctx, options))}
		must.Get(stopped.acme().Index().Remove(o.ctx, o.cem.Author(), replica.RemoveOptions{}))
		stopped.Close()

		ann := &person{l: o.lab, Replica: must.Get(replica.Open(o.ctx, options))}
		defer ann.Close()
		ann.hasPending("plan:manager ")
	})
}

func TestWaitKeptLoadsNoKeptPage(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		w := o.ann.acme()
		must.Succeed(t, w.Index().AddKeeper(o.ctx, keeper.address()), w.WaitKept(o.ctx))
		settle() // the idle pages leave memory
		must.Succeed(t, w.WaitKept(o.ctx))
		if here, there := o.ann.Loaded(), keeper.Loaded(); here > 1 || there > 1 {
			t.Errorf("the caller has loaded %d documents and the keeper %d, want only the index", here, there)
		}

		keeper.SetOnline(false)
		edit(t, o.ann.open("acme/plan"), set("v", 2))
		keeper.SetOnline(true)
		must.Succeed(t, w.WaitKept(o.ctx))
		plan := o.ann.open("acme/plan")
		if !must.Get(keeper.has(plan).Has(o.ctx, heads(t, plan)...)) {
			t.Error("the keeper lacks the edit")
		}
	})
}
