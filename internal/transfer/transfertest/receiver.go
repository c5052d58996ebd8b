package transfertest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// Receiver is a node with an empty repo, whose network is a store.
type Receiver struct {
	Sender, Repo *blockstore.Mem
	Files        *inplace.Store
	jobs         assemble.Jobs

	mu       sync.Mutex
	Received int            // bytes
	Limit    int            // of Received, beyond which the sender is gone; 0 is none
	Older    exchange.Older // the last that a job has offered
}

// NewReceiver returns a node that fetches from sender.
func NewReceiver(sender *blockstore.Mem) *Receiver {
	r := &Receiver{Sender: sender, Repo: blockstore.NewMem()}
	r.Files = must.Get(inplace.Open(context.Background(), inplace.Options{Copies: r.Repo, State: dssync.MutexWrap(ds.NewMapDatastore())}))
	return r
}

// Get implements assemble.Source.Session.
func (r *Receiver) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, err := r.Files.Get(ctx, c)
	if err == nil || (r.Limit > 0 && r.Received >= r.Limit) {
		return b, err
	}
	if b, err = r.Sender.Get(ctx, c); err != nil {
		return b, &inplace.FileError{Cause: inplace.ErrGone}
	}
	r.Received += b.Size() - r.reusable(b)
	return b, r.jobs.Divert(r.Files).Put(ctx, b)
}

// reusable stands for the exchange's differences: it returns the bytes of a leaf if an older file has them anywhere.
func (r *Receiver) reusable(leaf block.Block) int {
	data, isLeaf := inplace.Payload(leaf)
	if !isLeaf || r.Older.Size == nil || r.Older.Size(leaf.Cid()) == 0 {
		return 0
	}
	for i, f := range r.Older.Files {
		if older, _ := io.ReadAll(io.NewSectionReader(f.Data, 0, f.Size)); !bytes.Contains(older, data) {
			continue
		}
		if r.Older.Withholds != nil {
			r.Older.Withholds(leaf.Cid(), []int{i})
		}
		return len(data)
	}
	return 0
}

func (r *Receiver) reuse(older exchange.Older) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Older = older
}

// Start opens a job.
func (r *Receiver) Start(root cid.Cid, o assemble.Options) *assemble.Job {
	return r.jobs.Open(root, assemble.Source{Options: o, Life: new(lifetime.Lifetime), Files: r.Files, Store: r.Files, Session: r, FetchNodes: func() {},
		Await:      func(ctx context.Context, c cid.Cid) error { _, err := r.Get(ctx, c); return err },
		AwaitNodes: func(context.Context) {},
		Clone:      func(*os.File, int64, block.Block) bool { return false },
		Reuse:      r.reuse, ReuseFor: func(_ cid.Cid, older exchange.Older) { r.reuse(older) }, Succeed: func(cid.Cid, map[cid.Cid]block.Block) {},
		Trusts:   func(peer.ID) bool { return true },
		Unsent:   func(context.Context, cid.Cid) bool { return false },
		FetchAll: func() {}, Flush: func(context.Context) error { return nil }, Announce: func(context.Context, ...cid.Cid) {}, End: func(assemble.Outcome) {}})
}

// Open starts a job, and plans its first round.
func (r *Receiver) Open(t *testing.T, root cid.Cid) (*assemble.Job, assemble.Round, error) {
	job := r.Start(root, assemble.Options{})
	t.Cleanup(func() { job.Close() })
	round, err := job.Plan(t.Context())
	return job, round, err
}

// RepoSize returns the bytes of the blocks in the repo.
func (r *Receiver) RepoSize() (size int) {
	for c := range r.Repo.All(context.Background()) {
		size += must.Get(r.Repo.Size(context.Background(), c))
	}
	return size
}

// EventfulNode calls Moment before and after the steps of a job that may take long.
type EventfulNode struct {
	assemble.Node
	Moment func() error
}

func (n EventfulNode) Reuse(ctx context.Context, olds []assemble.Offer, toRepo bool) ([]bool, error) {
	before := n.Moment()
	same, err := n.Node.Reuse(ctx, olds, toRepo)
	return same, errors.Join(before, err, n.Moment())
}

func (n EventfulNode) Into(ctx context.Context, parts []assemble.Offer) error {
	return errors.Join(n.Moment(), n.Node.Into(ctx, parts), n.Moment())
}

func (n EventfulNode) Fetch(ctx context.Context) ([]assemble.Entry, error) {
	before := n.Moment()
	tree, err := n.Node.Fetch(ctx)
	return tree, errors.Join(before, err, n.Moment())
}
