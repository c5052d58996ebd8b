package statedb

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A copyOfDB is the files of a database at one moment, and the entries that it had.
type copyOfDB struct {
	files map[string][]byte
	want  map[string]string
}

// runOn returns the copy after one more run with some commits, which ends in order or by a kill.
func runOn(t *testing.T, c copyOfDB, rnd *rand.Rand) copyOfDB {
	root := restore(t, c.files)
	db := open(t, at(root))
	for range rnd.IntN(4) {
		must.Succeed(t, put(db, fmt.Sprint("/", rnd.IntN(5)), fmt.Sprint(rnd.Uint64())))
	}
	want, err := entries(db)
	must.Succeed(t, err)

	// The files are taken while no compaction changes them.
	if rnd.IntN(2) == 0 && db.instance.pebble.Metrics().Compact.NumInProgress == 0 {
		killed := files(t, root)
		if db.instance.pebble.Metrics().Compact.Count == 0 {
			must.Succeed(t, db.Close())
			return copyOfDB{killed, want}
		}
	}
	must.Succeed(t, db.Close())
	return copyOfDB{files(t, root), want}
}

// over returns the files after one copy was copied over another.
func over(source, target copyOfDB) map[string][]byte {
	all := maps.Clone(target.files)
	maps.Copy(all, source.files)
	return all
}

// family returns older, newer and parted copies of one database.
func family(t *testing.T, rnd *rand.Rand) []copyOfDB {
	all := []copyOfDB{runOn(t, copyOfDB{}, rnd)}
	for range 6 {
		all = append(all, runOn(t, all[max(0, len(all)-1-rnd.IntN(3))], rnd))
	}
	return all
}

func TestACopyOverAnotherShowsTheSource(t *testing.T) {
	for seed := range testbed.Size[uint64](1, 6) {
		copies := family(t, rand.New(rand.NewPCG(seed, 0)))
		for i, source := range copies {
			for j, target := range copies {
				root := restore(t, over(source, target))
				for _, readOnly := range []bool{true, false, false} {
					o := at(root)
					o.ReadOnly = readOnly
					db, err := Open(o)
					if err != nil {
						t.Fatalf("seed %d, copy %d over %d: %v", seed, i, j, err)
					}
					got, err := entries(db)
					must.Succeed(t, err, db.Close())
					if !maps.Equal(got, source.want) {
						t.Fatalf("seed %d, copy %d over %d: got %v, want %v", seed, i, j, got, source.want)
					}
				}
			}
		}
	}
}

// Release 0.4.0 writes no note, so the number alone has to tell.
func TestWithoutANoteTheNumberDecides(t *testing.T) {
	root := t.TempDir()
	var copies []copyOfDB
	for run := range 3 {
		db := open(t, at(root))
		must.Succeed(t, put(db, "/run", fmt.Sprint(run)), db.Close())
		all := files(t, root)
		all["state.mark"] = markfile.Encode(db.last)
		copies = append(copies, copyOfDB{all, map[string]string{"/run": fmt.Sprint(run)}})
	}
	for _, pair := range [][2]int{{0, 2}, {2, 0}, {1, 2}} {
		source, target := copies[pair[0]], copies[pair[1]]
		if refused, err := intactOrRefused(t, over(source, target), source.want); refused || err != nil {
			t.Errorf("copy %d over %d: refused %v, %v; want the source's entries", pair[0], pair[1], refused, err)
		}
	}

	unknown := over(copies[0], copies[2])
	unknown["state.mark"] = markfile.Encode(1)
	if refused, err := intactOrRefused(t, unknown, nil); !refused || err != nil {
		t.Errorf("a mark of neither copy: refused %v, %v; want a refusal", refused, err)
	}
}

