package download_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/node/internal/store/download"
)

func open(t *testing.T) (*download.Set, ds.Batching) {
	state := dssync.MutexWrap(ds.NewMapDatastore())
	s, err := download.Open(t.Context(), new(lifetime.Lifetime), state, false)
	if err != nil {
		t.Fatal(err)
	}
	return s, state
}

func root(i int) cid.Cid {
	c, _ := cid.V1Builder{Codec: cid.Raw, MhType: 0x12}.Sum(fmt.Append(nil, i))
	return c
}

func begin(t *testing.T, s *download.Set, i int, fetched bool) *download.Attempt {
	return s.Begin(t.Context(), root(i), "", func() bool { return fetched })
}

func count(t *testing.T, s *download.Set) int {
	roots, err := s.Roots(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return len(roots)
}

func TestOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		resumed, fetched bool
		how              assemble.Outcome
		want             int
	}{
		"interrupted":                   {false, true, assemble.Interrupted, 1},
		"interrupted without a block":   {false, false, assemble.Interrupted, 0},
		"complete":                      {false, true, assemble.Complete, 0},
		"too large":                     {false, true, assemble.Abandoned, 0},
		"resumed and interrupted again": {true, false, assemble.Interrupted, 1},
		"resumed and complete":          {true, false, assemble.Complete, 0},
		"resumed and too large":         {true, true, assemble.Abandoned, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := open(t)
			if c.resumed {
				begin(t, s, 0, true).End(assemble.Interrupted)
			}
			a := begin(t, s, 0, c.fetched)
			time.Sleep(time.Second)
			a.End(c.how)
			a.End(assemble.Interrupted)
			if got := count(t, s); got != c.want {
				t.Errorf("%s: %d roots, want %d", name, got, c.want)
			}
		})
	}
}

func TestShortDownloadWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, state := open(t)
		begin(t, s, 0, true).End(assemble.Complete)
		if has, _ := state.Has(t.Context(), ds.NewKey("/downloadsummary")); has {
			t.Error("the state was written")
		}
	})
}

// A running attempt is on disk, however long it runs, since a kill gives no notice.
func TestExpiryCountsFromTheLastAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := open(t)
		a := begin(t, s, 0, true)
		for _, pause := range []time.Duration{time.Second, 2 * download.KeptTime} {
			if time.Sleep(pause); count(t, s) != 1 {
				t.Errorf("no root after running for %v", pause)
			}
		}
		a.End(assemble.Interrupted)
		if time.Sleep(download.KeptTime - time.Second); count(t, s) != 1 {
			t.Error("the download has expired early")
		}
		if time.Sleep(time.Second); count(t, s) != 0 {
			t.Error("the download has not expired")
		}
		if err := s.Remove(t.Context(), root(0)); !errors.Is(err, download.ErrUnknown) {
			t.Errorf("remove an expired download: %v", err)
		}
	})
}

func TestOldestGoesAtCountMax(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := open(t)
		for i := range download.CountMax + 1 {
			begin(t, s, i, true).End(assemble.Interrupted)
			time.Sleep(time.Second)
		}
		if count(t, s) != download.CountMax || s.Has(t.Context(), root(0)) || !s.Has(t.Context(), root(1)) {
			t.Errorf("%d roots, want all but the first", count(t, s))
		}
	})
}
