// Package stored keeps a document on disk, and its state in memory while that is in use. It owns the document's locks,
// writes and snapshot. It knows no network and no other document; the layers above hear of its changes through [Hooks].
//
// Read update.go first, and then write.go, through which every write passes.
//
// A document has two locks (lock.go). The turn is held across a write or a load, and gives the log one writer. Other
// packages hold it as a [Turn]. mu guards the [State] in memory and is released during a write, so that reads and further
// edits go on. No other package takes it: a function that gets a State or a [Change] runs under it.
//
// Snapshots shorten loading, and a damaged one is ignored (snapshot.go). A base replaces the log before a horizon
// (cut.go). Work that a change would void is saved first (rescue.go). A panic in a document's code fails that document
// alone (damage.go).
//
// Invariant: a commit is on disk before any hook, follower or watcher hears of it.
package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Doc is a stored document. It is safe for concurrent use. The calls of the zero value fail.
//
// A replica has one for each document, loaded or not, so it allocates nothing before its first use.
type Doc struct {
	set     *Set
	id      commit.ID
	name    string
	private bool
	hooks   Hooks

	used      atomic.Uint64 // the set's clock at the last use
	size      atomic.Int64  // estimated bytes in memory
	writing   atomic.Bool   // memory may be ahead of the disk and the hooks
	turn      lock.Mutex    // held to change or load the document; taken before mu
	begun     notify.Latch  // set once its first commit is here
	gone      notify.Latch  // set when the document is forgotten
	running   sync.WaitGroup
	health    health
	editor    callback.Slot // the Update function that runs under mu, if any
	observers observers

	mu      lock.Mutex    // guards the following
	state   *State        // nil while the document is not loaded
	changed chan struct{} // closed when there are more commits; nil until it is needed
}

// Entry describes a document in the list of a store.
type Entry struct {
	ID      commit.ID
	Name    string // local; may be ""
	Private bool   // it has version 2
}

// Init makes a zero Doc one of the set. It reads nothing.
func (d *Doc) Init(set *Set, e Entry, hooks Hooks) {
	d.set, d.id, d.name, d.private, d.hooks = set, e.ID, e.Name, e.Private, hooks
	d.health.doc = d
}

// ID returns the document's global ID.
func (d *Doc) ID() commit.ID { return d.id }

// Name returns the document's local name, or "".
func (d *Doc) Name() string { return d.name }

// Private reports whether the document has version 2.
func (d *Doc) Private() bool { return d.private }

// Set returns the set to which the document belongs.
func (d *Doc) Set() *Set { return d.set }

// Begun is closed once the first commit is here.
func (d *Doc) Begun() <-chan struct{} { return d.begun.Done() }

// Gone is closed when the document is forgotten.
func (d *Doc) Gone() <-chan struct{} { return d.gone.Done() }

// State is a document in memory.
type State struct {
	Core   *crdt.Doc
	Blocks *BlockCache
	Tip    store.Tip    // of the log on disk
	saved  snapshotInfo // describes the snapshot on disk; guarded by the turn
	group  *group       // edits that wait for the next write, or nil

	recorded *Step  // the version of the last step for followers; nil without followers
	steps    []Step // recorded, and not yet part of a change

	amendments     int  // at the last call of NoteLog
	owesCorrection bool // the last change could not make one

	// Reserved lists the keys of the root that only [Doc.Edit] may change. A Listener sets it.
	Reserved []string
	// Cache is a Listener's, for the data that it derives from this state, and that should leave memory with it.
	Cache any
}

// group is a batch of edits that are written to disk together (group commit).
type group struct {
	done chan struct{} // closed when the edits are on disk, or have failed
	own  []block.Block // the commits sealed from the edits so far
	// open receives the ID of the open commit once that is sealed. It is nil unless edits share an open commit.
	open *commit.ID
	err  error
}

// sealed passes the ID of a newly sealed commit to the edits that share it.
func (g *group) sealed(id commit.ID) {
	if g.open != nil {
		*g.open, g.open = id, nil
	}
}

// end reports the outcome to the callers that wait for the edits. Only the first call has an effect. g may be nil. The
// document's mu is held.
func (g *group) end(err error) {
	if g != nil && !notify.Closed(g.done) {
		g.err = err
		close(g.done)
	}
}

