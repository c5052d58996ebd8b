package node

import (
	"bytes"
	"context"
	"strconv"
	"sync"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
)

// A small change to a large tree is fetched block by block, since a swarm would look up every leaf of the tree. Each such
// block still travels as its differences from its predecessor, the block at the same place in the earlier version.

const (
	// predecessorSizeMin is the size in bytes below which a block is cheaper than the round trips of matching it.
	predecessorSizeMin = 2 << 10
	// predecessorsMax bounds the pairs that a session remembers. Further blocks travel whole.
	predecessorsMax = 1 << 16
	// differencesRunning is how many blocks of a session are matched at a time.
	differencesRunning = 64
)

// predecessors pairs the blocks of a new version with older bytes. Its methods are safe for concurrent use.
type predecessors struct {
	session  *Session
	audience holders.Audience
	running  *semaphore.Weighted

	mu       sync.Mutex // guards the following fields
	of       map[cid.Cid]*predecessor
	rebuilt  map[cid.Cid]block.Block // earlier nodes that are not stored, and that the audience may have
	vanished []cid.Cid               // the earlier version's entries whose names are gone
}

// A predecessor is a block of the earlier version, or else files.
type predecessor struct {
	cid    cid.Cid
	older  exchange.Older
	paired bool          // its links have been paired with those of its successor
	done   chan struct{} // closed when the one attempt at the differences has ended; nil before it
}

// expectUpdate prepares the session, before its first use, for a DAG of which an audience may have an older version.
func (s *Session) expectUpdate(audience holders.Audience) *predecessors {
	s.predecessors = &predecessors{session: s, audience: audience, running: semaphore.NewWeighted(differencesRunning), of: make(map[cid.Cid]*predecessor)}
	return s.predecessors
}

// setRoots names the earlier version of a DAG. rebuilt may be nil.
func (ps *predecessors) setRoots(old, next cid.Cid, rebuilt map[cid.Cid]block.Block) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.of[next], ps.rebuilt = &predecessor{cid: old}, rebuilt
}

// setFiles names the older bytes of a leaf.
func (ps *predecessors) setFiles(leaf cid.Cid, older exchange.Older) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if len(ps.of) < predecessorsMax {
		ps.of[leaf] = &predecessor{older: older}
	}
}

// rootsFor returns the DAGs in which a changed file probably has its older bytes: the one at its path, or else those
// that it may have been renamed from.
func (ps *predecessors) rootsFor(file cid.Cid) []cid.Cid {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.of[file]; p != nil {
		return []cid.Cid{p.cid}
	}
	return ps.vanished
}

// load returns a block of the earlier version, if the audience may have it.
func (ps *predecessors) load(ctx context.Context, c cid.Cid) (_ block.Block, ok bool) {
	ps.mu.Lock()
	b, ok := ps.rebuilt[c]
	ps.mu.Unlock()
	if ok || !c.Defined() || ps.audience.Lacks(ctx, c) {
		return b, ok
	}
	b, err := ps.session.blocks.Get(ctx, c)
	return b, err == nil
}

// pairLinks gives the links of a node the predecessors that have their names, or within a file their positions.
func (ps *predecessors) pairLinks(ctx context.Context, node block.Block) {
	ps.mu.Lock()
	p := ps.of[node.Cid()]
	isDue := p != nil && !p.paired
	if isDue {
		p.paired = true
	}
	ps.mu.Unlock()
	if !isDue {
		return
	}
	old, ok := ps.load(ctx, p.cid)
	if !ok {
		return
	}

	before, after := linksByPlace(old), linksByPlace(node)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for place, c := range before {
		switch next, stays := after[place]; {
		case next == c || len(ps.of)+len(ps.vanished) >= predecessorsMax:
		case !stays:
			ps.vanished = append(ps.vanished, c)
		case ps.of[next] == nil:
			ps.of[next] = &predecessor{cid: c}
		}
	}
}

