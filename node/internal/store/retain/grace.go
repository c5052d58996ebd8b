package retain

import (
	"context"
	"maps"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// Some clients store blocks in one call and pin them in a later one. In between, the blocks have a grace period:
// eviction spares them. It ends with the pin, with GC, and with the process.
const (
	// GraceTime is how long a pin may take to follow its blocks. A busy ipfs-cluster queues pins for minutes.
	GraceTime = time.Hour
	// graceMax bounds the blocks in their grace period: about 100 MB of memory, for 256 GiB in Kubo's chunks. Further
	// blocks are cached like any others.
	graceMax = 1 << 20
)

// Grace begins the grace period of the blocks that were written under l.
func (s *Store) Grace(l *Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.gracePruned) > GraceTime/60 {
		maps.DeleteFunc(s.grace, func(_ dag.Key, end time.Time) bool { return now.After(end) })
		s.gracePruned = now
	}
	for key := range l.written {
		if _, renewed := s.grace[key]; renewed || len(s.grace) < graceMax {
			s.grace[key] = now.Add(GraceTime)
		}
	}
}

// InGrace reports whether a block is in its grace period.
func (s *Store) InGrace(c cid.Cid) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inGrace(dag.KeyOf(c))
}

// inGrace is called with mu held.
func (s *Store) inGrace(key dag.Key) bool {
	end, found := s.grace[key]
	return found && time.Now().Before(end)
}

// EndGrace ends the grace period of the DAG below a root that is now pinned, so that its space is free as soon as the
// pin ends. It follows only blocks that are in their grace period.
func (s *Store) EndGrace(ctx context.Context, root cid.Cid) {
	w := dag.Walker{Blocks: s.Store}
	// After an error, the time of the remaining blocks runs out.
	_ = dag.DepthFirst(ctx, codec.Link{Cid: root}, func(l codec.Link) ([]codec.Link, error) {
		if !s.takeGrace(dag.KeyOf(l.Cid)) {
			return nil, nil
		}
		n, err := w.Load(ctx, l.Cid)
		return n.Links, err
	})
}

// takeGrace ends the grace period of one block, and reports whether it had one. A running collection may have marked
// before the pin was there, so it keeps the block.
func (s *Store) takeGrace(key dag.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.grace[key]
	delete(s.grace, key)
	if found && s.round != nil {
		s.round.noted[key] = struct{}{}
	}
	return found
}
