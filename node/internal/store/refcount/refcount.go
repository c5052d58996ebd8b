// Package refcount counts the roots that reach each block, by audience. A share, a withdrawal and a request to a
// gateway for pinned content therefore walk only their own DAG, and never the other roots.
//
// Each block has a count for each [Class]: the roots and the counted nodes that link to it. A changed root costs a
// walk of the blocks that it shares with no other. The counts are derived from the roots. Like the other indexes of
// the state they are tables of internal/fsio/derived, and any doubt rebuilds them.
//
// Read refcount.go first, for the queries. update.go applies changed roots, and count.go adds or removes one
// reference.
//
// Invariant: after Sync, the counts reflect every change that was reported before it.
package refcount

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
)

// Class is a set of the properties of a root.
type Class uint8

// The classes. Each root is Whole or Partial.
const (
	Whole      Class = 1 << iota // a missing block is damage
	Partial                      // blocks may be missing
	Public                       // served to everyone
	Published                    // and advertised by its CID
	Ticketed                     // served to ticket holders, now or when it ceases to be public
	classCount = iota
)

const (
	// repairPeriod is the least time between two searches for the lost nodes of whole roots, unless Recheck asks for one.
	repairPeriod = 5 * time.Second
	// pendingMax bounds the changes that wait for a Sync. Beyond it a rebuild costs little more.
	pendingMax = 1 << 18
)

// Root is a counted DAG. One without a class does not exist.
type Root struct {
	ID    string // of its record
	Cid   cid.Cid
	Class Class
}

// Source lists the roots.
type Source interface {
	// Watched returns the roots whose changes are reported to [Index.Changed], and Lookup one of them.
	Watched(context.Context) ([]Root, error)
	Lookup(ctx context.Context, id string) (Root, error)
	// Unwatched returns the others, which are only Whole or Partial. They are counted before a removal.
	Unwatched(context.Context) ([]Root, error)
}

// Options say where an Index reads from.
type Options struct {
	DB     *derived.DB
	Roots  Source
	Blocks block.Getter
	IsLeaf func(cid.Cid) bool // recognises leaves without reading them; may be nil
	Life   *lifetime.Lifetime // ends an update, which outlives the call that began it
}

// Index has the counts. Its methods are safe for concurrent use.
type Index struct {
	o                  Options
	counts             *derived.Table // see count.go
	watched, unwatched *derived.Table // the counted roots: ID → class (1) | CID
	lost, awaited      *derived.Table // the missing nodes of whole roots, and of partial ones alone: CID → class (1)

	turn    chan struct{} // a token while the tables change
	wake    chan struct{}
	damaged atomic.Uint32 // the classes of lost

	mu               sync.Mutex // guards the following fields
	pending          map[string]bool
	reported, synced uint64    // changes so far, and those that the counts reflect
	checked          time.Time // when lost nodes were last looked for
}

// New returns an index that has read nothing yet.
func New(o Options) *Index {
	return &Index{o: o, counts: o.DB.Table("counts").Cached(), watched: o.DB.Table("roots"), unwatched: o.DB.Table("unwatched"),
		lost: o.DB.Table("lost"), awaited: o.DB.Table("awaited"),
		turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), pending: make(map[string]bool), reported: 1}
}

// Changed reports that the record of a watched root was added, changed or removed.
func (x *Index) Changed(id string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pending[id] = true
	x.reported++
	if len(x.pending) > pendingMax {
		x.counts.Drop()
		clear(x.pending)
	}
	notify.Send(x.wake)
}

// Changes signals to one goroutine that a Sync is due.
func (x *Index) Changes() <-chan struct{} { return x.wake }

// Recheck has the next Sync look for the lost nodes.
func (x *Index) Recheck() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.checked = time.Time{}
	x.reported++
}

// Built reports whether the counts exist, so that a Sync costs only the changes.
func (x *Index) Built() bool { return x.counts.Ready() }

// Damaged returns the classes of the whole roots that lacked a node at the last Sync. They may reach any block.
func (x *Index) Damaged() Class { return Class(x.damaged.Load()) }

// IsLost reports whether c is such a node.
func (x *Index) IsLost(c cid.Cid) bool {
	class, _ := x.lost.Get(nodeKey(c)) // a rebuild looks for it anyway
	return class != ""
}

// Peek returns the classes that reach a block as far as they are counted. It never waits for a walk.
func (x *Index) Peek(c cid.Cid) Class {
	if x.Built() {
		if class, err := x.classOf(c); err == nil {
			return class
		}
	}
	notify.Send(x.wake) // for a rebuild
	return 0
}

// Classes returns the classes of the watched roots that reach a block.
func (x *Index) Classes(ctx context.Context, c cid.Cid) (class Class, err error) {
	if x.isSynced() {
		if class, err := x.classOf(c); err == nil && x.isSynced() {
			return class, nil
		}
	}
	return inTurn(ctx, x, func(context.Context) (Class, error) { return x.classOf(c) })
}

// Sync counts the changes of the watched roots.
func (x *Index) Sync(ctx context.Context) error {
	if x.isSynced() {
		return nil
	}
	_, err := inTurn(ctx, x, func(context.Context) (any, error) { return nil, nil })
	return err
}

// Unreached returns those of the blocks that no root reaches. It fails if that is unknown, because a whole root lacks a node.
func (x *Index) Unreached(ctx context.Context, cids []cid.Cid) ([]cid.Cid, error) {
	x.Recheck()
	return inTurn(ctx, x, func(ctx context.Context) (unreached []cid.Cid, _ error) {
		if err := x.countUnwatched(ctx, true); err != nil {
			return nil, err
		}
		if x.Damaged() != 0 {
			return nil, fmt.Errorf("a root is not complete: %w", block.ErrNotFound)
		}
		for _, c := range cids {
			class, err := x.classOf(c)
			if err != nil {
				return nil, err
			}
			if class == 0 {
				unreached = append(unreached, c)
			}
		}
		return unreached, nil
	})
}

// Release uncounts the removed roots before a collection deletes their nodes. Afterwards that would take a rebuild.
func (x *Index) Release(ctx context.Context) {
	if x.Built() {
		_, _ = inTurn(ctx, x, func(ctx context.Context) (any, error) { return nil, x.countUnwatched(ctx, false) })
	}
}

// Close counts the last changes, so that the tables can be sealed. Life has ended by then.
func (x *Index) Close() {
	if x.Built() && len(x.pending) > 0 {
		_ = x.update(context.Background()) // the counts are then lost
	}
}

func (x *Index) isSynced() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.synced == x.reported && x.Built() && (x.Damaged() == 0 || time.Since(x.checked) < repairPeriod)
}

// inTurn updates the counts and calls f, while no other update runs. If either loses the counts, both run again.
func inTurn[T any](ctx context.Context, x *Index, f func(context.Context) (T, error)) (none T, _ error) {
	select {
	case x.turn <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	life, call, err := x.o.Life.Admit(context.Background())
	if err != nil {
		<-x.turn
		return none, err
	}

	// The work runs in a goroutine under the node's lifetime, not under ctx. A caller that gives up therefore leaves no
	// update half done, and the goroutine gives back the turn.
	var result T
	done := make(chan struct{})
	go func() {
		defer func() { call.End(&err); <-x.turn; close(done) }()
		for range 2 {
			wasBuilt := x.Built()
			err = x.update(life)
			if err == nil {
				result, err = f(life)
			}
			if !wasBuilt || x.Built() {
				return
			}
		}
	}()

	if !notify.Wait(ctx, done) {
		return none, ctx.Err()
	}
	return result, err
}
