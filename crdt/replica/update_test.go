package replica_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// slow is a store of which batches take a while to commit.
type slow struct {
	ds.Batching
	mu    sync.Mutex
	takes time.Duration
}

func (s *slow) take(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takes = d
}

func (s *slow) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := s.Batching.Batch(ctx)
	return slowBatch{b, s}, err
}

type slowBatch struct {
	ds.Batch
	store *slow
}

func (b slowBatch) Commit(ctx context.Context) error {
	b.store.mu.Lock()
	takes := b.store.takes
	b.store.mu.Unlock()
	time.Sleep(takes) // of virtual time
	return b.Batch.Commit(ctx)
}

func add(tx *crdt.Tx) error { tx.Counter("n").Add(1); return nil }

// Whoever makes an edit again after an error that is no ErrPending has it once, whenever the context ends.
func TestUpdateTellsTheTruth(t *testing.T) {
	for _, takes := range []time.Duration{0, 100 * time.Millisecond, 10 * time.Second} {
		for _, after := range []time.Duration{0, 1, 50 * time.Millisecond, 150 * time.Millisecond, 5 * time.Second} {
			inLab(t, func(l *lab) {
				store := &slow{Batching: memory()}
				a := l.person(1, replica.Options{Store: store})
				d := a.create("notes")
				store.take(takes)
				ctx, cancel := context.WithTimeout(l.ctx, after)
				defer cancel()
				id, err := d.Update(ctx, add)
				pending := errors.Is(err, replica.ErrPending)
				switch {
				case pending && (takes < 10*time.Second || !errors.Is(err, context.DeadlineExceeded) || id == (commit.ID{})):
					t.Errorf("a write of %v, %v to wait: %s, %v", takes, after, id, err)
				case err != nil && !pending:
					if _, err := d.Update(l.ctx, add); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(time.Minute)
				if v := view(t, d); v["n"] != int64(1) {
					t.Errorf("a write of %v, %v to wait: %v edits, after %v", takes, after, v["n"], err)
				}
			})
		}
	}
}

// A context that ends in the function of an Update, or before, leaves no edit behind.
func TestUpdateCancelled(t *testing.T) {
	inLab(t, func(l *lab) {
		d := l.person(1, replica.Options{}).create("notes")
		ctx, cancel := context.WithCancel(l.ctx)
		defer cancel()
		for _, when := range []string{"within", "before"} {
			_, err := d.Update(ctx, func(tx *crdt.Tx) error { cancel(); return add(tx) })
			if !errors.Is(err, context.Canceled) || errors.Is(err, replica.ErrPending) {
				t.Errorf("%s: got %v", when, err)
			}
		}
		if _, err := d.Undo(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("undo: got %v", err)
		}
		time.Sleep(time.Second)
		if v := view(t, d); len(v) != 0 || len(heads(t, d)) != 1 {
			t.Errorf("got %v", v)
		}
	})
}

// The function of an Update can read the document, and is told at once what it cannot do. Whatever it does,
// the document can be used afterwards.
func TestInUpdate(t *testing.T) {
	reads := []string{"View", "Get", "Field", "Fields", "Members", "Has", "From", "Share", "Log"}
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		d, other := a.create("notes"), a.create("other")
		edit(t, d, set("k", 1))
		began := time.Now()
		for way, f := range ways(l.ctx, d) {
			var inner error
			_, err := d.Update(l.ctx, func(tx *crdt.Tx) error { inner = f(); return add(tx) })
			if err != nil {
				t.Errorf("%s: the Update around it: %v", way, err)
			}
			readable := strings.Contains(strings.Join(reads, " "), way)
			if readable && inner != nil || !readable && !errors.Is(inner, replica.ErrInUpdate) {
				t.Errorf("%s: got %v", way, inner)
			}
		}
		_, err := d.Update(l.ctx, func(tx *crdt.Tx) error {
			more := []error{a.Forget(l.ctx, "notes"), a.Close(), d.Wait(l.ctx, commit.ID{1}), d.Rebuild(l.ctx)}
			for _, err := range d.Watch(l.ctx) {
				more = append(more, err)
			}
			for i, err := range more {
				if !errors.Is(err, replica.ErrInUpdate) {
					t.Errorf("%d: got %v", i, err)
				}
			}
			if err := d.Wait(l.ctx, d.ID()); err != nil {
				t.Errorf("wait for what is here: %v", err)
			}
			v, _, err := d.Get(l.ctx, "k")
			if tx.Set("copy", v); err != nil {
				return err
			}
			_, err = other.Update(l.ctx, func(tx *crdt.Tx) error {
				v, _, err := d.Get(l.ctx, "k")
				tx.Set("copy", v)
				return err
			})
			return err
		})
		if err != nil || view(t, d)["copy"] != int64(1) || view(t, other)["copy"] != int64(1) {
			t.Errorf("got %v, %v, %v", view(t, d), view(t, other), err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// Who waits for a document that somebody has for long waits until the context ends.
func TestLockWithContext(t *testing.T) {
	inLab(t, func(l *lab) {
		d := l.person(1, replica.Options{}).create("notes")
		free := make(chan struct{})
		go d.Update(l.ctx, func(tx *crdt.Tx) error { <-free; return add(tx) })
		synctest.Wait()
		for way := range ways(l.ctx, d) {
			if way == "Export" {
				continue // it reads what is on disk
			}
			ctx, cancel := context.WithTimeout(l.ctx, time.Second)
			defer cancel()
			began := time.Now()
			if err := ways(ctx, d)[way](); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
				t.Errorf("%s: got %v after %v", way, err, time.Since(began))
			}
		}
		close(free)
		synctest.Wait()
		if v := view(t, d); v["n"] != int64(1) {
			t.Errorf("got %v", v)
		}
	})
}

// A panic of the function of an Update is its caller's, and the document's lock is free.
func TestPanicInUpdate(t *testing.T) {
	inLab(t, func(l *lab) {
		d := l.person(1, replica.Options{}).create("notes")
		var none map[string]int
		for name, f := range map[string]func(*crdt.Tx) error{
			"panic":   func(*crdt.Tx) error { panic("mine") },
			"runtime": func(*crdt.Tx) error { none["k"]++; return nil },
			"library": func(*crdt.Tx) error { _ = strings.Repeat("x", -1); return nil },
		} {
			func() {
				defer func() {
					if recover() == nil {
						t.Errorf("%s: the panic is swallowed", name)
					}
				}()
				d.Update(l.ctx, func(tx *crdt.Tx) error { tx.Set("k", 1); return f(tx) })
			}()
		}
		var over sync.WaitGroup
		over.Go(func() { d.Update(l.ctx, func(*crdt.Tx) error { t.SkipNow(); return nil }) })
		over.Wait()
		edit(t, d, set("after", 1))
		if v := view(t, d); len(v) != 1 || d.Damage() != nil {
			t.Errorf("got %v, %v", v, d.Damage())
		}
	})
}

// Undo takes back what one Update did, whoever edited at the same time, and again the one before.
func TestUndoOneUpdate(t *testing.T) {
	inLab(t, func(l *lab) {
		store := &slow{Batching: memory()}
		a := l.person(1, replica.Options{Store: store})
		d := a.create("notes")
		store.take(time.Millisecond)
		var people sync.WaitGroup
		ids := make([]commit.ID, 10)
		began := time.Now()
		for i := range ids {
			people.Go(func() { ids[i] = edit(t, d, func(tx *crdt.Tx) { tx.Map("cards").Set(fmt.Sprint(i), i) }) })
		}
		people.Wait()
		if took := time.Since(began); took > 2*time.Millisecond {
			t.Errorf("10 edits at once took %v, where a write takes 1 ms", took)
		}
		for left := 9; left > 0; left-- {
			if _, err := d.Undo(l.ctx); err != nil {
				t.Fatal(err)
			}
			if cards, _ := view(t, d)["cards"].(map[string]any); len(cards) != left {
				t.Fatalf("%d cards are left, not %d", len(cards), left)
			}
		}
		if has, err := d.Has(l.ctx, ids...); !has || err != nil {
			t.Errorf("the commits of the edits are not there: %v", err)
		}
	})
}

// Edits that are gathered while the disk is busy share a commit, and an Update among them has its own.
func TestGather(t *testing.T) {
	inLab(t, func(l *lab) {
		store := &slow{Batching: memory()}
		d := l.person(1, replica.Options{Store: store}).create("notes")
		store.take(time.Second)
		var all sync.WaitGroup
		var mu sync.Mutex
		ids := make(map[string]map[commit.ID]int)
		edit := func(who string, update func(context.Context, func(*crdt.Tx) error) (commit.ID, error)) {
			all.Go(func() {
				id, err := update(l.ctx, add)
				if err != nil {
					t.Errorf("%s: %v", who, err)
				}
				mu.Lock()
				defer mu.Unlock()
				if ids[who] == nil {
					ids[who] = make(map[commit.ID]int)
				}
				ids[who][id]++
			})
		}
		edit("first", d.Update) // the disk is busy with it
		synctest.Wait()
		for _, who := range []string{"before", "after"} {
			for range 10 {
				edit(who, d.Gather)
			}
			synctest.Wait()
			if who == "before" {
				edit("between", d.Update)
				synctest.Wait()
			}
		}
		all.Wait()
		found := make(map[commit.ID]bool)
		for who, of := range ids {
			if len(of) != 1 {
				t.Errorf("%s: edits are in %d commits", who, len(of))
			}
			for id := range of {
				found[id] = true
				if ok, err := d.Has(l.ctx, id); !ok || err != nil {
					t.Errorf("%s: commit %s is there: %t, %v", who, id, ok, err)
				}
			}
		}
		if n, err := d.Len(l.ctx); n != 5 || err != nil || len(found) != 4 {
			t.Errorf("%d commits, %d of them of edits, %v; want 5 and 4", n, len(found), err)
		}
		if v := view(t, d); v["n"] != int64(22) {
			t.Errorf("got %v", v)
		}
	})
}

// gated is a store whose next write, once it is armed, waits for the gate to open.
type gated struct {
	ds.Batching
	gate atomic.Pointer[chan struct{}]
}

func (g *gated) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := g.Batching.Batch(ctx)
	if gate := g.gate.Swap(nil); gate != nil {
		<-*gate
	}
	return b, err
}

// A watcher's deltas are decrypted while the next editor encrypts. An edit that is sealed with another
// commit's header reads as empty ever after. That is rare; the race detector sees its cause in each round.
func TestWatchedPrivateDocumentKeepsEveryEdit(t *testing.T) {
	const rounds = 200
	inLab(t, func(l *lab) {
		store := &gated{Batching: memory()}
		ann := l.person(1, replica.Options{Store: store})
		d := must.Get(ann.CreatePrivate(l.ctx, "", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
		ctx, cancel := context.WithCancel(l.ctx)
		var watcher, first sync.WaitGroup
		watcher.Go(func() {
			for range d.Watch(ctx) {
			}
		})
		synctest.Wait()
		for i := range rounds {
			gate := make(chan struct{})
			store.gate.Store(&gate)
			first.Go(func() { edit(t, d, set(fmt.Sprint("first", i), i)) })
			synctest.Wait()
			edit(t, d, func(tx *crdt.Tx) { tx.Set(fmt.Sprint("second", i), i); close(gate) })
			first.Wait()
		}
		cancel()
		watcher.Wait()
		if err := d.Rebuild(l.ctx); err != nil {
			t.Fatal(err)
		}
		if got := len(view(t, d)); got != 2*rounds {
			t.Errorf("%d of %d edits are on disk", got, 2*rounds)
		}
	})
}
