package retain_test

import (
	"errors"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

type onlyRecord struct{ Cid cid.Cid }

func (r onlyRecord) RootCid() cid.Cid { return r.Cid }

func TestOnlyNoticesAChangedOrLostRecord(t *testing.T) {
	ctx, state, c := t.Context(), ds.NewMapDatastore(), cid.MustParse("bafkqaaa")
	l, err := retain.OpenLedger[onlyRecord](ctx, state, false, "/one", "/sum")
	if err != nil {
		t.Fatal(err)
	}
	check := func(changeErr error, want cid.Cid, wantErr error) {
		t.Helper()
		if got, err := l.Only(ctx, c); changeErr != nil || got.Cid != want || !errors.Is(err, wantErr) {
			t.Errorf("got %v, %v after %v; want %v, %v", got, err, changeErr, want, wantErr)
		}
	}
	key := ds.NewKey("/one/" + c.String())
	check(nil, cid.Undef, nil)
	check(l.Update(ctx, c, func(onlyRecord) onlyRecord { return onlyRecord{c} }), c, nil)
	check(state.Put(ctx, key, []byte("{}")), cid.Undef, retain.ErrDamaged)
	check(state.Delete(ctx, key), cid.Undef, retain.ErrDamaged)
}
