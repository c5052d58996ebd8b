package derived

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// lab is a table, and the map that it should equal.
type lab struct {
	*testing.T
	o     Options
	db    *DB
	table *Table
	want  map[string]string
	full  error
}

func newLab(t *testing.T) *lab {
	l := &lab{T: t, want: make(map[string]string)}
	l.o = Options{Dir: t.TempDir(), Source: t.TempDir(), Room: func(int64) error { return l.full }}
	l.open()
	l.rebuild()
	t.Cleanup(func() { l.db.Close() })
	return l
}

func (l *lab) open() {
	l.db = Open(l.o)
	l.table = l.db.Table("t").Cached()
}

func (l *lab) rebuild() {
	must.Succeed(l, l.table.Rebuild(func() error {
		for key, value := range l.want {
			l.table.Set(key, value)
		}
		return nil
	}))
}

const keyCount = 3 * sealedMax

func (l *lab) change(rng *rand.Rand, n int) {
	for range n {
		key := fmt.Sprint(rng.IntN(keyCount))
		l.want[key] = fmt.Sprint(rng.Int())
		if rng.IntN(4) == 0 {
			delete(l.want, key)
		}
		l.table.Set(key, l.want[key])
	}
}

// check fails the test on a wrong answer, and returns the error of a refusal.
func (l *lab) check() error {
	l.Helper()
	for i := range keyCount {
		got, err := l.table.Get(fmt.Sprint(i))
		if err != nil {
			return err
		}
		if want := l.want[fmt.Sprint(i)]; got != want {
			l.Fatalf("key %d has %q, want %q", i, got, want)
		}
	}
	got := make(map[string]string)
	err := l.table.Scan("", func(key, value string) bool { got[key] += value; return true })
	if err == nil && !maps.Equal(got, l.want) {
		l.Fatalf("a scan has %d entries, want %d others", len(got), len(l.want))
	}
	return err
}

// The bubble also shows that no goroutine outlives Close.
func TestTableEqualsAMap(t *testing.T) { synctest.Test(t, tableEqualsAMap) }

func tableEqualsAMap(t *testing.T) {
	l, rng := newLab(t), rand.New(rand.NewPCG(1, 1))
	for range 60 {
		switch rng.IntN(5) {
		case 0:
			l.table.Drop()
			l.change(rng, 100)
			l.rebuild()
		case 1:
			l.full = errors.New("disk full")
			l.db.flush()
			l.full = nil
		case 2:
			l.db.flush()
			must.Succeed(l, l.check())
			fallthrough
		default:
			l.db.Close()
			l.open()
		}
		l.change(rng, 1<<rng.IntN(13))
		must.Succeed(l, l.check())
	}
}

// Damage keeps a file's time, as a power loss or decay does.
func TestDamageNeverChangesAnAnswer(t *testing.T) {
	l, rng, refusals := newLab(t), rand.New(rand.NewPCG(2, 2)), 0
	trials := testbed.Size(12, 40)
	for range trials {
		for range 1 + rng.IntN(3) {
			l.db.Close()
			l.open()
			l.change(rng, keyCount)
		}
		l.db.Close()
		tables, _ := filepath.Glob(filepath.Join(l.o.Dir, "pebble", "*.sst"))
		manifests, _ := filepath.Glob(filepath.Join(l.o.Dir, "pebble", "MANIFEST-*"))
		files := append(tables, manifests...)
		name := append(files, filepath.Join(l.o.Dir, "seal"))[rng.IntN(len(files)+1)]
		info, err := os.Stat(name)
		must.Succeed(l, err)
		data, err := os.ReadFile(name)
		switch at := rng.IntN(len(data) + 1); rng.IntN(4) {
		case 0:
			data = data[:at]
		case 1:
			clear(data[at:])
		case 2:
			clear(data)
		default:
			copy(data[at:], "x")
		}
		must.Succeed(l, errors.Join(err, os.WriteFile(name, data, 0o600), os.Chtimes(name, info.ModTime(), info.ModTime())))
		l.open()
		if l.check() != nil {
			refusals++
		}
		l.db.fail(l.db.disk)
		l.rebuild()
	}
	if refusals < trials/2 {
		t.Errorf("only %d faults were noticed", refusals)
	}
}

func TestAStaleTableIsLost(t *testing.T) {
	for name, event := range map[string]func(*lab){
		"a doubtful source":         func(l *lab) { l.open(); l.db.Discard(); l.db.Close() },
		"a kill":                    func(l *lab) { Open(l.o) },
		"a build without the table": func(l *lab) { Open(l.o).Close() },
		"a change of the source":    func(l *lab) { must.Succeed(l, os.WriteFile(filepath.Join(l.o.Source, "new"), nil, 0o600)) },
	} {
		l := newLab(t)
		l.db.Close()
		event(l)
		l.open()
		if l.table.Ready() || l.check() == nil {
			t.Errorf("the table is trusted after %s", name)
		}
	}
}

func TestARepeatedLookupSeesEachFlush(t *testing.T) {
	l := newLab(t)
	table := l.db.Table("uncached")
	must.Succeed(l, table.Rebuild(func() error { return nil }))
	for _, want := range []string{"first", "second", "", "third"} {
		table.Set("key", want)
		l.db.flush()
		for range 2 {
			if got, err := table.Get("key"); got != want || err != nil {
				t.Fatalf("got %q, %v; want %q", got, err, want)
			}
		}
	}
}
