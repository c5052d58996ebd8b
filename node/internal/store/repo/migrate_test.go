package repo_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// oldRepo returns an open repo whose state is in badger, and the state's folder.
func oldRepo(t *testing.T, from *repo.State) (r *repo.Repo, state string) {
	t.Helper()
	dir := t.TempDir()
	r, err := repo.Open(dir)
	check(t, err)
	t.Cleanup(func() { r.Close() })
	state = filepath.Join(dir, "state")
	check(t, from.CopyTo(t.Context(), state, 2))
	old := open(t, state)
	check(t, old.Put(t.Context(), key(0), value(0))) // which raises the mark
	check(t, old.Close())
	return r, state
}

func isFormat3(state string) bool {
	entries, _ := os.ReadDir(state)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return statedb.IsOwnFile(e.Name()) })
}

func wantRecords(t *testing.T, s ds.Read) {
	t.Helper()
	n := 0
	for e, err := range ds.QueryIter(t.Context(), s, query.Query{Orders: []query.Order{query.OrderByKey{}}}) {
		if err != nil || e.Key != key(n).String() || !bytes.Equal(e.Value, value(n)) {
			t.Fatalf("result %d: %s, %v", n, e.Key, err)
		}
		n++
	}
	if n != records {
		t.Errorf("%d results, want %d", n, records)
	}
}

func TestMigrationContinuesAfterEachStep(t *testing.T) {
	from := open(t, filled(t))
	converted := func(t *testing.T, state, below string) {
		to := filepath.Join(state, below)
		check(t, from.CopyTo(t.Context(), to, repodir.Format))
		check(t, os.Remove(to+repo.MarkSuffix))
	}
	for name, interrupt := range map[string]func(t *testing.T, state string){
		"not begun": func(*testing.T, string) {},
		"converted": func(t *testing.T, state string) { converted(t, state, "scratch/state") },
		"renamed":   func(t *testing.T, state string) { converted(t, state, repo.MigratedFolder) },
		"half installed": func(t *testing.T, state string) {
			converted(t, state, repo.MigratedFolder)
			check(t, os.Remove(filepath.Join(state, "MANIFEST")))
			check(t, os.WriteFile(filepath.Join(state, "000004.sst"), []byte("half a copy"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, state := oldRepo(t, from)
			interrupt(t, state)
			read, err := repo.ReadState(state)
			check(t, err)
			wantRecords(t, read)
			check(t, read.Close())

			check(t, r.Migrate(t.Context()))
			entries, err := os.ReadDir(state)
			check(t, err)
			for _, e := range entries {
				if e.IsDir() || e.Name() == "KEYREGISTRY" || filepath.Ext(e.Name()) == ".vlog" {
					t.Errorf("%s is left", e.Name())
				}
			}
			if !isFormat3(state) {
				t.Fatal("the state is not in the new format")
			}
			wantRecords(t, open(t, state))
		})
	}
}

func TestDamagedStateIsNotMigrated(t *testing.T) {
	r, state := oldRepo(t, open(t, filled(t)))
	table := filepath.Join(state, "000001.sst")
	data, err := os.ReadFile(table)
	check(t, err)
	data[bytes.Index(data, value(records/2))] ^= 1
	check(t, os.WriteFile(table, data, 0o600))

	if err := r.Migrate(t.Context()); !errors.Is(err, statedb.ErrDamaged) {
		t.Fatalf("got %v, want ErrDamaged", err)
	}
	if version, _ := repodir.ReadVersion(filepath.Dir(state)); version != 1 || isFormat3(state) {
		t.Errorf("the repo has changed, and has version %d", version)
	}
	salvaged, whole := repo.SalvageState(t.Context(), state)
	if has, _ := salvaged.Has(t.Context(), key(records-1)); whole || !has {
		t.Errorf("salvage: whole %v, has the last record %v", whole, has)
	}
}

func TestRollbackAcrossTheMigrationIsNoticed(t *testing.T) {
	r, state := oldRepo(t, open(t, filled(t)))
	saved := filepath.Join(t.TempDir(), "state")
	check(t, os.CopyFS(saved, os.DirFS(state)))
	check(t, r.Migrate(t.Context()))
	s := open(t, state)
	check(t, errors.Join(s.Put(t.Context(), ds.NewKey("/later"), nil), s.Close()))

	check(t, errors.Join(os.RemoveAll(state), os.Rename(saved, state)))
	if err := r.Migrate(t.Context()); !errors.Is(err, statedb.ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", err)
	}
}