// AwaitFirstCommit loads the document and waits until its first commit has arrived.
func (d *Doc) AwaitFirstCommit(ctx context.Context) error {
	if err := d.Use(ctx, func(*State) error { return nil }); err != nil {
		return err
	}
	select {
	case <-d.Begun():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("open document %s: %w: %w", d.id, store.ErrEmpty, ctx.Err())
	case <-d.Gone():
		return fmt.Errorf("open document %s: %w", d.id, store.ErrUnknown)
	case <-d.set.closed:
		return store.ErrClosed
	}
}

// load returns the state, which it reads from disk unless it is in memory. The caller holds the turn.
func (d *Doc) load(ctx context.Context) (*State, error) {
	if s, err := d.loaded(ctx); s != nil || err != nil {
		return s, err
	}
	s, err := d.compute(ctx)
	if err != nil {
		return nil, err
	}
	if len(d.observers.following()) > 0 {
		d.observers.publish(s.track())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state = s
	d.noteState(s)
	return s, nil
}

// compute is loadFromDisk with the tracking of damage: it fails at once for a damaged document, and marks one whose
// data turns out to be corrupt. The caller holds the turn.
func (d *Doc) compute(ctx context.Context) (*State, error) {
	if err := d.health.broken(); err != nil {
		return nil, err
	}
	s, err := d.loadFromDisk(ctx)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // a cancelled query may just end, which looks like damage
	}
	if errors.Is(err, store.ErrDamaged) {
		return nil, d.health.markDamaged(err)
	}
	if err != nil {
		return nil, fmt.Errorf("load document %s: %w", d.id, err)
	}
	return s, nil
}

// loaded returns the state if it is in memory, or nil.
func (d *Doc) loaded(ctx context.Context) (*State, error) {
	if err := d.mu.Take(ctx); err != nil {
		return nil, fmt.Errorf("wait for document %s: %w", d.id, err)
	}
	defer d.mu.Unlock()
	return d.state, nil
}

// drop discards the state, and fails the edits that are not on disk. mu is held.
func (d *Doc) drop(err error) {
	if d.state == nil {
		return
	}
	d.state.group.end(d.unwritten(err))
	d.state = nil
	d.setSize(0)
}

// noteState updates everything that derives from a state that was just loaded or written. mu is held.
func (d *Doc) noteState(s *State) {
	d.setSize(stateSize + 2*int64(s.Tip.Size+s.Tip.BaseSize()) + wire.BlockSize*int64(s.Tip.Len()) + int64(s.Core.Waiting()+s.Core.Overhead()))
	n := s.Core.AmendmentCount()
	amended := n != s.amendments || n == 0
	s.amendments = n
	d.hooks.NoteLog(s, amended)
	if s.Tip.End > 0 {
		d.begun.Set()
	}
}

// setSize records how many bytes the document takes in memory, and starts an eviction if the replica is over its limit.
func (d *Doc) setSize(size int64) {
	before := d.size.Swap(size)
	if (before == 0) != (size == 0) {
		d.set.resident.set(d, size > 0)
	}
	if d.set.size.Add(size-before) > d.set.MemorySizeMax && d.set.evicting.CompareAndSwap(false, true) {
		if !d.set.Spawn(d.set.evictOldest) {
			d.set.evicting.Store(false)
		}
	}
}

// stateSize is the estimated memory of an empty document, in bytes.
const stateSize = 16 << 10

// loadFromDisk builds a new state from the snapshot and the tail of the log. If the snapshot is missing, damaged or
// suspect, it replays the whole log.
func (d *Doc) loadFromDisk(ctx context.Context) (s *State, err error) {
	if d.Forgotten() {
		return nil, store.ErrUnknown
	}
	t, err := d.set.Store.Tip(ctx, d.id)
	if err != nil {
		return nil, err
	}

	suspect := d.health.takeSuspect()
	if suspect {
		if err := d.set.Store.DropSnapshot(ctx, d.id); err != nil {
			d.set.Log.Info("remove snapshot of document", "doc", d.id, "err", err)
		}
	}

	// A snapshot only saves time, so neither an error nor a panic in it is final.
	if t.End > 0 && !suspect {
		crash, err := callback.Recover(func() (err error) { s, err = d.loadSnapshot(ctx, t); return err })
		if crash == nil && err == nil {
			return s, nil
		}
		if err := cmp.Or(ctx.Err(), d.set.Alive()); err != nil {
			return nil, err
		}
		if !errors.Is(err, store.ErrNoSnapshot) {
			d.set.Counts.Ignored.Add(1)
			d.set.Log.Warn("snapshot of document is ignored", "doc", d.id, "err", err, "crash", crash.Stack())
		}
	}

	crash, err := callback.Recover(func() (err error) { s, err = d.replay(ctx, t); return err })
	if crash != nil {
		return nil, errors.Join(store.ErrDamaged, crash)
	}
	return s, err
}