// Two copies that have parted may have one marker, and logs whose numbers of commits happen to continue each other.
func TestWithoutANoteTheLogOfALaterRunIsForeign(t *testing.T) {
	// Release 0.4.0 leaves its log, as a kill does.
	runOld := func(from map[string][]byte, key string) map[string][]byte {
		root := restore(t, from)
		db := open(t, at(root))
		must.Succeed(t, put(db, key, "value"))
		all := files(t, root)
		all["state.mark"] = markfile.Encode(db.last)
		must.Succeed(t, db.Close())
		return all
	}
	common := runOld(nil, "/common")
	source := runOld(common, "/source")

	root := restore(t, common)
	db := open(t, at(root))
	must.Succeed(t, put(db, "/target", "value"), db.Close())
	target := runOld(files(t, root), "/later")

	mixed := over(copyOfDB{files: source}, copyOfDB{files: target})
	want := map[string]string{"/common": "value", "/source": "value"}
	if refused, err := intactOrRefused(t, mixed, want); refused || err != nil {
		t.Errorf("refused %v, %v; want the source's entries", refused, err)
	}
}

func TestForeignFilesStayUntilTheCallerKnows(t *testing.T) {
	root := t.TempDir()
	var copies []copyOfDB
	for run := range 2 {
		db := open(t, at(root))
		must.Succeed(t, put(db, "/run", fmt.Sprint(run)), db.Close())
		copies = append(copies, copyOfDB{files: files(t, root)})
	}

	refusal := errors.New("not now")
	for _, answer := range []error{refusal, nil} {
		root := restore(t, over(copies[0], copies[1]))
		o := at(root)
		o.Overwritten = func() error { return answer }
		db := open(t, o)
		value, err := db.Get([]byte("/run"))
		must.Succeed(t, err, db.Close())
		if string(value) != "0" || !db.Overwritten() || IsMixed(o.Dir) != (answer != nil) {
			t.Errorf("after the answer %v: value %s, overwritten %v, still mixed %v", answer, value, db.Overwritten(), IsMixed(o.Dir))
		}
	}
}

// After a power loss, the note is the one that was last synced. It must not hide a log with acknowledged commits.
func TestTheNoteIsSyncedBeforeItCouldHideACommit(t *testing.T) {
	root := t.TempDir()
	must.Succeed(t, open(t, at(root)).Close())
	db := open(t, at(root))
	if !db.noteOutdated {
		t.Fatal("the closed database's note omits the new log, and no sync is due")
	}
	for i := range 40 { // several logs
		must.Succeed(t, put(db, fmt.Sprint("/", i), strings.Repeat("x", 100<<10)))
		mark, err := markfile.Read(db.o.Mark)
		must.Succeed(t, err)
		l, err := list(db.o.Dir)
		must.Succeed(t, err)
		if db.noteOutdated || !strings.Contains(mark.Note, l.logs[len(l.logs)-1]) {
			t.Fatalf("commit %d is acknowledged in %v with the note %q, unsynced: %v", i, l.logs, mark.Note, db.noteOutdated)
		}
	}
}

func TestAClosedDatabaseHasNoLog(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/key", "value"), db.Close())
	all := files(t, root)
	if slices.ContainsFunc(slices.Collect(maps.Keys(all)), func(name string) bool { return strings.HasSuffix(name, logExt) }) {
		t.Errorf("the files are %v, want no log", slices.Sorted(maps.Keys(all)))
	}
	value, err := open(t, at(restore(t, all))).Get([]byte("/key"))
	if err != nil || !bytes.Equal(value, []byte("value")) {
		t.Errorf("got %q, %v; want the value", value, err)
	}
}

func TestADeletedLogLosesNoCommit(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("an open file cannot be deleted")
	}
	root := t.TempDir()
	db := open(t, at(root))
	want := make(map[string]string)
	for i := range 3 {
		removeLogs(db.o.Dir)
		for _, key := range []string{fmt.Sprint("/first/", i), fmt.Sprint("/second/", i)} {
			must.Succeed(t, put(db, key, "value"))
			want[key] = "value"
		}
	}
	if refused, err := intactOrRefused(t, files(t, root), want); refused || err != nil {
		t.Errorf("after a kill: refused %v, %v; want all commits", refused, err)
	}
}
