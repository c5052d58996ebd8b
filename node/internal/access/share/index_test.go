package share_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
)

// meteredState counts queries, and refuses one batch.
type meteredState struct {
	ds.Batching
	queries, batches, refused int
}

func newMeteredState() *meteredState {
	return &meteredState{Batching: dssync.MutexWrap(ds.NewMapDatastore())}
}

func (m *meteredState) Query(ctx context.Context, q query.Query) (query.Results, error) {
	m.queries++
	return m.Batching.Query(ctx, q)
}

func (m *meteredState) Batch(ctx context.Context) (ds.Batch, error) {
	m.batches++
	if m.batches == m.refused {
		return nil, errors.New("the disk is full")
	}
	return m.Batching.Batch(ctx)
}

func TestOpenWithdrawalAndExpiryListNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, indexes := newMeteredState(), new(derived.DB)
		r := openIndexed(t, state, indexes)
		withdrawn := r.issue(share.Ticket{})
		r.issue(share.Ticket{Expires: time.Now().Add(time.Hour)})
		older := open(t, nil).restore(state)
		state.queries = 0
		r = openIndexed(t, state, indexes)
		_, err := r.Withdraw(t.Context(), withdrawn.ID())
		must.Succeed(r.t, err)
		go r.Run(t.Context())
		<-r.removed
		synctest.Wait()
		openIndexed(t, state, indexes).restore(older.state).expect("an older backup after a restart")
		if state.queries != 0 {
			t.Errorf("%d queries", state.queries)
		}
	})
}

func TestWatchReportsEndedTicketsOfUnchangedRecords(t *testing.T) {
	for _, cause := range []string{"expiry", "tombstone"} {
		synctest.Test(t, func(t *testing.T) {
			state, kept := newMeteredState(), new(derived.DB)
			r := openIndexed(t, state, kept)
			ended, valid := r.issue(share.Ticket{Public: true, Expires: time.Now().Add(time.Hour)}), r.issue(share.Ticket{})
			state.refused = state.batches + 2 // the record, after its tombstone
			if cause == "expiry" {
				<-time.After(time.Hour)
			} else if _, err := r.Withdraw(t.Context(), ended.ID()); err == nil {
				t.Fatal("the record was written")
			}
			for _, indexes := range []*derived.DB{kept, kept, new(derived.DB)} {
				var reported []cid.Cid
				r := openIndexed(t, state, indexes)
				r.Watch(func(_ context.Context, c cid.Cid) { reported = append(reported, c) })
				r.expect(cause, valid)
				if !slices.Equal(reported, []cid.Cid{r.root}) {
					t.Errorf("%s: reported %v", cause, reported)
				}
			}
		})
	}
}

func TestWithdrawalRebuildsALostIndex(t *testing.T) {
	indexes := new(derived.DB)
	r := openIndexed(t, nil, indexes)
	indexes.Table("shares").Drop()
	wrong, right := r.issue(share.Ticket{}), r.issue(share.Ticket{})
	_, err := r.Withdraw(t.Context(), wrong.ID())
	must.Succeed(r.t, err)
	r.expect("withdrawn", right)
}