// replay computes the state from the log, which begins with a base if it was cut.
func (d *Doc) replay(ctx context.Context, t store.Tip) (*State, error) {
	s := &State{Blocks: NewBlockCache(d.set.Store), Tip: t}
	s.Core = crdt.New(d.id, d.set.Author, s.Blocks)
	if t.BaseParts > 0 {
		base, err := d.set.Store.Base(ctx, d.id, t)
		if err != nil {
			return nil, err
		}
		if s.Core, err = crdt.Begin(d.id, base, d.set.Author, s.Blocks); err != nil {
			return nil, errors.Join(store.ErrDamaged, err)
		}
	}
	if err := s.Core.Unlock(d.set.Key); err != nil {
		return nil, err
	}
	s.Tip.Excluded = 0
	if err := d.applyLog(ctx, s, t.First); err != nil {
		return nil, err
	}
	if t.BaseParts > 0 && !s.Core.Proven() {
		return nil, fmt.Errorf("base at commit %d is not proven: %w", t.First, store.ErrDamaged)
	}
	return s, nil
}

// BlockCache finds the blocks of a document for a crdt.Doc.
type BlockCache struct {
	store *store.Store
	fresh map[commit.ID]block.Block // commits that are not on disk yet
}

// NewBlockCache returns a cache that reads from a store.
func NewBlockCache(s *store.Store) *BlockCache {
	return &BlockCache{s, make(map[commit.ID]block.Block)}
}

// Keep holds commits in memory until they are written.
func (s *BlockCache) Keep(blocks ...block.Block) {
	for _, b := range blocks {
		if id, ok := commit.IDOf(b.Cid()); ok {
			s.fresh[id] = b
		}
	}
}

// written releases commits that are now on disk.
func (s *BlockCache) written(blocks []block.Block) {
	for _, b := range blocks {
		if id, ok := commit.IDOf(b.Cid()); ok {
			delete(s.fresh, id)
		}
	}
}

// Has reports whether an applied commit is on disk. Only then may peers learn of it.
func (s *BlockCache) Has(id commit.ID) bool {
	_, fresh := s.fresh[id]
	return !fresh
}

// Stores reports whether all the commits are applied and on disk.
func (s *State) Stores(ids []commit.ID) bool {
	return !slices.ContainsFunc(ids, func(id commit.ID) bool { return !s.Core.Has(id) || !s.Blocks.Has(id) })
}

// Landmarks returns a sample of the commits on disk, from which a peer can infer the commits that this node lacks.
func (s *State) Landmarks() []commit.ID {
	all := s.Core.Landmarks(landmarksMax)
	list := slices.DeleteFunc(slices.Clone(all), func(id commit.ID) bool { return !s.Blocks.Has(id) })
	if len(list) == len(all) {
		return list
	}
	heads := slices.DeleteFunc(store.IDs(s.Tip.Heads), func(id commit.ID) bool { return slices.Contains(list, id) })
	return append(heads[:min(len(heads), landmarksMax-len(list))], list...)
}

func (s *BlockCache) Block(id commit.ID) (block.Block, error) {
	if b, ok := s.fresh[id]; ok {
		return b, nil
	}
	return s.store.Block(context.Background(), id)
}

// evict removes the state from memory, unless the document is in use or has unwritten edits.
func (d *Doc) evict() {
	if !d.turn.TryLock() {
		return
	}
	defer d.turn.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), GracePeriod)
	defer cancel()
	d.snapshotBeforeEviction(ctx)
	if d.mu.Take(ctx) != nil {
		return // it is in use
	}
	defer d.mu.Unlock()
	if d.state == nil || d.state.group == nil {
		d.state = nil
		d.setSize(0)
	}
}

// Forgotten reports whether Forget has removed the document.
func (d *Doc) Forgotten() bool {
	return d.gone.IsSet()
}
