package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/access/neighbours"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Session fetches related blocks: from the store first, then from the network, preferring peers that had earlier
// blocks. It lives until its context ends.
type Session struct {
	life    *lifetime.Lifetime // of the node
	blocks  access.View        // all reads go through it
	store   writeOnly
	labels  *access.Blocks
	denied  *denylist.Lists
	network *holders.Reader          // nil when offline
	screen  *neighbours.Screen       // may be nil
	dag     atomic.Pointer[dagFetch] // to be fetched as such once a block is missing
	trace   *tracing.Fetch           // nil unless the request is traced

	hasDAG       atomic.Bool   // FetchDAG has been called
	predecessors *predecessors // nil unless it fetches an update
}

// writeOnly is the part of the store that shows no block.
type writeOnly interface {
	block.Putter
	Hold(root cid.Cid) (release func())
	Stream(root cid.Cid, o retain.StreamOptions) *retain.Stream
}

// dagFetch is a DAG that is fetched as such, and not block by block.
type dagFetch struct {
	root    cid.Cid
	options exchange.FetchOptions
	claimed atomic.Bool   // a caller is telling the exchange
	begun   chan struct{} // closed when it has
}

var (
	_ block.Getter     = (*Session)(nil)
	_ block.Prefetcher = (*Session)(nil)
)

// Session starts a fetch that lives until ctx ends.
func (n *Node) Session(ctx context.Context) *Session { return n.newSession(ctx, n.reader()) }

func (n *Node) newSession(ctx context.Context, reader access.Reader) *Session {
	s := n.localSession(reader)
	s.trace = n.tracer.NewFetch(ctx)
	if n.exchange != nil && !isLocalOnly(ctx) {
		var observe func(peer.ID, cid.Cid, int)
		if s.trace != nil {
			observe = s.trace.Received
		}
		s.network, s.screen = n.holders.NewReader(ctx, s.blocks, observe), n.neighbours
	}
	return s
}

func (n *Node) localSession(reader access.Reader) *Session {
	return &Session{life: n.life, blocks: n.access.For(reader), store: n.store, labels: n.access, denied: n.denylists}
}

// isOwners reports whether the session reads for the owner, and not for a stranger.
func (s *Session) isOwners() bool { return s.blocks.Reader() == access.Owner }

// Get returns the block. A corrupt stored block is fetched again like a missing one.
func (s *Session) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	return s.get(ctx, c, nil)
}

// get may give the bytes of a fetched block to loan, and then returns the zero block. loan must be nil unless c is raw,
// because get reads the links of other blocks.
func (s *Session) get(ctx context.Context, c cid.Cid, loan *recycle.Loan) (_ block.Block, err error) {
	if !c.Defined() {
		return block.Block{}, fmt.Errorf("get block: %w", block.ErrUndefined)
	}
	ctx, call, err := s.life.Admit(ctx)
	if err != nil {
		return block.Block{}, err
	}
	defer call.End(&err)
	if err := s.denied.CheckPath(c, ""); err != nil {
		return block.Block{}, err
	}

	b, err := s.local(ctx, c)
	if errors.Is(err, block.ErrNotFound) {
		if empty, ok := s.emptyNode(c); ok {
			return s.storeEmpty(ctx, empty)
		}
	}
	if s.network == nil {
		return b, err
	}

	if errors.Is(err, block.ErrNotFound) && s.predecessors.await(ctx, c) {
		b, err = s.local(ctx, c)
	}

	// The fetch of an announced DAG starts only at the first missing block. If the block was in a user's file that can
	// no longer supply it, a failure names that file too.
	if errors.Is(err, block.ErrNotFound) {
		s.trace.Missing(c)
		s.fetchDAG(ctx)
		file, inFile := errors.AsType[*inplace.FileError](err)
		b, err = s.network.Get(ctx, c, loan)
		if err != nil && inFile {
			err = fmt.Errorf("%w (%w)", err, file)
		}
	}

	if err == nil && c.Type() != cid.Raw {
		s.follow(ctx, b)
	}
	return b, err
}

// follow must see each node, even a stored one, before its links are fetched: they inherit its route.
func (s *Session) follow(ctx context.Context, node block.Block) {
	if s.network != nil {
		s.network.Read(ctx, node)
		s.screen.Read(node)
	}
	if s.predecessors != nil {
		s.predecessors.pairLinks(ctx, node)
	}
}

// await is Get for a caller that needs no bytes, which lets the exchange reuse their memory.
func (s *Session) await(ctx context.Context, c cid.Cid) error {
	var loan *recycle.Loan
	if c.Type() == cid.Raw {
		loan = recycle.Discarding()
	}
	_, err := s.get(ctx, c, loan)
	return err
}

// local returns a block without asking the network.
func (s *Session) local(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := block.Inline(c); ok {
		return b, nil
	}
	s.begins(c)
	return s.blocks.Get(ctx, c)
}

// emptyNode returns the block of c if that needs no source: the empty directory, and in public the empty file too.
// Many shares have one, and that must not make a pin of other content depend on the network.
func (s *Session) emptyNode(c cid.Cid) (block.Block, bool) {
	if b, ok := unixfs.EmptyDir(c); ok || s.isOwners() {
		return b, ok
	}
	var emptyFile []byte
	if c.Type() == cid.DagProtobuf {
		emptyFile = []byte("\x0a\x04\x08\x02\x18\x00")
	}
	b, err := block.Verify(c, emptyFile)
	return b, err == nil
}

