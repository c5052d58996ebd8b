package exchange

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// hashJob is size bytes of blocks to verify: either one leaf, or the bitswap payloads that identify hashes.
type hashJob struct {
	size     int64
	leaf     unverified
	identify func() bitswap.Received // nil for a leaf
}

// unverified is a leaf as a peer has sent it.
type unverified struct {
	frame.Block
	from   peer.ID
	cid    cid.Cid
	buffer *recycle.Buffer

	// Of a leaf that was resumed:
	offset int // of the last part
	joined partial.Prefix
}

// hash reserves the job's bytes in Exchange.unsaved, and hands it to the hashers.
func (x *Exchange) hash(ctx context.Context, job hashJob) error {
	if err := x.unsaved.Acquire(ctx, job.size); err != nil {
		return err
	}
	select {
	case x.hashes <- job:
		return nil
	case <-ctx.Done():
		x.unsaved.Release(job.size)
		return ctx.Err()
	}
}

// runHasher verifies blocks until ctx ends. Hashers take turns to gather their batches, or none would fill.
func (x *Exchange) runHasher(ctx context.Context) {
	var took time.Duration
	for x.gathering.Acquire(ctx, 1) == nil {
		jobs := x.gatherJobs(ctx, min(2*took, batchGapMax))
		x.gathering.Release(1)
		began := time.Now()
		arrivals := runJobs(jobs)
		took = time.Since(began)
		for _, a := range arrivals {
			x.post(ctx, a)
		}
	}
}

// gatherJobs waits for a job, and adds others up to as many as the CPU hashes at once. It waits for further leaves only
// while they arrive within gap of each other. With about the time of a hash as gap, a slow link is never delayed.
func (x *Exchange) gatherJobs(ctx context.Context, gap time.Duration) (jobs []hashJob) {
	began := time.Now()
	var paused <-chan time.Time
	for len(jobs) <= cap(x.hashes) {
		select {
		case job := <-x.hashes:
			jobs = append(jobs, job)
		case <-paused:
			return jobs
		case <-ctx.Done():
			return jobs
		}
		streams := len(jobs[0].leaf.Data) >= batchLeafMin && time.Since(began) < gap*time.Duration(len(jobs))
		switch {
		case len(x.hashes) > 0:
			paused = nil
		case streams:
			paused = time.After(gap)
		default:
			return jobs
		}
	}
	return jobs
}

// runJobs verifies the leaves among jobs together.
func runJobs(jobs []hashJob) (arrivals []arrival) {
	var leaves []unverified
	var cids []cid.Cid
	var data [][]byte
	for _, job := range jobs {
		if job.identify != nil {
			arrivals = append(arrivals, arrival{event: job.identify(), size: job.size})
			continue
		}
		leaves, cids, data = append(leaves, job.leaf), append(cids, job.leaf.cid), append(data, job.leaf.Data)
	}
	blocks, errs := block.VerifyAll(cids, data)
	for i, l := range leaves {
		a := arrival{size: int64(len(l.Data)), buffer: l.buffer}
		a.event = swarm.Leaf{Peer: l.from, Channel: l.Channel, Number: l.Number, Block: blocks[i], Offset: l.offset, Mixed: l.joined.IsMixed()}
		if errs[i] != nil {
			a.event = swarm.Corrupt{Peer: l.from, Channel: l.Channel, Number: l.Number, Size: len(l.Data), Joined: l.joined}
		}
		arrivals = append(arrivals, a)
	}
	return arrivals
}

// wantedHashes holds the hash functions of recent wants. A block with any other is not even hashed. All peers share
// the set, because one may reconnect and answer an earlier want. It is bounded by the functions that package block
// allows, and never evicts: an answer would be taken for junk.
type wantedHashes struct {
	mu    sync.Mutex
	until map[uint64]time.Time // by multihash code: when the last want for it expires
}

func newWantedHashes() wantedHashes { return wantedHashes{until: make(map[uint64]time.Time)} }

// has reports whether a recent want used the prefix's hash function.
func (k *wantedHashes) has(p cid.Prefix) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Now().Before(k.until[p.MhType])
}

// add records the hash functions of outgoing wants.
func (k *wantedHashes) add(entries []bitswap.Entry) {
	until := time.Now().Add(bitswap.RecentTime)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range entries {
		code := e.Cid.Prefix().MhType
		if _, known := k.until[code]; !e.Cancel && (known || block.Check(e.Cid) == nil) {
			k.until[code] = until
		}
	}
}
