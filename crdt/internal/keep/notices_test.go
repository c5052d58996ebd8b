package keep

import (
	"context"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// counting is a store that counts the writes that can delete.
type counting struct {
	ds.Batching
	writes int
}

func (s *counting) Delete(ctx context.Context, k ds.Key) error {
	s.writes++
	return s.Batching.Delete(ctx, k)
}

func (s *counting) Batch(ctx context.Context) (ds.Batch, error) {
	s.writes++
	return s.Batching.Batch(ctx)
}

func TestDeliveredNoticesCostLittle(t *testing.T) {
	ctx, store := t.Context(), &counting{Batching: ds.NewMapDatastore()}
	n := must.Get(OpenNotices(ctx, store))
	for i := range byte(100) {
		must.Do(n.Set(ctx, commit.ID{i}, time.Unix(1e9, 0), func() []commit.Author { return []commit.Author{{1}} }))
		if i > 0 {
			must.Do(n.Done(ctx, n.docs[commit.ID{i}][0]))
		}
	}
	if len(n.owing) != 1 || len(n.Due()) != 1 {
		t.Errorf("Due looks at %d documents, and finds %d notices", len(n.owing), len(n.Due()))
	}

	must.Do(n.Prune(ctx, func(doc commit.ID) bool { return doc[0] < 90 }))
	stored := must.Get(OpenNotices(ctx, store))
	if store.writes != 1 || len(stored.docs) != 10 || len(n.docs) != 10 || len(n.Due()) > 0 {
		t.Errorf("%d writes leave %d records, %d in memory, and %d due", store.writes, len(stored.docs), len(n.docs), len(n.Due()))
	}
}
