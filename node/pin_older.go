package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sort"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/unixfs"
)

// leavesCached is how many leaves of a pin's earlier version stay in memory, since matching reads each many times.
const leavesCached = 8

// fetchOnto is FetchDAG for a root whose missing leaves may be built from those of the stored DAGs olds that it lacks. It
// fetches the inner nodes below root at once.
func (s *Session) fetchOnto(ctx context.Context, audience holders.Audience, olds []cid.Cid, root cid.Cid, stops []cid.Cid) error {
	defer s.FetchDAG(root, exchange.FetchOptions{Stops: stops})
	if s.network == nil || len(olds) == 0 || root.Type() != cid.DagProtobuf {
		return nil
	}
	s.FetchDAG(root, exchange.FetchOptions{OnDemand: true, Stops: stops})
	kept, missing, err := s.survey(ctx, root)
	if errors.Is(err, block.ErrNotFound) || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	if err != nil || len(missing) == 0 {
		return nil // a DAG that is not UnixFS can be pinned all the same
	}

	// The replaced leaves are joined in their order, so a piece is found even where it straddles two of them.
	missingSize := int64(0)
	for _, size := range missing {
		missingSize += int64(size)
	}
	replaced := &joinedLeaves{load: func(c cid.Cid) (block.Block, error) { return s.blocks.Get(ctx, c) }}
	for _, old := range olds {
		for piece, err := range unixfs.Outline(ctx, s.blocks, old, func(e unixfs.Entry) bool { return kept.Has(e.Cid) }) {
			if err != nil || replaced.size >= assemble.OlderSizeMax(missingSize) {
				break
			}
			if !isLeaf(piece) || kept.Has(piece.Cid) || audience.Lacks(ctx, piece.Cid) {
				continue
			}
			if size, err := s.blocks.Size(ctx, piece.Cid); err == nil {
				replaced.add(piece.Cid, size)
			}
		}
	}

	if replaced.size > 0 {
		files := []exchange.OlderFile{{Data: replaced, Size: replaced.size, Trusts: audience.Includes}}
		s.network.Reuse(ctx, root, exchange.Older{Files: files, Size: func(c cid.Cid) int { return missing[c] }})
	}
	return nil
}

// survey returns the stored entries and leaves of a tree, and the sizes of the missing leaves that are worth matching.
func (s *Session) survey(ctx context.Context, root cid.Cid) (stored *dag.Set, missing map[cid.Cid]int, _ error) {
	isStored := func(c cid.Cid) bool {
		_, err := s.blocks.Size(ctx, c)
		return err == nil
	}

	// A small entry that is missing although a swarm has sent all folders is a file in one block.
	awaitNodes := sync.OnceFunc(func() { s.awaitNodes(ctx) })
	isMissingFile := func(e unixfs.Entry) bool {
		if e.Tsize > block.SizeMax || isStored(e.Cid) {
			return false
		}
		awaitNodes()
		return !isStored(e.Cid)
	}

	stored, missing = new(dag.Set), make(map[cid.Cid]int)
	for piece, err := range unixfs.Outline(ctx, s, root, isMissingFile) {
		if err != nil {
			return nil, nil, err
		}
		if !piece.Unread || isStored(piece.Cid) {
			stored.Add(dag.KeyOf(piece.Cid))
		} else if size := min(max(piece.Size, piece.Tsize), block.SizeMax); size >= predecessorSizeMin {
			missing[piece.Cid] = int(size)
		}
	}
	return stored, missing, nil
}

func isLeaf(p unixfs.Piece) bool { return p.Unread || p.Size > 0 }

// joinedLeaves reads stored blocks as if they were one file. It is safe for concurrent reads.
type joinedLeaves struct {
	load    func(cid.Cid) (block.Block, error)
	cids    []cid.Cid
	offsets []int64
	size    int64

	mu     sync.Mutex    // guards the following field
	cached []block.Block // the latest first
}

func (j *joinedLeaves) add(c cid.Cid, size int) {
	j.cids, j.offsets = append(j.cids, c), append(j.offsets, j.size)
	j.size += int64(size)
}

func (j *joinedLeaves) ReadAt(p []byte, offset int64) (n int, _ error) {
	for i := sort.Search(len(j.offsets), func(i int) bool { return j.offsets[i] > offset }) - 1; n < len(p); i++ {
		if i < 0 || offset >= j.size {
			return n, io.EOF
		}
		b, err := j.get(j.cids[i])
		if err != nil {
			return n, err
		}
		copied := copy(p[n:], b.RawData()[offset-j.offsets[i]:])
		n, offset = n+copied, offset+int64(copied)
	}
	return n, nil
}

func (j *joinedLeaves) get(c cid.Cid) (block.Block, error) {
	j.mu.Lock()
	cached := j.cached
	j.mu.Unlock()
	if i := slices.IndexFunc(cached, func(b block.Block) bool { return b.Cid() == c }); i >= 0 {
		return cached[i], nil
	}

	b, err := j.load(c)
	if err != nil {
		return b, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.cached = append([]block.Block{b}, j.cached[:min(len(j.cached), leavesCached-1)]...)
	return b, nil
}
