package stored

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/dropped"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Options configure a Set. All are required but Window; replica.Options documents them.
type Options struct {
	Datastore     ds.Batching
	Key           ed25519.PrivateKey
	Window        time.Duration
	MemorySizeMax int64 // bytes
	Log           *slog.Logger
	OnFault       fault.Func
	// Damaged returns damage as the error type of the exported API, which only package replica can declare.
	Damaged func(*Damage) error
}

// Set is what the documents of one device share: its key, the store, a budget of memory, and their end at Close. It is
// safe for concurrent use.
type Set struct {
	Options
	Author  commit.Author
	Store   *store.Store
	Dropped dropped.Records
	Counts  syncer.Counts
	// Calls covers the calls that Close interrupts and waits for.
	Calls *lifetime.Lifetime
	// ListLock is held while a document is added or forgotten, and across writes that must not outlive a document. It is
	// taken after a turn.
	ListLock lock.Mutex

	disk     *lifetime.Lifetime // covers each access to the datastore, which Close ends
	clock    atomic.Uint64      // counts uses of documents, to find the least recently used
	size     atomic.Int64       // estimated bytes of all documents in memory
	evicting atomic.Bool
	resident resident

	mu      sync.Mutex // guards the following; no other lock is taken under it
	closed  chan struct{}
	tasks   sync.WaitGroup // goroutines that must end before the store is closed
	changed chan struct{}  // nil until it is needed
}

// NewSet returns a set without documents.
func NewSet(o Options) *Set {
	x := &Set{
		Options: o,
		Author:  commit.AuthorOf(o.Key),
		Calls:   new(lifetime.Lifetime),
		disk:    new(lifetime.Lifetime),
		closed:  make(chan struct{}),
	}
	x.Store = store.New(x.Records(), o.Log)
	x.Dropped = dropped.Records{Store: x.Records()}
	return x
}

// Records returns the datastore behind a gate, so that no access happens after Close.
func (x *Set) Records() ds.Batching { return store.Gate(x.Datastore, x.disk) }

// Close ends all calls and goroutines, and writes the snapshots that are worthwhile. last may still use the store.
func (x *Set) Close(last func(context.Context)) {
	x.Calls.Close(store.ErrClosed) // first, because Run announces its last edits and Join removes its empty document
	x.mu.Lock()
	close(x.closed)
	x.mu.Unlock()
	x.NoteChanged()
	x.tasks.Wait()

	// A snapshot only saves time, so Close does not wait long for an Update function that blocks.
	ctx, cancel := context.WithTimeout(context.Background(), GracePeriod)
	defer cancel()
	for _, d := range x.Loaded() {
		if d.turn.Take(ctx) == nil {
			d.snapshotBeforeEviction(ctx)
			d.turn.Unlock()
		}
	}

	last(context.Background())
	x.disk.Close(store.ErrClosed)
}

// Closed is closed by Close.
func (x *Set) Closed() <-chan struct{} { return x.closed }

// Alive returns ErrClosed once the replica is closed. It also stops the use of a zero Replica, and
// of a zero Doc, whose replica is nil.
func (x *Set) Alive() error {
	if x == nil {
		return lifetime.ErrZero
	}
	if notify.Closed(x.closed) {
		return store.ErrClosed
	}
	return nil
}

// AdmitCall runs f as a call that Close cancels and waits for.
func (x *Set) AdmitCall(ctx context.Context, f func(context.Context) error) (err error) {
	if x == nil { // of a zero Replica
		return lifetime.ErrZero
	}
	ctx, call, err := x.Calls.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	return f(ctx)
}

// Spawn runs f in a goroutine that Close waits for. Once Close was called it does nothing, and reports false.
func (x *Set) Spawn(f func()) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if notify.Closed(x.closed) {
		return false
	}
	x.tasks.Go(f)
	return true
}

// Changed returns a channel that is closed when a document is added or forgotten, the members of a private one change,
// this device learns of its removal, or the replica closes.
func (x *Set) Changed() <-chan struct{} {
	if x == nil { // of a zero Replica
		return make(chan struct{})
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changed == nil {
		x.changed = make(chan struct{})
	}
	return x.changed
}

// NoteChanged closes the channel of Changed.
func (x *Set) NoteChanged() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changed != nil {
		close(x.changed)
		x.changed = nil
	}
}
