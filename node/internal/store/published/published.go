// Package published knows which blocks belong to the content that a node has published: its pins and public shares.
// A gateway that serves nothing else asks it about every block.
//
// The set lives in memory. It is built at the first question, and then follows the roots by reference counting, so a
// new pin costs a walk of its own DAG.
//
// Invariant: an answer reflects every change of the roots that was reported before the question.
package published

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// repairPeriod is the least time between two checks of whether a lost node is back.
const repairPeriod = 5 * time.Second

// A Root is published with all blocks below it, or alone if it is shallow.
type Root struct {
	Cid     cid.Cid
	Shallow bool
}

// Options say where a Set reads from. All fields are required.
type Options struct {
	Roots  func(context.Context) ([]Root, error)
	Blocks block.Getter
	Life   *lifetime.Lifetime // ends an update, which outlives the question that began it
}

// Set is the published blocks, by multihash. Its methods are safe for concurrent use.
type Set struct {
	o       Options
	changes atomic.Uint64
	turn    chan struct{} // a token while the counts are updated

	mu      sync.RWMutex // guards the following fields; held for writing only with the token
	counts  *counts      // nil during an update
	version uint64       // the changes that counts reflects
	checked time.Time    // when counts.lost was last looked for
}

// New returns a set that has read nothing yet.
func New(o Options) *Set { return &Set{o: o, turn: make(chan struct{}, 1)} }

// Changed reports that a root was added, changed or removed.
func (s *Set) Changed() { s.changes.Add(1) }

// Has reports whether a block is published. It waits for the walk of roots that have changed.
func (s *Set) Has(ctx context.Context, c cid.Cid) (bool, error) {
	wanted := s.changes.Load()
	for {
		if has, ok := s.lookUp(c, wanted); ok {
			return has, nil
		}
		select {
		case s.turn <- struct{}{}:
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if has, ok := s.lookUp(c, wanted); ok { // the update that held the token was enough
			<-s.turn
			return has, nil
		}
		done := make(chan error, 1)
		go func() {
			defer func() { <-s.turn }()
			done <- s.update()
		}()
		select {
		case err := <-done:
			if err != nil {
				return false, fmt.Errorf("list the pinned blocks: %w", err)
			}
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// lookUp answers from the counts, unless an update is due.
func (s *Set) lookUp(c cid.Cid, wanted uint64) (has, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.counts == nil || s.version < wanted {
		return false, false
	}
	has = s.counts.blocks[keyOf(c)] > 0
	return has, has || len(s.counts.lost) == 0 || time.Since(s.checked) < repairPeriod
}

// update brings the counts up to date. After a failure there are none, and the next question starts again.
func (s *Set) update() (err error) {
	ctx, call, err := s.o.Life.Admit(context.Background())
	if err != nil {
		return err
	}
	defer call.End(&err)
	s.mu.Lock()
	n := s.counts
	s.counts = nil
	s.mu.Unlock()
	version := s.changes.Load()
	roots, err := s.o.Roots(ctx)
	if err != nil {
		return err
	}
	if n == nil || n.isRepaired(ctx) || n.follow(ctx, roots) != nil {
		n = &counts{from: s.o.Blocks, blocks: make(map[key]int32), nodes: make(map[cid.Cid]int32), lost: make(map[cid.Cid]bool)}
		if err := n.follow(ctx, roots); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts, s.version, s.checked = n, version, time.Now()
	return nil
}

// A key stands for a multihash. It is hashed again because an inline CID has no digest.
type key [16]byte

func keyOf(c cid.Cid) key {
	digest := sha256.Sum256(c.Hash())
	return key(digest[:])
}

// counts are the references to blocks, from roots and from the nodes that those reach.
type counts struct {
	from   block.Getter
	roots  map[Root]bool
	blocks map[key]int32
	nodes  map[cid.Cid]int32 // the references by which a block's links are followed
	lost   map[cid.Cid]bool  // nodes that were missing when they were counted
}

func (n *counts) isRepaired(ctx context.Context) bool {
	for c := range n.lost {
		if _, err := n.from.Get(ctx, c); err == nil {
			return true
		}
	}
	return false
}

// follow counts the new roots before it releases the old ones, so that shared blocks are not read again. It fails if
// the nodes of an old root were collected.
func (n *counts) follow(ctx context.Context, list []Root) error {
	roots := make(map[Root]bool, len(list))
	for _, r := range list {
		if !roots[r] && !n.roots[r] {
			if err := n.count(ctx, r, 1); err != nil {
				return err
			}
		}
		roots[r] = true
	}
	for r := range n.roots {
		if !roots[r] {
			if err := n.count(ctx, r, -1); err != nil {
				return err
			}
		}
	}
	n.roots = roots
	return nil
}

// count adds or removes a reference. It descends where that is a node's first or last one.
func (n *counts) count(ctx context.Context, root Root, change int32) error {
	return dag.DepthFirst(ctx, root, func(r Root) ([]Root, error) {
		add(n.blocks, keyOf(r.Cid), change)
		if r.Shallow || r.Cid.Type() == cid.Raw || !add(n.nodes, r.Cid, change) {
			return nil, nil
		}
		if n.lost[r.Cid] {
			delete(n.lost, r.Cid)
			return nil, nil
		}
		node, err := dag.Walker{Blocks: n.from}.Load(ctx, r.Cid)
		if errors.Is(node.Err, block.ErrNotFound) {
			if change < 0 {
				return nil, node.Err
			}
			n.lost[r.Cid] = true
		}
		return linksOf(node), err
	})
}

// add changes a count, and reports whether it was zero or has become zero.
func add[K comparable](counts map[K]int32, k K, change int32) bool {
	n := counts[k] + change
	if counts[k] = n; n == 0 {
		delete(counts, k)
	}
	return n == 0 || n == change
}

// linksOf returns a node's links. The parts of a file that are barely larger than their content are leaves, and are
// marked as shallow: reading them would mean reading every byte of every pin.
func linksOf(n dag.Node) []Root {
	links := n.Links
	if len(links) == 0 {
		return nil
	}
	node, _ := codec.Decode(n.Block) // other data has no sizes
	roots := make([]Root, len(links))
	for i, l := range links {
		roots[i].Cid = l.Cid
		if len(node.BlockSizes) == len(links) {
			roots[i].Shallow = l.Tsize > node.BlockSizes[i] && l.Tsize-node.BlockSizes[i] <= leafWrapMax
		}
	}
	return roots
}

// leafWrapMax is more than the bytes around the content of a dag-pb leaf, and less than those of one link.
const leafWrapMax = 32
