package statedb

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// at returns the options of a database in a folder, with its mark beside it.
func at(root string) Options {
	return Options{Dir: filepath.Join(root, "state"), Mark: filepath.Join(root, "state.mark")}
}

func open(t testing.TB, o Options) *DB {
	t.Helper()
	db, err := Open(o)
	must.Succeed(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func put(db *DB, key, value string) error {
	return db.Commit([]Change{{Key: []byte(key), Value: []byte(value)}})
}

func entries(db *DB) (map[string]string, error) {
	all := make(map[string]string)
	err := db.Scan(nil, nil, func(key, value []byte) bool {
		all[string(key)] = string(value)
		return true
	})
	return all, err
}

// files returns the content of each file below root.
func files(t testing.TB, root string) map[string][]byte {
	t.Helper()
	all := make(map[string][]byte)
	must.Succeed(t, fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) { // an open database has removed it
			return nil
		}
		all[name] = data
		return err
	}))
	return all
}

// restore writes files into a new folder.
func restore(t testing.TB, all map[string][]byte) (root string) {
	t.Helper()
	root = t.TempDir()
	must.Succeed(t, os.Mkdir(filepath.Join(root, "state"), 0o700))
	for name, data := range all {
		must.Succeed(t, os.WriteFile(filepath.Join(root, name), data, 0o600))
	}
	return root
}

func TestCommitsLastAndScansAreOrdered(t *testing.T) {
	o := at(t.TempDir())
	db := open(t, o)
	must.Succeed(t, put(db, "/b/2", "two"), put(db, "/a", ""), put(db, "/b/1", "one"), put(db, "/b/3", "three"), put(db, "/c", "gone"))
	must.Succeed(t, db.Commit([]Change{{Key: []byte("/c"), Delete: true}}), db.Close())
	if err := put(db, "/d", ""); !errors.Is(err, ErrClosed) {
		t.Errorf("write after Close: %v", err)
	}

	db = open(t, o)
	if value, err := db.Get([]byte("/a")); err != nil || len(value) != 0 {
		t.Errorf("an empty value: %q, %v", value, err)
	}
	if _, err := db.Get([]byte("/c")); !errors.Is(err, ErrNotFound) {
		t.Errorf("a deleted key: %v", err)
	}
	var got []string
	must.Succeed(t, db.Scan([]byte("/b/"), []byte("/b/2"), func(_, value []byte) bool {
		got = append(got, string(value))
		return true
	}))
	if !slices.Equal(got, []string{"two", "three"}) {
		t.Errorf("scan: %q", got)
	}
	if all, _ := entries(db); len(all) != 4 {
		t.Errorf("all entries: %q", all)
	}
}

// The first sync is held until all writers wait, so the others must share one.
func TestWaitingCommitsShareASync(t *testing.T) {
	const writers = 64
	var db *DB
	var armed atomic.Bool
	var syncs atomic.Int64
	entered, release := make(chan struct{}), make(chan struct{})
	o := at(t.TempDir())
	o.inject = func(op, path string) error {
		if armed.Load() && op == "sync" && syncs.Add(1) == 1 {
			close(entered)
			<-release
		}
		return nil
	}
	db = open(t, o)
	armed.Store(true)
	errs := make([]error, writers)
	var all sync.WaitGroup
	all.Go(func() { errs[0] = put(db, "/0", "") })
	<-entered
	if _, err := db.Get([]byte("/0")); !errors.Is(err, ErrNotFound) {
		t.Errorf("a reader sees a commit before its sync: %v", err)
	}
	for i := 1; i < writers; i++ {
		all.Go(func() { errs[i] = put(db, fmt.Sprint("/", i), "") })
	}
	for queued := 0; queued < writers-1; runtime.Gosched() {
		db.queueMu.Lock()
		queued = len(db.queue)
		db.queueMu.Unlock()
	}
	close(release)
	all.Wait()
	must.Succeed(t, errs...)
	if got, _ := entries(db); len(got) != writers || syncs.Load() != 2 {
		t.Errorf("%d entries after %d syncs, want %d after 2", len(got), syncs.Load(), writers)
	}
}

func TestReadOnlyChangesNothing(t *testing.T) {
	root := t.TempDir()
	readOnly := at(root)
	readOnly.ReadOnly = true
	for _, want := range []map[string]string{{}, {"/a": "1"}} {
		before := files(t, root)
		db := open(t, readOnly)
		got, err := entries(db)
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("got %q, %v", got, err)
		}
		if err := put(db, "/b", "2"); !errors.Is(err, ErrReadOnly) {
			t.Errorf("write: %v", err)
		}
		must.Succeed(t, db.Verify(), db.Close())
		if !maps.EqualFunc(before, files(t, root), bytes.Equal) {
			t.Error("files have changed")
		}
		db = open(t, at(root))
		must.Succeed(t, put(db, "/a", "1"), db.Close())
	}
}

