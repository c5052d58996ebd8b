package attach

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// declaredMax keeps sums of declared sizes from overflowing.
	declaredMax = 1 << 53
	// fetchesMax is how many attachments of one document are fetched at a time.
	fetchesMax = 4
	// failuresMax is the number of unavailable attachments in a row after which the rest of a document's are
	// skipped.
	failuresMax = 32
)

// ErrMalformed means an attachment that cannot be decoded, or that is larger than its root declares.
var ErrMalformed = errors.New("the attachment is malformed")

var errOverflow = errors.New("more bytes arrived than the root declares")

// Fetch stores all blocks of a listed attachment, and needs no key. It first gets the root block alone, and passes the
// declared bytes of all blocks to allow, which may be nil. The fetch stops as soon as they exceed that size.
//
// After ErrMalformed or an error of allow, the attachment's blocks are garbage until a Fetch is allowed.
func (s *Set) Fetch(ctx context.Context, root cid.Cid, allow func(size int64) error) (err error) {
	ctx, call, err := s.o.Life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	defer s.o.Collector.Store().Hold(root)()
	var refusal error
	size, err := s.declaredSize(ctx, root)
	if err == nil && allow != nil {
		refusal = allow(size)
	}
	if err == nil && refusal == nil {
		err = s.setState(ctx, root, partial, size)
		if err == nil && !s.Status(ctx, root).Complete {
			err = s.o.Collector.WithRoom(ctx, func() error { return s.fetch(ctx, root, size) })
		}
	}
	if errors.As(err, new(*codec.FormatError)) || errors.As(err, new(*codec.CodecError)) {
		err = fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if refusal != nil || errors.Is(err, ErrMalformed) {
		err = errors.Join(err, refusal, s.setState(ctx, root, declined, 0))
	}
	if err != nil {
		return fmt.Errorf("fetch attachment %s: %w", root, err)
	}
	return nil
}

// declaredSize returns the size of the root block plus the sizes that its links claim.
func (s *Set) declaredSize(ctx context.Context, root cid.Cid) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := s.NewSession(ctx, root)
	b, err := g.Get(ctx, root)
	if err != nil {
		return 0, err
	}
	_ = g.flush(ctx) // fetch gets the block again if it was not stored
	links, err := codec.Links(b)
	if err != nil {
		return 0, err
	}
	size := uint64(b.Size())
	for _, l := range links {
		size += min(l.Tsize, declaredMax)
		if size > declaredMax {
			return 0, fmt.Errorf("%w: its declared size is absurd", ErrMalformed)
		}
	}
	return int64(size), nil
}

// fetch gets the DAG below root, which may have size bytes together with the blocks of earlier attempts.
func (s *Set) fetch(outer context.Context, root cid.Cid, size int64) error {
	stored, _, err := s.o.Collector.Survey(outer, root)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(outer)
	defer cancel(nil)
	g := s.NewSession(ctx, root)
	g.limit(size-stored, cancel)
	g.FetchDAG(exchange.FetchOptions{})
	_, err = unixfs.Fetch(ctx, g, root, unixfs.FetchOptions{})
	if context.Cause(ctx) == errOverflow {
		err = errOverflow
	}
	flushErr := s.o.Collector.CheckStored(outer, root, g.flush(outer))
	stored, whole, surveyErr := s.o.Collector.Survey(outer, root)
	switch {
	case stored > size:
		return fmt.Errorf("%w: it is larger than the %d bytes that it declares", ErrMalformed, size)
	case err != nil || flushErr != nil || surveyErr != nil:
		return errors.Join(err, flushErr, surveyErr)
	case !whole:
		return fmt.Errorf("%w: it links to blocks that cannot be stored", ErrMalformed)
	}
	return s.setState(outer, root, complete, stored)
}

// limit cancels the session when more than so many bytes have arrived. A block that arrives twice counts once.
func (g *Session) limit(bytes int64, cancel context.CancelCauseFunc) {
	if bytes < 0 {
		cancel(errOverflow)
	}
	if g.network == nil {
		return
	}
	seen := new(dag.Set)
	g.network.Observe(func(_ peer.ID, c cid.Cid, size int) { // under the exchange's lock
		if !seen.Visit(c) {
			return
		}
		bytes -= int64(size)
		if bytes < 0 {
			cancel(errOverflow)
		}
	})
}

// FetchAll fetches the attachments of a document that are not complete. One failure does not stop the others.
func (s *Set) FetchAll(ctx context.Context, doc commit.ID) error {
	return s.fetchEach(ctx, s.missing(ctx, doc), func(cid.Cid) {})
}

// fetchEach returns the first error, and passes each root with ErrMalformed to malformed, one at a time.
func (s *Set) fetchEach(ctx context.Context, roots []cid.Cid, malformed func(cid.Cid)) error {
	rand.Shuffle(len(roots), func(i, j int) { roots[i], roots[j] = roots[j], roots[i] }) // so that lost attachments starve no others

	var (
		fetches           errgroup.Group
		mu                sync.Mutex // guards the following
		fetched, failures int
	)
	fetches.SetLimit(fetchesMax)

	// Too many failures in a row end the round. A malformed attachment does not count, since it says nothing about the
	// others.
	for _, root := range roots {
		mu.Lock()
		hopeless := failures >= failuresMax
		mu.Unlock()
		if hopeless {
			break
		}
		fetches.Go(func() error {
			err := s.Fetch(ctx, root, nil)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				fetched, failures = fetched+1, 0
			case errors.Is(err, ErrMalformed):
				malformed(root)
			default:
				failures++
			}
			return err
		})
	}

	if err := fetches.Wait(); err != nil {
		return fmt.Errorf("%d of %d missing attachments were not fetched: %w", len(roots)-fetched, len(roots), err)
	}
	return nil
}

// Repair refetches a lost block from members, if it belongs to an attachment. Otherwise ours is false. It gives up
// after a timeout without new bytes.
func (s *Set) Repair(ctx context.Context, c cid.Cid, timeout time.Duration) (ours bool, _ error) {
	root := c
	if label := s.o.Blocks.Status(c).Label; label.Origin == access.Attachment {
		root = s.rootOf(label.Scope)
	}
	if !root.Defined() || !s.isListed(root) {
		return false, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := s.NewSession(ctx, root)
	ctx, cancel = netpath.WithProgress(ctx, timeout, func() int64 { return g.Progress().Arriving })
	defer cancel()
	if _, err := g.Get(ctx, c); err != nil {
		return true, netpath.Err(ctx, err)
	}
	return true, s.o.Collector.CheckBlockStored(ctx, c, g.flush(ctx))
}

var (
	_ block.Getter     = (*Session)(nil)
	_ block.Prefetcher = (*Session)(nil)
)
