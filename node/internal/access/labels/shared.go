package labels

import (
	"context"
	"sync"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// sharedBlocks are the blocks that roots hold for ticket holders. A lost one keeps its label: it may come back under a
// pin, and must be private again when the pin ends.
type sharedBlocks struct {
	hashes  map[string]struct{}
	damaged bool // a node is missing, so any block may be among them
}

func (s *sharedBlocks) mayHave(hash string) bool {
	_, has := s.hashes[hash]
	return has || s.damaged
}

// sharedCache holds the sharedBlocks from their first use until a root changes.
type sharedCache struct {
	mu     sync.Mutex // held during the walk
	blocks *sharedBlocks
}

func (c *sharedCache) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = nil
}

func (l *Labels) sharedBlocks(ctx context.Context) (*sharedBlocks, error) {
	l.shared.mu.Lock()
	defer l.shared.mu.Unlock()
	if l.shared.blocks != nil {
		return l.shared.blocks, nil
	}
	roots, err := l.o.Roots(ctx)
	if err != nil {
		return nil, err
	}
	found := &sharedBlocks{hashes: make(map[string]struct{})}
	var seen dag.Set
	for _, r := range roots {
		if r.Audience != retain.TicketHolders && !r.MayTurnPrivate {
			continue
		}
		missing, err := l.walk(ctx, r.Cid, &seen, func(hash string) { found.hashes[hash] = struct{}{} })
		if err != nil {
			return nil, err
		}
		found.damaged = found.damaged || len(missing) > 0
	}
	l.shared.blocks = found
	return found, nil
}
