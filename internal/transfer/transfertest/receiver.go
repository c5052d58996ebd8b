package transfertest

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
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
	Received int // bytes
	Limit    int // of Received, beyond which the sender is gone; 0 is none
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
	r.Received += b.Size()
	return b, r.jobs.Divert(r.Files).Put(ctx, b)
}

// Start opens a job.
func (r *Receiver) Start(root cid.Cid, o assemble.Options) *assemble.Job {
	return r.jobs.Open(root, assemble.Source{Options: o, Life: new(lifetime.Lifetime), Files: r.Files, Store: r.Files, Session: r, FetchNodes: func() {},
		Await:      func(ctx context.Context, c cid.Cid) error { _, err := r.Get(ctx, c); return err },
		AwaitNodes: func(context.Context) {},
		Clone:      func(*os.File, int64, block.Block) bool { return false },
		FetchAll:   func() {}, Flush: func(context.Context) error { return nil }, Announce: func(context.Context, ...cid.Cid) {}, End: func(assemble.Outcome) {}})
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
