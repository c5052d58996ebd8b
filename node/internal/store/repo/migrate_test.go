package repo_test

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/testbed/badgerstate"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// oldRepo returns an open repo whose state is in badger, and the state's folder.
func oldRepo(t *testing.T, from *repo.State) (r *repo.Repo, state string) {
	t.Helper()
	dir := t.TempDir()
	r, err := repo.Open(dir)
	must.Succeed(t, err)
	t.Cleanup(func() { r.Close() })
	state = filepath.Join(dir, "state")
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "version"), []byte("1\n"), 0o600))
	badgerstate.Write(t, state, from)
	old := open(t, state)
	must.Succeed(t, old.Put(t.Context(), key(0), value(0))) // which raises the mark
	must.Succeed(t, old.Close())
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
		must.Succeed(t, from.CopyTo(t.Context(), to))
		must.Succeed(t, os.Remove(to+repo.MarkSuffix))
	}
	renamed := func(t *testing.T, state string) {
		must.Succeed(t, repodir.RaiseFormat(filepath.Dir(state)))
		converted(t, state, repo.MigratedFolder)
	}
	for name, interrupt := range map[string]func(t *testing.T, state string){
		"not begun": func(*testing.T, string) {},
		"converted": func(t *testing.T, state string) { converted(t, state, "scratch/state") },
		"renamed":   renamed,
		"half installed": func(t *testing.T, state string) {
			renamed(t, state)
			must.Succeed(t, os.Remove(filepath.Join(state, "MANIFEST")))
			must.Succeed(t, os.WriteFile(filepath.Join(state, "000004.sst"), []byte("half a copy"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, state := oldRepo(t, from)
			interrupt(t, state)
			read, err := repo.ReadState(state)
			must.Succeed(t, err)
			wantRecords(t, read)
			must.Succeed(t, read.Close())

			must.Succeed(t, r.Migrate(t.Context()))
			entries, err := os.ReadDir(state)
			must.Succeed(t, err)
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
	must.Succeed(t, err)
	data[bytes.Index(data, value(records/2))] ^= 1
	must.Succeed(t, os.WriteFile(table, data, 0o600))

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
	must.Succeed(t, os.CopyFS(saved, os.DirFS(state)))
	must.Succeed(t, r.Migrate(t.Context()))
	s := open(t, state)
	must.Succeed(t, errors.Join(s.Put(t.Context(), ds.NewKey("/later"), nil), s.Close()))

	must.Succeed(t, errors.Join(os.RemoveAll(state), os.Rename(saved, state)))
	if err := r.Migrate(t.Context()); !errors.Is(err, statedb.ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", err)
	}
}

// A copy deletes nothing, so the folder has both engines' files. The source counts, whichever is newer.
func TestACopyAcrossTheMigrationShowsTheSource(t *testing.T) {
	r, state := oldRepo(t, open(t, filled(t)))
	dir := filepath.Dir(state)
	before, after := t.TempDir(), t.TempDir()
	copyOver(t, dir, before)
	must.Succeed(t, r.Migrate(t.Context()))
	s := open(t, state)
	later := ds.NewKey("/later")
	must.Succeed(t, errors.Join(s.Put(t.Context(), later, nil), s.Close(), r.Close()))
	copyOver(t, dir, after)

	for source, target := range map[string]string{before: after, after: before} {
		mixed := t.TempDir()
		copyOver(t, target, mixed)
		copyOver(t, source, mixed)
		r, err := repo.Open(mixed)
		must.Succeed(t, err)
		o := repo.StateOptions{MakeRoom: func(int64) error { return nil }, Logger: slog.New(slog.DiscardHandler)}
		must.Succeed(t, r.Prepare(t.Context(), o))
		s, err := r.OpenState(o)
		must.Succeed(t, err)

		has, err := s.Has(t.Context(), later)
		if err != nil || has != (source == after) || !r.Mixed() {
			t.Errorf("the newer copy is the source: %v; has its key: %v, %v; mixed: %v", source == after, has, err, r.Mixed())
		}
		must.Succeed(t, s.Delete(t.Context(), later))
		wantRecords(t, s)
		must.Succeed(t, errors.Join(s.Close(), r.Close()))
	}
}

func TestTheLogOfAKilledCopyIsNotReplayed(t *testing.T) {
	r, state := oldRepo(t, open(t, filled(t)))
	dir := filepath.Dir(state)
	closed, mixed := t.TempDir(), t.TempDir()
	copyOver(t, dir, closed)
	must.Succeed(t, os.CopyFS(closed, fstest.MapFS{"blocks/clean": {}}))

	s := open(t, state)
	must.Succeed(t, s.Put(t.Context(), ds.NewKey("/later"), nil))
	copyOver(t, dir, mixed)
	must.Succeed(t, errors.Join(s.Close(), r.Close()))
	copyOver(t, closed, mixed)

	if _, err := repo.Open(mixed); !errors.Is(err, statedb.ErrMixed) {
		t.Errorf("got %v, want ErrMixed", err)
	}
}

func copyOver(t *testing.T, from, to string) {
	t.Helper()
	must.Succeed(t, fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "lock" { // which Windows does not let others read
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := os.ReadFile(filepath.Join(from, name))
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), data, 0o600))
	}))
}
