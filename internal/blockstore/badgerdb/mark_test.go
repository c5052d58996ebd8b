package badgerdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

// marked is a folder with a database in db/ and its mark. The name is not a valid glob pattern.
type marked string

func newMarked(t *testing.T) marked { return marked(filepath.Join(t.TempDir(), "Data [2026] [")) }

func (m marked) path(name string) string { return filepath.Join(string(m), name) }

func (m marked) open() (*badger.DB, error) {
	return badgerdb.OpenMarked(badgerOptions(m.path("db")).WithNumCompactors(0), m.path("mark"))
}

func (m marked) mustOpen(t *testing.T) *badger.DB {
	t.Helper()
	db, err := m.open()
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// files returns the database's files and the mark, logs without the zeros that follow their entries.
func (m marked) files(t *testing.T) map[string][]byte {
	t.Helper()
	entries, err := os.ReadDir(m.path("db"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	list := []string{"mark"}
	for _, e := range entries {
		if e.Name() != "DISCARD" && e.Name() != "LOCK" {
			list = append(list, "db/"+e.Name())
		}
	}
	files := make(map[string][]byte)
	for _, name := range list {
		data, err := os.ReadFile(m.path(name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		files[name] = data[:min(len(data), len(bytes.TrimRight(data, "\x00"))+32)]
	}
	return files
}

// lay writes files into a new folder.
func lay(t *testing.T, files map[string][]byte) marked {
	t.Helper()
	m := newMarked(t)
	for name, data := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(m.path(name)), 0o700), os.WriteFile(m.path(name), data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func put(db *badger.DB, key string, value []byte) error {
	txn := db.NewTransaction(true)
	defer txn.Discard()
	if err := txn.Set([]byte(key), value); err != nil {
		return err
	}
	return badgerdb.Commit(db, txn)
}

// countKeys counts the keys with a prefix.
func countKeys(t *testing.T, db *badger.DB, prefix string) (n int) {
	t.Helper()
	txn := db.NewTransaction(false)
	defer txn.Discard()
	it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte(prefix)})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		n++
	}
	return n
}

const (
	killedKeys = 6
	lastTable  = "db/000002.sst"
	killedLog  = "db/00001.mem"
)

// killedMarked returns the files that a kill leaves: two tables and a log, with two keys each.
func killedMarked(t *testing.T) (files map[string][]byte) {
	t.Helper()
	m := newMarked(t)
	for i := 0; i < killedKeys; i += 2 {
		db := m.mustOpen(t)
		if err := errors.Join(put(db, fmt.Sprint("key", i), nil), put(db, fmt.Sprint("key", i+1), nil)); err != nil {
			t.Fatal(err)
		}
		files = m.files(t)
		if err := badgerdb.Close(db); err != nil {
			t.Fatal(err)
		}
	}
	if files[lastTable] == nil || files[killedLog] == nil {
		t.Fatalf("the files are not named as expected: %d of them", len(files))
	}
	return files
}

// outcome opens the files and returns the number of keys, or -1 if the database is refused unchanged.
func outcome(t *testing.T, files map[string][]byte) int {
	t.Helper()
	m := lay(t, files)
	before := m.files(t)
	db, err := m.open()
	if errors.Is(err, badgerdb.ErrDamaged) {
		if !maps.EqualFunc(before, m.files(t), bytes.Equal) {
			t.Errorf("refused with %v, but files have changed", err)
		}
		return -1
	}
	if err != nil {
		t.Fatal(err)
	}
	defer badgerdb.Close(db)
	return countKeys(t, db, "key")
}

// One bit of every byte of the manifest, the log, a table and the mark.
func TestFlippedBitIsNoTornWrite(t *testing.T) {
	files := killedMarked(t)
	for _, name := range []string{"db/MANIFEST", killedLog, lastTable, "mark"} {
		for at := range files[name] {
			damaged := maps.Clone(files)
			damaged[name] = bytes.Clone(files[name])
			damaged[name][at] ^= 1 << (at % 7)
			if got := outcome(t, damaged); got != -1 && got != killedKeys {
				t.Errorf("%s, byte %d: opens with %d of %d keys", name, at, got, killedKeys)
			}
		}
	}
}

func TestMarkTellsLossFromCrash(t *testing.T) {
	killed := killedMarked(t)
	cutLastEntry := func(f map[string][]byte) { f[killedLog] = f[killedLog][:len(f[killedLog])-40] }
	cutManifest := func(f map[string][]byte) { f["db/MANIFEST"] = f["db/MANIFEST"][:len(f["db/MANIFEST"])-3] }
	lagging := func(f map[string][]byte) {
		m := newMarked(t)
		if err := badgerdb.Close(m.mustOpen(t)); err != nil {
			t.Fatal(err)
		}
		f["mark"] = m.files(t)["mark"]
	}
	noMark := func(f map[string][]byte) { delete(f, "mark") }
	for name, c := range map[string]struct {
		changes []func(map[string][]byte)
		keys    int
	}{
		"intact":                        {nil, killedKeys},
		"lagging mark":                  {steps(lagging), killedKeys},
		"no mark":                       {steps(noMark), killedKeys},
		"torn above the mark":           {steps(lagging, cutLastEntry), killedKeys - 1},
		"cut below the mark":            {steps(cutLastEntry), -1},
		"cut, and the mark is removed":  {steps(cutLastEntry, noMark), killedKeys - 1},
		"gap above the mark":            {steps(lagging, cutManifest), -1},
		"table unlisted, the log whole": {steps(cutManifest), -1},
		"log lost":                      {steps(func(f map[string][]byte) { delete(f, killedLog) }), -1},
		"folder lost": {steps(func(f map[string][]byte) {
			maps.DeleteFunc(f, func(name string, _ []byte) bool { return name != "mark" })
		}), -1},
		"manifest lost":     {steps(noMark, func(f map[string][]byte) { delete(f, "db/MANIFEST") }), -1},
		"log without bytes": {steps(func(f map[string][]byte) { f["db/00099.mem"] = nil }), killedKeys},
		"record length, no mark": {steps(noMark, func(f map[string][]byte) {
			f["db/MANIFEST"] = bytes.Clone(f["db/MANIFEST"])
			f["db/MANIFEST"][16+3] ^= 0x10 // of the first table
		}), -1},
	} {
		t.Run(name, func(t *testing.T) {
			files := maps.Clone(killed)
			for _, change := range c.changes {
				change(files)
			}
			if got := outcome(t, files); got != c.keys {
				t.Errorf("got %d keys, want %d (-1: refused)", got, c.keys)
			}
		})
	}
}

func steps(s ...func(map[string][]byte)) []func(map[string][]byte) { return s }

// A build without marks may write in between, and concurrent commits leave no gap.
func TestMarkSurvivesOtherWriters(t *testing.T) {
	m := lay(t, killedMarked(t))
	db, err := badgerdb.Open(badgerOptions(m.path("db")))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(put(db, "key of an older build", nil), badgerdb.Close(db)); err != nil {
		t.Fatal(err)
	}
	db = m.mustOpen(t)
	defer badgerdb.Close(db)
	const writers, each = 8, 20
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range each {
				if err := put(db, fmt.Sprint("key ", w, " ", i), nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if got, want := outcome(t, m.files(t)), killedKeys+1+writers*each; got != want {
		t.Errorf("got %d keys, want %d", got, want)
	}
}
