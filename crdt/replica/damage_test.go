package replica_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// ways are the ways into a document that do not read its past.
func ways(ctx context.Context, d *replica.Doc) map[string]func() error {
	return map[string]func() error{
		"View":    func() error { _, err := d.View(ctx); return err },
		"Get":     func() error { _, _, err := d.Get(ctx, "k"); return err },
		"Field":   func() error { _, _, err := d.Field(ctx, "k"); return err },
		"Fields":  func() error { _, err := d.Fields(ctx); return err },
		"Members": func() error { _, err := d.Members(ctx); return err },
		"Has":     func() error { _, err := d.Has(ctx, d.ID()); return err },
		"From":    func() error { _, _, _, err := d.From(ctx); return err },
		"Update": func() error {
			_, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Counter("n").Add(1); return nil })
			return err
		},
		"Undo":    func() error { _, err := d.Undo(ctx); return err },
		"Redo":    func() error { _, err := d.Redo(ctx); return err },
		"Compact": func() error { _, err := d.Compact(ctx); return err },
		"Share":   func() error { _, err := d.Share(ctx, commit.Write); return err },
		"Log": func() (last error) {
			for _, err := range d.Log(ctx) {
				last = err
			}
			return last
		},
		"Export": func() error { return d.Export(ctx, io.Discard) },
	}
}

// Whatever finds the state in memory broken, nobody notices: it is computed again from the commits.
func TestBrokenInMemory(t *testing.T) {
	for way := range ways(t.Context(), nil) {
		inLab(t, func(l *lab) {
			a := l.person(1, replica.Options{})
			d, other := a.create("notes"), a.create("other")
			edit(t, d, set("k", 1))
			edit(t, d, set("k", 2))
			if _, err := d.Undo(l.ctx); err != nil { // or there is nothing to redo
				t.Fatal(err)
			}
			d.Break()
			if err := ways(l.ctx, d)[way](); err != nil {
				t.Errorf("%s: %v", way, err)
			}
			if v, ok, err := d.Get(l.ctx, "k"); err != nil || !ok && way != "Undo" {
				t.Errorf("after %s: %v, %v", way, v, err)
			}
			edit(t, d, set("after", true))
			edit(t, other, set("after", true))
			if err := d.Damage(); err != nil {
				t.Error(err)
			}
		})
	}
}

// A state that breaks again and again is not computed for ever: the document is damaged until somebody has it
// rebuilt. Others are at work, and what is on disk of it is known.
func TestBrokenForGood(t *testing.T) {
	inLab(t, func(l *lab) {
		var said bytes.Buffer
		warnings := slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelWarn})
		a := l.person(1, replica.Options{Logger: slog.New(warnings)})
		d, other := a.create("notes"), a.create("other")
		edit(t, d, set("k", 1))
		var err error
		for tries := 0; err == nil; tries++ {
			d.Break()
			if _, err = d.View(l.ctx); tries > 10 {
				t.Fatal("it is computed again for ever")
			}
		}
		var damaged *replica.DamagedError
		if !errors.As(err, &damaged) || !errors.Is(err, replica.ErrDamaged) || damaged.Doc != d.ID() || !strings.Contains(err.Error(), "doc rebuild notes") {
			t.Fatalf("got %v", err)
		}
		if d.Damage() == nil {
			t.Error("nothing tells that it is damaged")
		}
		synctest.Wait() // for who warns
		before := said.Len()
		for way, f := range ways(l.ctx, d) {
			if err := f(); !errors.As(err, &damaged) {
				t.Errorf("%s: got %v", way, err)
			}
		}
		if said.Len() > before {
			t.Errorf("it is said again: %s", said.String()[before:])
		}
		if n, err := d.Len(l.ctx); n != 2 || err != nil || len(heads(t, d)) != 1 {
			t.Errorf("%d commits, %v", n, err)
		}
		edit(t, other, set("k", 1))
		if err := d.Rebuild(l.ctx); err != nil || d.Damage() != nil {
			t.Fatalf("rebuild: %v, %v", err, d.Damage())
		}
		if v := view(t, d); !reflect.DeepEqual(v, map[string]any{"k": int64(1)}) {
			t.Errorf("got %v", v)
		}
	})
}

// faulty is a store at which whoever reads the log of a document panics.
type faulty struct {
	ds.Batching
	prefix string
	reads  atomic.Int64
}

func (f *faulty) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	if f.prefix != "" && strings.HasPrefix(k.String(), f.prefix) {
		f.reads.Add(1)
		panic("this cannot be read")
	}
	return f.Batching.Get(ctx, k)
}

