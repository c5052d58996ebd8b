package repo_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// records of 1 KiB fill more than a page, and more than is verified at opening.
const records = 6000

func key(i int) ds.Key   { return ds.RawKey(fmt.Sprintf("/records/%06d", i)) }
func value(i int) []byte { return fmt.Appendf(nil, "value %-1018d", i) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) *repo.State {
	t.Helper()
	s, err := repo.OpenState(dir)
	check(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// filled returns a closed state with all records in one table.
func filled(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "state")
	s := open(t, dir)
	for from := 0; from < records; from += 1000 {
		b, _ := s.Batch(t.Context())
		for i := range 1000 {
			check(t, b.Put(t.Context(), key(from+i), value(from+i)))
		}
		check(t, b.Commit(t.Context()))
	}
	check(t, s.Close())
	return dir
}

func damaged(t *testing.T) string {
	dir := filled(t)
	table := filepath.Join(dir, "000001.sst")
	data, err := os.ReadFile(table)
	check(t, err)
	clear(data[bytes.Index(data, value(records/2)):][:8<<10])
	check(t, os.WriteFile(table, data, 0o600))
	return dir
}

func TestDamageIsFoundByTheReadThatReachesIt(t *testing.T) {
	dir := damaged(t)
	s, refused := open(t, dir), 0
	for i := range records {
		if v, err := s.Get(t.Context(), key(i)); errors.Is(err, badgerdb.ErrDamaged) {
			refused++
		} else if !bytes.Equal(v, value(i)) {
			t.Fatalf("record %d: %.20q, %v", i, v, err)
		}
	}
	if refused == 0 || refused > 100 {
		t.Errorf("%d records were refused, want those around the damage", refused)
	}
	_, queryErr := s.Query(t.Context(), query.Query{Prefix: "/records"})
	_, copyErr := repo.OpenStateCopy(dir)
	for i, err := range []error{queryErr, copyErr, s.Verify(), s.Put(t.Context(), key(0), nil), s.Erase(t.Context(), []string{"/other"})} {
		if !errors.Is(err, badgerdb.ErrDamaged) {
			t.Errorf("call %d: %v, want ErrDamaged", i, err)
		}
	}
}

func TestShortRunsCompactOnlyIntactTables(t *testing.T) {
	for dir, want := range map[string]error{filled(t): nil, damaged(t): badgerdb.ErrDamaged} {
		var err error
		for i := range 6 { // the last finds level 0 full
			s := open(t, dir)
			err = errors.Join(err, s.Put(t.Context(), key(i), value(i)), s.Close())
		}
		if _, gone := os.Stat(filepath.Join(dir, "000001.sst")); !errors.Is(err, want) || (gone == nil) == (want == nil) {
			t.Errorf("got %v, want %v; the first table: %v", err, want, gone)
		}
		if _, err := open(t, dir).Get(t.Context(), key(records/2)); !errors.Is(err, want) {
			t.Errorf("read: %v, want %v", err, want)
		}
	}
}

func TestQueryReadsPages(t *testing.T) {
	s, n := open(t, filled(t)), 0
	for e, err := range ds.QueryIter(t.Context(), s, query.Query{Orders: []query.Order{query.OrderByKey{}}}) {
		if err != nil || e.Key != key(n).String() || !bytes.Equal(e.Value, value(n)) {
			t.Fatalf("result %d: %s, %v", n, e.Key, err)
		}
		n++
	}
	if n != records {
		t.Errorf("%d results, want %d", n, records)
	}
	if allocs := testing.AllocsPerRun(1, func() { s.Query(t.Context(), query.Query{Limit: 1}) }); allocs > records/10 {
		t.Errorf("%v allocations for one result", allocs)
	}
	res, err := s.Query(t.Context(), query.Query{})
	check(t, errors.Join(err, s.Close()))
	if all, err := res.Rest(); err == nil {
		t.Errorf("%d results and no error from a closed state", len(all))
	}
}
