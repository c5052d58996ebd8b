package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Close ends Run, and a Join that waits for its issuer, which then leaves no document on disk.
func TestCloseEndsRunAndJoin(t *testing.T) {
	inLab(t, func(l *lab) {
		store, silent := memory(), l.host(2)
		silent.SetStreamHandler(wire.Protocol, func(network.Stream) {})
		r, err := replica.Open(l.ctx, replica.Options{Store: store, Key: keyOf(1), Host: l.host(1)})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 2)
		go func() { ended <- r.Run(l.ctx) }()
		go func() {
			_, err := r.Join(l.ctx, replica.Ticket{Doc: commit.ID{1}, Peer: peer.AddrInfo{ID: silent.ID(), Addrs: silent.Addrs()}}, "notes")
			ended <- err
		}()
		time.Sleep(5 * time.Second) // of virtual time, for Join to be pulling
		if err := r.Run(l.ctx); err == nil || len(r.Docs()) != 1 {
			t.Errorf("a second Run: %v, with %d documents", err, len(r.Docs()))
		}
		began := time.Now()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		for range 2 {
			if err := <-ended; !errors.Is(err, replica.ErrClosed) || time.Since(began) > 3*time.Second {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
		if n := left(t, store); n > 0 {
			t.Errorf("%d keys are left", n)
		}
	})
}

// An Update whose function blocks holds up neither Close nor the deadlines of other calls.
func TestBlockedUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory()
		r := alone(t, 1, store)
		d := createAlone(t, r)
		release := make(chan struct{})
		var update, others sync.WaitGroup
		update.Go(func() {
			_, err := d.Update(t.Context(), func(tx *crdt.Tx) error { tx.Set("k", 1); <-release; return nil })
			if !errors.Is(err, replica.ErrClosed) {
				t.Errorf("Update: %v", err)
			}
		})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for range d.Watch(ctx) {
		}
		others.Go(func() {
			if _, err := d.View(t.Context()); !errors.Is(err, replica.ErrClosed) {
				t.Errorf("View: %v", err)
			}
		})
		synctest.Wait()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		others.Wait()
		close(release)
		update.Wait()
		if v := view(t, alone(t, 1, store).Docs()[0]); len(v) > 0 {
			t.Errorf("the edit that failed is there: %v", v)
		}
	})
}

// fragile is a store whose reads take virtual time, and that must not be read once it is closed.
type fragile struct {
	ds.Batching
	closed, misused atomic.Bool
}

func (f *fragile) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	time.Sleep(time.Minute)
	if f.closed.Load() {
		f.misused.Store(true)
	}
	return f.Batching.Get(ctx, k)
}

// Neither a call under way nor a document from At uses the store after Close.
func TestStoreUnusedAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &fragile{Batching: memory()}
		r := alone(t, 1, store)
		d := createAlone(t, r)
		past, err := d.At(t.Context(), edit(t, d, set("k", 1)))
		if err != nil {
			t.Fatal(err)
		}
		var reading sync.WaitGroup
		reading.Go(func() {
			if _, err := r.Block(t.Context(), d.ID().Cid()); !errors.Is(err, replica.ErrClosed) {
				t.Errorf("Block: %v", err)
			}
		})
		synctest.Wait()
		store.closed.Store(r.Close() == nil)
		reading.Wait()
		if _, err := past.At(d.ID()); !errors.Is(err, replica.ErrClosed) || store.misused.Load() {
			t.Errorf("the past: %v; the store was used after Close: %v", err, store.misused.Load())
		}
	})
}

// A stream that blocks is no sign of a bad archive, and one that panics none of a damaged document.
func TestCallersStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := alone(t, 1, memory())
		d := createAlone(t, r)
		blocked, w := io.Pipe()
		defer w.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := r.Import(ctx, blocked, ""); errors.Unwrap(err) != context.DeadlineExceeded {
			t.Errorf("Import: %v", err)
		}
		defer func() {
			if recover() == nil || d.Damage() != nil {
				t.Errorf("the writer's panic is not its caller's: %v", d.Damage())
			}
		}()
		d.Export(t.Context(), (*bytes.Buffer)(nil))
	})
}

func TestOpenRefusesOptions(t *testing.T) {
	for name, o := range map[string]replica.Options{
		"no store":          {Key: keyOf(1)},
		"no key":            {Store: memory()},
		"negative interval": {Store: memory(), Key: keyOf(1), Interval: -1},
	} {
		if _, err := replica.Open(t.Context(), o); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// The caller may overwrite its key, and whatever it gets, without an effect on anything else.
func TestNoSharedMemory(t *testing.T) {
	key := keyOf(1)
	r, err := replica.Open(t.Context(), replica.Options{Store: memory(), Key: key})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	clear(key)
	d := createAlone(t, r)
	var watchers []func() (replica.Delta, error, bool)
	for range 2 {
		next, stop := iter.Pull2(d.Watch(t.Context()))
		defer stop()
		next()
		watchers = append(watchers, next)
	}
	id := edit(t, d, set("k", "value"))
	for i, next := range watchers {
		x, err, _ := next()
		if !slices.Equal(x.Path, []string{"k"}) {
			t.Errorf("watcher %d gets %q, %v", i, x.Path, err)
		}
		clear(x.Path)
	}
	for c := range d.Log(t.Context()) {
		clear(c.Ops)
	}
	b, err := r.Block(t.Context(), id.Cid())
	if err != nil {
		t.Fatal(err)
	}
	clear(b.RawData())
	if v := view(t, imported(t, alone(t, 2, memory()), exported(t, d))); v["k"] != "value" {
		t.Errorf("a copy holds %v", v)
	}
}

// A Log that Compact overtakes fails, rather than skip commits or report damage.
func TestLogDuringCompact(t *testing.T) {
	d := createAlone(t, alone(t, 1, memory()))
	for i := range 20 {
		edit(t, d, set(fmt.Sprint(i), i))
	}
	var last error
	for _, last = range d.Log(t.Context()) {
		compact(t, d)
	}
	if !errors.Is(last, crdt.ErrBeforeHorizon) {
		t.Errorf("got %v", last)
	}
}