// A document that cannot be computed from what is on disk is said to be damaged, once. All others can be
// used, and it can when it is rebuilt.
func TestCrashAtStart(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		d, other := a.create("notes"), a.create("other")
		edit(t, d, set("k", 1))
		a.stop()
		a.host.Close()
		store := &faulty{Batching: a.store, prefix: "/crdt/log/" + d.ID().String()}
		again := l.person(1, replica.Options{Store: store})
		if _, err := again.Open(l.ctx, "notes"); !errors.Is(err, replica.ErrDamaged) {
			t.Fatalf("got %v", err)
		}
		d = again.Docs()[0]
		reads := store.reads.Load()
		for way, f := range ways(l.ctx, d) {
			if err := f(); !errors.Is(err, replica.ErrDamaged) {
				t.Errorf("%s: got %v", way, err)
			}
		}
		if store.reads.Load() != reads || reads == 0 {
			t.Errorf("it was read %d times, then %d", reads, store.reads.Load())
		}
		if n, err := d.Len(l.ctx); n != 2 || err != nil {
			t.Errorf("%d commits, %v", n, err)
		}
		edit(t, again.open(other.Name()), set("k", 1))
		if err := d.Rebuild(l.ctx); !errors.Is(err, replica.ErrDamaged) {
			t.Errorf("rebuild what cannot be read: %v", err)
		}
		store.prefix = ""
		if err := d.Rebuild(l.ctx); err != nil {
			t.Fatal(err)
		}
		if v := view(t, d); v["k"] != int64(1) {
			t.Errorf("got %v", v)
		}
	})
}

// A snapshot that says anything at all, with the right checksum, takes nothing down, and Rebuild makes the
// document what its commits say.
func TestWrongSnapshot(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		d := a.create("notes")
		for i := range 40 {
			edit(t, d, func(tx *crdt.Tx) {
				tx.Text("t").Insert(i/2, fmt.Sprint(i, " "))
				tx.Text("t").Delete(i/3, 1)
				tx.List("l").Insert(0, i, fmt.Sprint(i))
				tx.Map("m").Set(fmt.Sprint(i%7), i)
			})
		}
		want := view(t, d)
		a.stop()
		a.host.Close()
		rng := rand.New(rand.NewPCG(1, 2))
		for range 300 {
			trySnapshot(t, l, a.store, want, rng)
		}
	})
}

// trySnapshot changes the snapshot of a document somewhere, and uses the document.
func trySnapshot(t *testing.T, l *lab, from ds.Batching, want map[string]any, rng *rand.Rand) {
	t.Helper()
	store := memory()
	for k, v := range copyOf(t, from) {
		if strings.HasPrefix(k.String(), "/crdt/snapshots/") && strings.Count(k.String(), "/") == 5 {
			end := len(v) - 4
			for range 1 + rng.IntN(3) {
				v[40+rng.IntN(end-40)] = byte(rng.Uint32())
			}
			binary.BigEndian.PutUint32(v[end:], crc32.Checksum(v[:end], crc32.MakeTable(crc32.Castagnoli)))
		}
		if err := store.Put(l.ctx, k, v); err != nil {
			t.Fatal(err)
		}
	}
	r, err := replica.Open(l.ctx, replica.Options{Store: store, Key: keyOf(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	d := r.Docs()[0]
	for _, way := range []string{"View", "Fields", "Members", "Export"} {
		_ = ways(l.ctx, d)[way]() // it may be damaged
	}
	if err := d.Rebuild(l.ctx); err != nil {
		t.Fatal(err)
	}
	if v := view(t, d); !reflect.DeepEqual(v, want) {
		t.Fatalf("got %v, want %v", v, want)
	}
	edit(t, d, func(tx *crdt.Tx) { tx.Text("t").Insert(3, "x"); tx.List("l").Delete(1, 2) })
}

// What a peer sends may make a document panic each time. The peer is not listened to any more, and edits here,
// and by others, go on.
func TestPeerMakesItCrash(t *testing.T) {
	inLab(t, func(l *lab) {
		store := &faulty{Batching: memory()}
		a, b, c := l.person(1, replica.Options{Store: store}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		da := a.create("notes", writer(2), writer(3))
		l.connect(a, b, c)
		db, dc := b.open(da.ID().String()), c.open(da.ID().String())
		edit(t, db, set("b", 1))
		within(t, time.Minute, da, db, dc)
		l.hub.lose(true)
		// Who is removed while editing makes commits void: for that, old commits are read, at which a panics.
		edit(t, dc, set("void", 1))
		edit(t, da, func(tx *crdt.Tx) { tx.Grant(authorOf(3), commit.None) })
		synctest.Wait()
		store.prefix = "/crdt/commits/"
		l.hub.lose(false)
		for range 4 {
			edit(t, dc, set("more", 1))
			time.Sleep(time.Minute)
		}
		edit(t, da, set("a", 1))
		if v := view(t, da); v["a"] != int64(1) {
			t.Errorf("got %v", v)
		}
		if err := da.Damage(); !errors.Is(err, replica.ErrDamaged) {
			t.Errorf("what is said: %v", err)
		}
		store.prefix = ""
		if err := da.Rebuild(l.ctx); err != nil {
			t.Fatal(err)
		}
		l.connect(a, b, c)
		within(t, time.Minute, da, db)
	})
}