// fill writes 12 MiB of keys with a prefix, which reach several levels.
func fill(t testing.TB, db *DB, prefix string) {
	t.Helper()
	for batch := range 48 {
		var changes []Change
		for i := range 256 {
			key := fmt.Appendf(nil, "%s%03d-%02d", prefix, i, batch)
			changes = append(changes, Change{Key: key, Value: fmt.Appendf(nil, "%-1024s", key)})
		}
		must.Succeed(t, db.Commit(changes))
	}
}

func filesWith(t testing.TB, root, text string) (names []string) {
	t.Helper()
	for name, data := range files(t, root) {
		if bytes.Contains(data, []byte(text)) {
			names = append(names, name)
		}
	}
	return names
}

func TestEraseRemovesBytesFromEveryLevelAndLog(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/m/old", "secret in a deep table"))
	fill(t, db, "/a/")
	must.Succeed(t, put(db, "/m/old", "secret that overwrites it"), put(db, "/m/deleted", "secret of a deleted key"))
	fill(t, db, "/z/")
	must.Succeed(t, db.Commit([]Change{{Key: []byte("/m/deleted"), Delete: true}}), put(db, "/m/new", "secret in the log"))
	before, err := entries(db)
	must.Succeed(t, err)

	must.Succeed(t, db.Erase([]string{"/m/", "/never/"}))
	if found := filesWith(t, root, "secret"); len(found) > 0 {
		t.Errorf("the values are still in %v", found)
	}
	maps.DeleteFunc(before, func(key, _ string) bool { return strings.HasPrefix(key, "/m/") })
	must.Succeed(t, db.Close())
	if after, err := entries(open(t, at(root))); err != nil || !maps.Equal(before, after) {
		t.Errorf("%d entries are left, want %d: %v", len(after), len(before), err)
	}
}

// The last commits span all keys, as those of a node do.
func TestEraseRewritesOnlyTheTablesOfItsPrefixes(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/m/128/old", "secret in a deep table"))
	fill(t, db, "/m/")
	must.Succeed(t, db.Reclaim([]string{"/"}))
	must.Succeed(t, put(db, "/a", "stays"), put(db, "/m/128/new", "secret in a wide table"), put(db, "/z", "stays"), db.Close())
	db = open(t, at(root))
	before := files(t, root)

	must.Succeed(t, db.Erase([]string{"/m/128/"}))
	if found := slices.Concat(filesWith(t, root, "secret"), filesWith(t, root, "/m/128/")); len(found) > 0 {
		t.Errorf("the values or their keys are still in %v", found)
	}
	var all, rewritten int
	for name, data := range files(t, root) {
		all += len(data)
		if before[name] == nil {
			rewritten += len(data)
		}
	}
	if rewritten > all/2 {
		t.Errorf("%d of %d bytes were rewritten", rewritten, all)
	}
}

func TestEraseKeepsTheKeysBetweenItsPrefixes(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/m/doc1/0", "secret"), put(db, "/m/doc2/0", "stays"), put(db, "/m/doc3/0", "secret"))
	fill(t, db, "/a/")

	must.Succeed(t, db.Erase([]string{"/m/doc1", "/m/doc3"}))
	if found := slices.Concat(filesWith(t, root, "secret"), filesWith(t, root, "doc1")); len(found) > 0 {
		t.Errorf("the values or their keys are still in %v", found)
	}
	if after, err := entries(db); err != nil || after["/m/doc2/0"] != "stays" {
		t.Errorf("the key in between is gone: %v", err)
	}
}

func TestEraseRemovesExactlyItsPrefixes(t *testing.T) {
	db := open(t, at(t.TempDir()))
	for seed := range uint64(5) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var changes []Change
		var prefixes []string
		for range 100 {
			changes = append(changes, Change{Key: fmt.Appendf(nil, "/%d/%d/k", rng.IntN(3), rng.IntN(300)), Value: []byte("v")})
			prefixes = append(prefixes, fmt.Sprintf("/%d/%d", rng.IntN(4), 10+rng.IntN(290)))
		}
		must.Succeed(t, db.Commit(changes))
		want := must.Get(entries(db))
		maps.DeleteFunc(want, func(key, _ string) bool {
			return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
		})

		must.Succeed(t, db.Erase(prefixes))
		if got := must.Get(entries(db)); !maps.Equal(got, want) {
			t.Fatalf("seed %d: %d entries are left, want %d", seed, len(got), len(want))
		}
	}
}

func TestCreateContinuesAMark(t *testing.T) {
	from := open(t, at(t.TempDir()))
	fill(t, from, "/")
	want, err := entries(from)
	o := at(t.TempDir())
	must.Succeed(t, err, os.WriteFile(o.Mark, markfile.Encode(77), 0o600))
	must.Succeed(t, Create(o.Dir, 77, func(visit Visitor) error { return from.Scan(nil, nil, visit) }))
	db := open(t, o)
	if got, err := entries(db); err != nil || !maps.Equal(got, want) {
		t.Errorf("the copy has %d of %d entries: %v", len(got), len(want), err)
	}
	must.Succeed(t, put(db, "/next", ""))
	if mark, _ := markfile.Read(o.Mark); mark.Number != 78 {
		t.Errorf("the mark is %d, want 78", mark.Number)
	}
}
