package replica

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
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Doc is a stored document. It is safe for concurrent use.
type Doc struct {
	replica *Replica
	id      commit.ID
	name    string
	used    atomic.Uint64 // the replica's clock at the last use
	size    atomic.Int64  // estimated bytes in memory
	turn    lock.Mutex    // held to change or load the document; taken before mu
	begun   chan struct{} // closed once its first commit is here
	gone    chan struct{} // closed when the document is forgotten
	running sync.WaitGroup
	health  health
	pullers pullers
	proven  proven.Set
	version version
	syncer  syncer.Syncer
	editor  callback.Slot // the Update function that runs under mu, if any

	completePulls atomic.Uint64 // counts the complete pulls from members

	mu       lock.Mutex // guards the following
	state    *state     // nil while the document is not loaded
	hasBegun bool
	changed  chan struct{} // closed when there are more commits

	observers observers
}

// state is a document in memory.
type state struct {
	core   *crdt.Doc
	blocks *blockCache
	tip    store.Tip    // of the log on disk
	saved  snapshotInfo // describes the snapshot on disk; guarded by the turn
	group  *group       // edits that wait for the next write, or nil

	recorded *Step  // the version of the last step for followers; nil without followers
	steps    []Step // recorded, and not yet part of a change

	catalogued int // how many amendments the catalog of package meshsync reflects
	inSpace    spaceState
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

// newDoc returns a document that the replica does not list yet.
func newDoc(r *Replica, id commit.ID, name string, on shelf) *Doc {
	d := &Doc{
		replica:   r,
		id:        id,
		name:      name,
		turn:      lock.New(),
		mu:        lock.New(),
		begun:     make(chan struct{}),
		gone:      make(chan struct{}),
		changed:   make(chan struct{}),
		health:    health{doc: id, name: name, log: r.log},
		observers: observers{watchers: make(map[*watcher]struct{})},
	}
	d.version, d.syncer = on.open(d)
	return d
}

// ID returns the document's global ID.
func (d *Doc) ID() commit.ID { return d.id }

// Name returns the document's local name, or "".
func (d *Doc) Name() string { return d.name }

// awaitFirstCommit loads the document and waits until its first commit has arrived.
func (d *Doc) awaitFirstCommit(ctx context.Context) error {
	if err := d.use(ctx, func(*state) error { return nil }); err != nil {
		return err
	}
	select {
	case <-d.begun:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("open document %s: %w: %w", d.id, ErrEmpty, ctx.Err())
	case <-d.gone:
		return fmt.Errorf("open document %s: %w", d.id, ErrUnknown)
	case <-d.replica.closed:
		return ErrClosed
	}
}

// load returns the state, which it reads from disk unless it is in memory. The caller holds the turn.
func (d *Doc) load(ctx context.Context) (*state, error) {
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
func (d *Doc) compute(ctx context.Context) (*state, error) {
	if err := d.health.broken(); err != nil {
		return nil, err
	}
	s, err := d.loadFromDisk(ctx)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // a cancelled query may just end, which looks like damage
	}
	if errors.Is(err, ErrDamaged) {
		return nil, d.health.markDamaged(err)
	}
	if err != nil {
		return nil, fmt.Errorf("load document %s: %w", d.id, err)
	}
	return s, nil
}

// loaded returns the state if it is in memory, or nil.
func (d *Doc) loaded(ctx context.Context) (*state, error) {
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
func (d *Doc) noteState(s *state) {
	d.setSize(stateSize + 2*int64(s.tip.Size+s.tip.BaseSize()) + wire.BlockSize*int64(s.tip.Len()) + int64(s.core.Waiting()+s.core.Overhead()))
	d.version.noteLog(s)
	if s.tip.End > 0 && !d.hasBegun {
		d.hasBegun = true
		close(d.begun)
	}
}

// setSize records how many bytes the document takes in memory, and starts an eviction if the replica is over its limit.
func (d *Doc) setSize(size int64) {
	r := d.replica
	before := d.size.Swap(size)
	if (before == 0) != (size == 0) {
		r.resident.set(d, size > 0)
	}
	if r.size.Add(size-before) > r.o.MemorySizeMax && r.evicting.CompareAndSwap(false, true) {
		if !r.spawn(r.evictOldest) {
			r.evicting.Store(false)
		}
	}
}

// stateSize is the estimated memory of an empty document, in bytes.
const stateSize = 16 << 10

// loadFromDisk builds a new state from the snapshot and the tail of the log. If the snapshot is missing, damaged or
// suspect, it replays the whole log.
func (d *Doc) loadFromDisk(ctx context.Context) (s *state, err error) {
	if d.forgotten() {
		return nil, ErrUnknown
	}
	t, err := d.replica.store.Tip(ctx, d.id)
	if err != nil {
		return nil, err
	}

	suspect := d.health.takeSuspect()
	if suspect {
		if err := d.replica.store.DropSnapshot(ctx, d.id); err != nil {
			d.replica.log.Info("remove snapshot of document", "doc", d.id, "err", err)
		}
	}

	// A snapshot only saves time, so neither an error nor a panic in it is final.
	if t.End > 0 && !suspect {
		crash, err := callback.Recover(func() (err error) { s, err = d.loadSnapshot(ctx, t); return err })
		if crash == nil && err == nil {
			return s, nil
		}
		if err := cmp.Or(ctx.Err(), d.replica.alive()); err != nil {
			return nil, err
		}
		if !errors.Is(err, store.ErrNoSnapshot) {
			d.replica.counts.Ignored.Add(1)
			d.replica.log.Warn("snapshot of document is ignored", "doc", d.id, "err", err, "crash", crash.Stack())
		}
	}

	crash, err := callback.Recover(func() (err error) { s, err = d.replay(ctx, t); return err })
	if crash != nil {
		return nil, errors.Join(ErrDamaged, crash)
	}
	return s, err
}

// replay computes the state from the log, which begins with a base if it was cut.
func (d *Doc) replay(ctx context.Context, t store.Tip) (*state, error) {
	s := &state{blocks: newBlockCache(d.replica.store), tip: t}
	s.core = crdt.New(d.id, d.replica.author, s.blocks)
	if t.BaseParts > 0 {
		base, err := d.replica.store.Base(ctx, d.id, t)
		if err != nil {
			return nil, err
		}
		if s.core, err = crdt.Begin(d.id, base, d.replica.author, s.blocks); err != nil {
			return nil, errors.Join(ErrDamaged, err)
		}
	}
	if err := s.core.Unlock(d.replica.o.Key); err != nil {
		return nil, err
	}
	s.tip.Excluded = 0
	if err := d.applyLog(ctx, s, t.First); err != nil {
		return nil, err
	}
	if t.BaseParts > 0 && !s.core.Proven() {
		return nil, fmt.Errorf("base at commit %d is not proven: %w", t.First, ErrDamaged)
	}
	return s, nil
}

// blockCache finds the blocks of a document for a crdt.Doc.
type blockCache struct {
	store *store.Store
	fresh map[commit.ID]block.Block // commits that are not on disk yet
}

func newBlockCache(s *store.Store) *blockCache {
	return &blockCache{s, make(map[commit.ID]block.Block)}
}

// keep holds commits in memory until they are written.
func (s *blockCache) keep(blocks ...block.Block) {
	for _, b := range blocks {
		if id, ok := commit.IDOf(b.Cid()); ok {
			s.fresh[id] = b
		}
	}
}

// written releases commits that are now on disk.
func (s *blockCache) written(blocks []block.Block) {
	for _, b := range blocks {
		if id, ok := commit.IDOf(b.Cid()); ok {
			delete(s.fresh, id)
		}
	}
}

// has reports whether an applied commit is on disk. Only then may peers learn of it.
func (s *blockCache) has(id commit.ID) bool {
	_, fresh := s.fresh[id]
	return !fresh
}

// stores reports whether all the commits are applied and on disk.
func (s *state) stores(ids []commit.ID) bool {
	return !slices.ContainsFunc(ids, func(id commit.ID) bool { return !s.core.Has(id) || !s.blocks.has(id) })
}

// landmarks returns a sample of the commits on disk, from which a peer can infer the commits that this node lacks.
func (s *state) landmarks() []commit.ID {
	all := s.core.Landmarks(landmarksMax)
	list := slices.DeleteFunc(slices.Clone(all), func(id commit.ID) bool { return !s.blocks.has(id) })
	if len(list) == len(all) {
		return list
	}
	heads := slices.DeleteFunc(store.IDs(s.tip.Heads), func(id commit.ID) bool { return slices.Contains(list, id) })
	return append(heads[:min(len(heads), landmarksMax-len(list))], list...)
}

func (s *blockCache) Block(id commit.ID) (block.Block, error) {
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
	ctx, cancel := context.WithTimeout(context.Background(), gracePeriod)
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
