package repo_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// records of 1 KiB fill more than a page.
const records = 6000

func key(i int) ds.Key   { return ds.RawKey(fmt.Sprintf("/records/%06d", i)) }
func value(i int) []byte { return fmt.Appendf(nil, "value %-1018d", i) }

func open(t *testing.T, dir string) *repo.State {
	t.Helper()
	s, err := repo.OpenState(dir)
	must.Succeed(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// filled returns a closed state with all records.
func filled(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "state")
	s := open(t, dir)
	for from := 0; from < records; from += 1000 {
		b, _ := s.Batch(t.Context())
		for i := range 1000 {
			must.Succeed(t, b.Put(t.Context(), key(from+i), value(from+i)))
		}
		must.Succeed(t, b.Commit(t.Context()))
	}
	must.Succeed(t, s.Close())
	return dir
}

func TestQueryReadsPages(t *testing.T) {
	s := open(t, filled(t))
	wantRecords(t, s)
	if allocs := testing.AllocsPerRun(1, func() { s.Query(t.Context(), query.Query{Limit: 1}) }); allocs > records/10 {
		t.Errorf("%v allocations for one result", allocs)
	}
	res, err := s.Query(t.Context(), query.Query{})
	must.Succeed(t, errors.Join(err, s.Close()))
	if all, err := res.Rest(); err == nil {
		t.Errorf("%d results and no error from a closed state", len(all))
	}
}
