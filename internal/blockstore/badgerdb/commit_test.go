package badgerdb_test

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

// commit writes a value of 64 KiB.
func commit(db *badger.DB, i int) error {
	txn := db.NewTransaction(true)
	defer txn.Discard()
	if err := txn.Set(binary.BigEndian.AppendUint32(nil, uint32(i)), make([]byte, 64<<10)); err != nil {
		return err
	}
	return badgerdb.Commit(db, txn)
}

// unwritable opens a database, to which no more files can be added then.
func unwritable(t *testing.T) *badger.DB {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("open files cannot be moved")
	}
	dir := filepath.Join(t.TempDir(), "db")
	db, err := badgerdb.Open(badgerOptions(dir).WithValueThreshold(100 << 10))
	if err != nil {
		t.Fatal(err)
	}
	if err := commit(db, 0); err != nil {
		t.Fatal(err)
	}
	// The folder never returns: badger goes on trying, and would write while the test's files are removed.
	if err := os.Rename(dir, dir+" elsewhere"); err != nil {
		t.Fatal(err)
	}
	return db
}

func tellsWhy(err error) bool {
	return err != nil && strings.Contains(err.Error(), syscall.ENOENT.Error()) && !errors.Is(err, badgerdb.ErrDamaged)
}

// TestCommitEnds: badger would wait for ever for a file that it cannot make; Commit tells why,
// and nothing is written after a commit of which nobody knows whether it will be.
func TestCommitEnds(t *testing.T) {
	db := unwritable(t)
	var err error
	for i := 1; err == nil && i < 1000; i++ {
		err = commit(db, i)
	}
	if !tellsWhy(err) {
		t.Errorf("the first that cannot be written: %v", err)
	}
	if err := commit(db, 0); err == nil {
		t.Error("another is written after it")
	}
}

func TestCloseEnds(t *testing.T) {
	if err := badgerdb.Close(unwritable(t)); !tellsWhy(err) {
		t.Errorf("got %v", err)
	}
}

// TestCommitSettles: where badger's msync does not make a commit durable, Commit hands the maps
// over and then syncs the log that was written, and each table once, the last one when the database
// is closed. When that fails nothing more is written.
func TestCommitSettles(t *testing.T) {
	dir := t.TempDir()
	db, err := badgerdb.Open(badgerOptions(dir).WithValueThreshold(100 << 10))
	if err != nil {
		t.Fatal(err)
	}
	var calls []string // since the last commit
	synced := map[string]int{}
	var broken error
	badgerdb.SettleBy(db, func() error {
		calls = append(calls, "flush")
		return nil
	}, func(name string) error {
		calls = append(calls, filepath.Ext(name))
		synced[filepath.Base(name)]++
		return broken
	})
	for i := range 100 { // several tables
		calls = nil
		if err := commit(db, i); err != nil {
			t.Fatal(err)
		}
		if calls[0] != "flush" || calls[len(calls)-1] != ".mem" {
			t.Fatalf("commit %d: %v", i, calls)
		}
	}
	tables := 0
	for name, times := range synced {
		if filepath.Ext(name) == ".sst" {
			tables++
			if times != 1 {
				t.Errorf("table %s was synced %d times", name, times)
			}
		}
	}
	if tables == 0 {
		t.Error("no table was synced")
	}
	broken = errors.New("the drive is gone")
	if err := commit(db, 0); !errors.Is(err, broken) {
		t.Errorf("a commit that is not durable: %v", err)
	}
	broken = nil
	if err := commit(db, 0); !errors.Is(err, badgerdb.ErrUnsettled) {
		t.Errorf("the one after it: %v", err)
	}
	if err := badgerdb.Close(db); err != nil {
		t.Error(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	if err != nil || len(left) == 0 {
		t.Errorf("tables: %v, %v", left, err)
	}
	for _, name := range left {
		if synced[filepath.Base(name)] == 0 {
			t.Errorf("%s was closed and not synced", name)
		}
	}
}