// storeEmpty returns an emptyNode, and stores it first: a root that reaches it needs it in the store.
// That holds in the public view too, since clients of Kubo's RPC pin.
func (s *Session) storeEmpty(ctx context.Context, b block.Block) (block.Block, error) {
	if err := s.store.Put(ctx, b); err != nil && !errors.Is(err, ErrReadOnly) {
		return block.Block{}, fmt.Errorf("store an empty file or directory: %w", err)
	}
	if !s.isOwners() {
		_ = s.labels.AddPublicCopy(ctx, b.Cid()) // or the next read does
	}
	return b, nil
}

// FetchDAG declares that Get will be called for the DAG below root. At the first missing block, the DAG is fetched as
// a whole instead of block by block. Only a session's first DAG is fetched this way; see
// [exchange.Session.FetchDAG].
func (s *Session) FetchDAG(root cid.Cid, o exchange.FetchOptions) {
	if !root.Defined() || s.denied.Denies(root) {
		return // Get reports it
	}
	o.Stops = slices.Clone(o.Stops)
	s.begins(root)
	s.hasDAG.Store(true)
	s.dag.Store(&dagFetch{root: root, options: o, begun: make(chan struct{})})
}

// Hold protects the present and future blocks below root from garbage collection and eviction until release is
// called. It fetches nothing. File and Tree hold their own blocks.
func (s *Session) Hold(root cid.Cid) (release func()) {
	if s.life == nil {
		return func() {}
	}
	return s.store.Hold(root)
}

// begins notes that the blocks which are requested next may lie below c.
func (s *Session) begins(c cid.Cid) {
	s.trace.Read(c)
	if s.network != nil {
		s.network.Begin(c)
	}
}

// Stream is FetchDAG for a file that is read whole from the start, or in parts.
func (s *Session) Stream(root cid.Cid, whole bool) {
	s.FetchDAG(root, exchange.FetchOptions{Sequential: whole, OnDemand: !whole})
}

// fetchDAG starts the fetch that FetchDAG has announced. Concurrent callers wait for the first: a leaf that is wanted
// before the exchange knows its DAG goes by CID, and so comes whole and cannot resume.
func (s *Session) fetchDAG(ctx context.Context) {
	d := s.dag.Load()
	if d == nil {
		return
	}

	if !d.claimed.Swap(true) {
		s.network.FetchDAG(ctx, d.root, d.options)
		close(d.begun)
	}
	select {
	case <-d.begun:
	case <-ctx.Done():
	}
}

// Prefetch implements block.Prefetcher.
func (s *Session) Prefetch(ctx context.Context, cids ...cid.Cid) {
	if s.network == nil {
		return
	}
	lasting := ctx
	ctx, call, err := s.life.Admit(ctx)
	if err != nil {
		return
	}
	defer call.End(nil)
	var missing []cid.Cid
	for _, c := range cids {
		_, err := s.blocks.Size(ctx, c)
		if errors.Is(err, block.ErrNotFound) && !s.denied.Denies(c) && s.predecessors.start(lasting, c) == nil {
			missing = append(missing, c)
		}
	}
	if len(missing) > 0 {
		s.trace.Missing(missing[0])
		s.fetchDAG(ctx)
		s.network.Prefetch(ctx, missing...)
	}
}

// Progress reports the progress of the network transfer.
func (s *Session) Progress() exchange.Progress {
	if s == nil || s.network == nil {
		return exchange.Progress{}
	}
	return s.network.Progress()
}

// flush returns nil when every block that the session fetched is in the store. An error may be that of another session's
// block: see retain.Collector.CheckStored.
func (s *Session) flush(ctx context.Context) error {
	if s.network == nil {
		return nil
	}
	return s.network.Flush(ctx)
}

// Local returns a Getter that never uses the network. It is a *Session.
func (n *Node) Local() block.Getter { return n.localSession(n.reader()) }

// resolve resolves a path, and announces that the DAG at its end will be fetched in the given order.
func (s *Session) resolve(ctx context.Context, path unixfs.Path, o exchange.FetchOptions) (unixfs.Link, error) {
	if err := checkPath(s.denied, path); err != nil {
		return unixfs.Link{}, err
	}

	// The first block may be a whole file, and resumes after a lost connection only as part of a DAG.
	root, err := unixfs.Follow(ctx, s, path)
	if err != nil {
		return unixfs.Link{}, err
	}
	s.FetchDAG(root, o)
	return unixfs.Resolve(ctx, s, path)
}

// List yields the entries of the directory at path, or the one entry of a file, but none that is denied. The
// directory is safe from collection while the loop runs.
func (n *Node) List(ctx context.Context, path unixfs.Path) iter.Seq2[unixfs.Link, error] {
	path.Segments = slices.Clone(path.Segments)
	return admitSeq(ctx, n, func(ctx context.Context, yield func(unixfs.Link, error) bool) {
		s := n.Session(ctx)
		link, err := n.locate(ctx, s, path)
		if err != nil {
			yield(unixfs.Link{}, err)
			return
		}
		defer s.Hold(link.Cid)()
		n.permitted(path, unixfs.ListDescribed(ctx, s, link.Cid, n.describer(s)))(yield)
	})
}

// flush returns when every block that has arrived is in the store.
func (n *Node) flush(ctx context.Context) error {
	if n.exchange == nil {
		return nil
	}
	return n.exchange.Flush(ctx)
}

// Transfers lists the running network fetches of all callers.
func (n *Node) Transfers() []exchange.Transfer {
	if n.exchange == nil {
		return nil
	}
	return n.holders.Transfers()
}

// links are those of a block in any codec that is known.
func links(b block.Block) ([]cid.Cid, error) {
	list, err := codec.Links(b)
	if err != nil {
		return nil, err
	}
	cids := make([]cid.Cid, len(list))
	for i, l := range list {
		cids[i] = l.Cid
	}
	return cids, nil
}
