package statedb

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// killed returns the files that a kill leaves of a database with tables and a log, and its entries.
func killed(t *testing.T) (map[string][]byte, map[string]string) {
	root := t.TempDir()
	var db *DB
	for run := range 3 {
		if db != nil {
			must.Succeed(t, db.Close())
		}
		db = open(t, at(root))
		for i := range 4 {
			must.Succeed(t, put(db, fmt.Sprintf("/%d/%d", run, i), fmt.Sprint("value ", run, i)))
		}
	}
	want, err := entries(db)
	must.Succeed(t, err)
	return files(t, root), want
}

// intactOrRefused checks that damaged files either give all entries, or are refused and stay as they are.
func intactOrRefused(t *testing.T, all map[string][]byte, want map[string]string) (refused bool, err error) {
	root := restore(t, all)
	db, err := Open(at(root))
	if errors.Is(err, ErrDamaged) {
		if !maps.EqualFunc(all, files(t, root), bytes.Equal) {
			return true, errors.New("refused, but files have changed")
		}
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer db.Close()
	if got, err := entries(db); err != nil || !maps.Equal(got, want) {
		return false, fmt.Errorf("opens with %d of %d entries: %v", len(got), len(want), err)
	}
	return false, nil
}

func TestFlippedBitIsNoticed(t *testing.T) {
	all, want := killed(t)
	flips, seed := testbed.Size(10, 100), rand.Uint64()
	t.Logf("seed %d", seed)
	rnd, refusals := rand.New(rand.NewPCG(seed, 0)), 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		data := bytes.TrimRight(all[name], "\x00")
		for range min(flips, len(data)) {
			at, bit := rnd.IntN(len(data)), byte(1)<<rnd.IntN(8)
			data[at] ^= bit
			refused, err := intactOrRefused(t, all, want)
			if err != nil {
				t.Errorf("%s, byte %d, bit %#x: %v", name, at, bit, err)
			}
			if refused {
				refusals++
			}
			data[at] ^= bit
		}
	}
	if refusals < flips {
		t.Errorf("only %d flips were refused", refusals)
	}
}

func TestLostOrShortenedFileIsNoticed(t *testing.T) {
	all, want := killed(t)
	for name, data := range all {
		data = bytes.TrimRight(data, "\x00")
		for _, size := range []int{-1, 0, len(data) / 2, max(0, len(data)-30)} {
			damaged := maps.Clone(all)
			if size < 0 {
				delete(damaged, name)
			} else {
				damaged[name] = data[:size]
			}
			if _, err := intactOrRefused(t, damaged, want); err != nil {
				t.Errorf("%s with %d bytes: %v", name, size, err)
			}
		}
	}
}

func TestRollbackIsNoticed(t *testing.T) {
	older, _ := killed(t)
	root := restore(t, older)
	db := open(t, at(root))
	must.Succeed(t, put(db, "/later", ""), db.Close())
	older["state.mark"] = files(t, root)["state.mark"]
	if refused, err := intactOrRefused(t, older, nil); !refused || err != nil {
		t.Errorf("an older folder: refused %v, %v", refused, err)
	}

	must.Succeed(t, os.RemoveAll(at(root).Dir))
	if _, err := Open(at(root)); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "mount") {
		t.Errorf("a missing folder: %v", err)
	}
	if _, err := os.Stat(at(root).Dir); err == nil {
		t.Error("the missing folder was made")
	}
}

// A large database opens unverified. The read that reaches the damage fails, and all writes after it.
func TestDamageIsFoundByTheReadThatReachesIt(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	fill(t, db, "/")
	must.Succeed(t, db.instance.compact([][]byte{[]byte("/")}), db.Close())
	all := files(t, root)
	const key = "/128-24"
	for name, data := range all {
		if at := bytes.Index(data, []byte(key+"  ")); at >= 0 && path.Ext(name) == tableExt {
			clear(data[at:][:100])
		}
	}
	root = restore(t, all)
	db = open(t, at(root))
	if _, err := db.Get([]byte("/000-00")); err != nil {
		t.Errorf("an intact entry: %v", err)
	}
	_, getErr := db.Get([]byte(key))
	_, scanErr := entries(db)
	for i, err := range []error{getErr, scanErr, db.Verify(), put(db, "/new", ""), db.Erase([]string{"/0"}), db.Close()} {
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("call %d: %v, want ErrDamaged", i, err)
		}
	}
	values, whole := Salvage(at(root).Dir, at(root).Mark)
	if lost := 48*256 - len(values); whole || lost == 0 || lost > 8 {
		t.Errorf("salvage: whole %v, and %d entries are lost, want those of one block", whole, lost)
	}
}

func TestSalvage(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/table", "old"), put(db, "/deleted", "value"), db.Close())
	db = open(t, at(root))
	long := strings.Repeat("several chunks ", 5000)
	must.Succeed(t, put(db, "/table", "new"), put(db, "/decays", "value"), put(db, "/long", long))
	must.Succeed(t, db.Commit([]Change{{Key: []byte("/deleted"), Delete: true}}))
	all := files(t, root)
	maps.DeleteFunc(all, func(name string, _ []byte) bool { return strings.Contains(name, "MANIFEST") })
	want := map[string][]byte{"/table": []byte("new"), "/decays": []byte("value"), "/long": []byte(long)}

	o := at(restore(t, all))
	if got, whole := Salvage(o.Dir, o.Mark); !whole || !maps.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("without a manifest: whole %v, keys %q", whole, slices.Collect(maps.Keys(got)))
	}
	for name, data := range all {
		all[name] = bytes.Replace(data, []byte("decays"), []byte("rotten"), 1)
	}
	delete(want, "/decays")
	o = at(restore(t, all))
	if got, whole := Salvage(o.Dir, o.Mark); whole || !maps.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("with a damaged log: whole %v, keys %q", whole, slices.Collect(maps.Keys(got)))
	}
}

func TestSalvageRepairsOneByteOfABlock(t *testing.T) {
	all, want := killed(t)
	for name, data := range all {
		if path.Ext(name) == tableExt {
			data[bytes.Index(data, []byte("value"))] ^= 0x5a
		}
	}
	o := at(restore(t, all))
	got, whole := Salvage(o.Dir, o.Mark)
	if whole || !maps.EqualFunc(got, want, func(g []byte, w string) bool { return string(g) == w }) {
		t.Errorf("whole %v, got %q", whole, got)
	}
}

// FuzzSalvage gives Salvage the files of a backup that anyone may have made.
func FuzzSalvage(f *testing.F) {
	root := f.TempDir()
	for range 2 {
		db := open(f, at(root))
		must.Succeed(f, put(db, "/key", "value"), db.Close())
	}
	for name, data := range files(f, root) {
		if ext := path.Ext(name); ext == tableExt || ext == logExt {
			f.Add(path.Base(name), data)
		}
	}
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		o := at(t.TempDir())
		if os.Mkdir(o.Dir, 0o700) != nil || os.WriteFile(o.Dir+"/"+path.Base(name), data, 0o600) != nil {
			t.Skip("no name of a file")
		}
		if _, whole := Salvage(o.Dir, o.Mark); whole {
			t.Error("whole without a mark")
		}
	})
}
