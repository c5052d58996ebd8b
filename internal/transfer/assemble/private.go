package assemble

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// A tree may name a leaf that its sender has never had. If the user's own file supplied that leaf to the node, the
// sender could fetch it. So the leaves of a private offer go to a store that only the job reads.

func newPrivateStore() *inplace.Store {
	// An empty state in memory cannot fail.
	s, _ := inplace.Open(context.Background(), inplace.Options{Copies: blockstore.NewMem(), State: ds.NewMapDatastore()})
	return s
}

// guard marks the private files whose leaves must be concealed. One that equals its entry needs no guard, since its sender
// has named all of it at once. That takes a scan of its own only where the leaves are small or irregular.
func (j *Job) guard(ctx context.Context, files []*opened) error {
	matches := make(map[*opened]*atomic.Int64)
	for _, o := range files {
		o.guarded = o.private
		if o.isEntry(len(o.file.extents)) && slices.ContainsFunc(o.file.extents, o.conceals) {
			o.guarded, matches[o] = false, new(atomic.Int64)
		}
	}

	err := j.scan(ctx, slices.Collect(maps.Keys(matches)), func(found []chunk) error {
		for _, c := range found {
			matches[c.disk].Add(1)
		}
		return nil
	})
	for o, n := range matches {
		o.guarded = !o.isEntry(int(n.Load()))
	}
	return err
}

// withhold notes chunks of private offers in the job's own store, and returns the others.
func (j *Job) withhold(found []chunk) []chunk {
	return slices.DeleteFunc(found, func(c chunk) bool {
		if f := c.disk.withheld; f != nil && f.Add(c.block, c.at.offset) == nil {
			j.withholds.Store(true)
		}
		return c.disk.private
	})
}

// withholdBuilt notes that the exchange is about to deliver a leaf with bytes of a private offer.
func (j *Job) withholdBuilt(leaf cid.Cid) {
	j.built.Store(leaf, true)
	j.withholds.Store(true)
	j.jobs.built.Store(leaf, j)
}

func (j *Job) isBuilt(leaf cid.Cid) bool {
	_, is := j.built.Load(leaf)
	return is
}

// takeBuilt passes the leaves of withholdBuilt to their jobs, and returns the other blocks and those leaves. One that its
// job does not write is dropped.
func (js *Jobs) takeBuilt(ctx context.Context, blocks []block.Block) (rest []block.Block, built []cid.Cid) {
	for _, b := range blocks {
		if j, ok := js.built.Load(b.Cid()); ok {
			j.(*Job).take(ctx, []block.Block{b}, nil)
			built = append(built, b.Cid())
		} else {
			rest = append(rest, b)
		}
	}
	return rest, built
}

// isStored reports whether the node has a block.
func (j *Job) isStored(ctx context.Context, c cid.Cid) bool {
	_, err := j.src.Store.Size(ctx, c)
	return err == nil
}

// isWithheld reports whether a private offer has a leaf, and the node does not.
func (j *Job) isWithheld(ctx context.Context, c cid.Cid) bool {
	if !j.withholds.Load() {
		return false
	}
	_, err := j.private.Size(ctx, c)
	return err == nil && !j.isStored(ctx, c)
}

// has reports whether a block needs no fetch.
func (j *Job) has(ctx context.Context, c cid.Cid) bool {
	return j.isStored(ctx, c) || j.isWithheld(ctx, c)
}

// get returns a block, and whether it is from a private offer.
func (j *Job) get(ctx context.Context, c cid.Cid) (b block.Block, private bool, err error) {
	if j.isWithheld(ctx, c) {
		if b, err := j.private.Get(ctx, c); err == nil {
			return b, true, nil
		}
	}
	b, err = j.src.Session.Get(ctx, c)
	return b, j.isBuilt(c), err
}

// reader is the job's Session with the withheld leaves.
type reader struct{ job *Job }

func (r reader) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, _, err := r.job.get(ctx, c)
	return b, err
}

func (r reader) Prefetch(ctx context.Context, cids ...cid.Cid) {
	if p, ok := r.job.src.Session.(block.Prefetcher); ok {
		p.Prefetch(ctx, slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return r.job.isWithheld(ctx, c) })...)
	}
}