// fetchFolders fetches the changed folders from root down, a level at a time. A walk in the tree's order would pay the
// round trips for each by itself. It is that walk which reports an error.
func (ps *predecessors) fetchFolders(ctx context.Context, root cid.Cid) {
	for level, count := []cid.Cid{root}, 1; len(level) > 0 && count <= changesMax; count += len(level) {
		ps.session.Prefetch(ctx, level...)

		var below []cid.Cid
		for _, c := range level {
			b, err := ps.session.Get(ctx, c)
			if err != nil {
				return
			}
			links, _ := codec.Links(b)
			for _, l := range links {
				if ps.isChangedFolder(ctx, l.Cid) {
					below = append(below, l.Cid)
				}
			}
		}
		level = below
	}
}

// isChangedFolder reports whether a block takes the place of a folder, and is no part of the earlier version.
func (ps *predecessors) isChangedFolder(ctx context.Context, c cid.Cid) bool {
	ps.mu.Lock()
	p := ps.of[c]
	_, isMoved := ps.rebuilt[c]
	ps.mu.Unlock()
	if p == nil || isMoved || c.Type() != cid.DagProtobuf {
		return false
	}

	old, ok := ps.load(ctx, p.cid)
	if !ok {
		return false
	}
	node, err := codec.Decode(old)
	return err == nil && (node.Type == codec.TypeDir || node.Type == codec.TypeShard)
}

func linksByPlace(b block.Block) map[string]cid.Cid {
	links, _ := codec.Links(b) // the reader reports a block that cannot be parsed
	places := make(map[string]cid.Cid, len(links))
	for i, l := range links {
		if l.Name == "" {
			l.Name = "/" + strconv.Itoa(i)
		}
		places[l.Name] = l.Cid
	}
	return places
}

// start begins to fetch a missing block as differences, unless that has begun. The channel is closed when the attempt
// has ended. It is nil if the block must travel whole, or belongs to a DAG that is fetched as such. ps may be nil.
func (ps *predecessors) start(ctx context.Context, c cid.Cid) <-chan struct{} {
	if ps == nil || ps.session.hasDAG.Load() {
		return nil
	}
	ps.mu.Lock()
	p := ps.of[c]
	b, isRebuilt := block.Block{}, false
	if p != nil {
		b, isRebuilt = ps.rebuilt[p.cid]
	}
	ps.mu.Unlock()
	if p == nil {
		return nil
	}

	size := b.Size()
	if p.cid.Defined() && !isRebuilt {
		size, _ = ps.session.blocks.Size(ctx, p.cid) // 0 if it is gone
	}
	if p.cid.Defined() && size < predecessorSizeMin {
		return nil
	}

	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p.done == nil {
		p.done = make(chan struct{})
		go ps.fetch(ctx, c, p)
	}
	return p.done
}

func (ps *predecessors) fetch(ctx context.Context, c cid.Cid, p *predecessor) {
	defer close(p.done)
	ctx, call, err := ps.session.life.Admit(ctx)
	if err != nil {
		return
	}
	defer call.End(nil)
	if ps.running.Acquire(ctx, 1) != nil {
		return
	}
	defer ps.running.Release(1)

	older := p.older
	if b, ok := ps.load(ctx, p.cid); ok {
		older.Files = []exchange.OlderFile{{Data: bytes.NewReader(b.RawData()), Size: int64(b.Size()), Trusts: ps.audience.Includes}}
		older.Size = func(cid.Cid) int { return b.Size() }
	}
	if len(older.Files) > 0 {
		ps.session.network.FetchDifferences(ctx, c, older)
	}
}

// await returns when a missing block has arrived as differences, or cannot. It reports whether that was tried.
func (ps *predecessors) await(ctx context.Context, c cid.Cid) bool {
	done := ps.start(ctx, c)
	return done != nil && notify.Wait(ctx, done)
}
