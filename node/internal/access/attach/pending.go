package attach

import (
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// pending holds the roots of a document whose records may still change, so that no call reads those of all. A listed
// root only ever moves from missing to uncopied, and from there out. It does so when its record is next read.
type pending struct{ missing, uncopied rootSet }

type rootSet map[cid.Cid]struct{}

// missing returns the roots of a document that are not complete.
func (s *Set) missing(ctx context.Context, doc commit.ID) []cid.Cid {
	p := s.pendingOf(doc)
	return slices.DeleteFunc(s.collect(p.missing), func(root cid.Cid) bool { return s.advance(ctx, p, root).Complete })
}

// Pending returns the roots of a document that are not complete, and the complete ones that are not Copied.
func (s *Set) Pending(ctx context.Context, doc commit.ID) (missing, uncopied []cid.Cid) {
	p := s.pendingOf(doc)
	for _, root := range s.collect(p.missing, p.uncopied) {
		switch status := s.advance(ctx, p, root); {
		case !status.Complete:
			missing = append(missing, root)
		case !status.Copied:
			uncopied = append(uncopied, root)
		}
	}
	return missing, uncopied
}

func (s *Set) pendingOf(doc commit.ID) pending {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.pending[doc]
}

func (s *Set) collect(sets ...rootSet) (roots []cid.Cid) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, set := range sets {
		roots = slices.AppendSeq(roots, maps.Keys(set))
	}
	return roots
}

// advance returns the status of a root, and moves the root to the set for it.
func (s *Set) advance(ctx context.Context, p pending, root cid.Cid) Status {
	status := s.Status(ctx, root)
	if !status.Complete {
		return status
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(p.missing, root)
	if status.Copied {
		delete(p.uncopied, root)
	} else {
		p.uncopied[root] = struct{}{}
	}
	return status
}
