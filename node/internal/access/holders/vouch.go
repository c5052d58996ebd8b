package holders

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
)

// vouchProtocolID asks a holder which of some blocks it would serve to a stranger. Release 0.3 lacks it.
//
//	request: 32 CIDs, each padded with zeros (72)
//	answer:  for each CID, 1 if the block is stored and public, else 0 (1)
const vouchProtocolID = "/p2pnode/vouch/1"

const (
	// vouchBatch is the number of CIDs in a request, about one window of read-ahead.
	vouchBatch = 32
	// vouchesMax limits this node's running requests. libp2p allows a peer 64 streams of a protocol.
	vouchesMax = 32
	// vouchesAheadMax limits the running requests of one fetch's read-ahead.
	vouchesAheadMax = 8
)

// respondVouch tells a holder no more than a stranger could learn by asking for the blocks.
func (h *Holders) respondVouch(ctx context.Context, s network.Stream, request []byte) []byte {
	answer := make([]byte, vouchBatch)
	p := s.Conn().RemotePeer()
	if h.isOutsider(p) || !h.hasProven(p, func(*heldTicket) bool { return true }) {
		return answer
	}
	for i := range answer {
		_, c, err := cid.CidFromBytes(request[i*paddedCIDSize:][:paddedCIDSize])
		if err != nil {
			continue
		}
		// A label precedes its block, so the block must be seen first.
		if _, err := h.o.Store.Size(ctx, c); err == nil && !h.o.Labels.Private(ctx, c) {
			answer[i] = 1
		}
	}
	return answer
}

// vouchedBy returns those of up to vouchBatch blocks that are public at a holder, or none if it does not answer.
func (h *Holders) vouchedBy(ctx context.Context, p peer.ID, cids []cid.Cid) (public []cid.Cid) {
	if h.vouching.Acquire(ctx, 1) != nil {
		return nil
	}
	defer h.vouching.Release(1)
	request := make([]byte, vouchBatch*paddedCIDSize)
	for i, c := range cids {
		copy(request[i*paddedCIDSize:][:paddedCIDSize], c.Bytes())
	}
	answer, err := h.vouches.Ask(ctx, h.net.Host, p, vouchProtocolID, request)
	if err != nil {
		return nil
	}
	for i, c := range cids {
		if answer[i] == 1 {
			public = append(public, c)
		}
	}
	return public
}

// A vouchedFetch gets public blocks from the holders that a stranger's read avoids (see avoidHolders). It asks a holder
// only for blocks that the same holder has called public, so a lie gives away nothing but the liar's own copy.
type vouchedFetch struct {
	r     *Reader
	ahead errgroup.Group // the read-ahead

	mu       sync.Mutex // guards the following fields
	sessions map[peer.ID]*session
	searched bool // all holders were asked about the first block
}

func newVouchedFetch(r *Reader) *vouchedFetch {
	f := &vouchedFetch{r: r, sessions: make(map[peer.ID]*session)}
	f.ahead.SetLimit(vouchesAheadMax)
	return f
}

// get asks the public network and the likely holders at once. The exchange hands the block to every session that wants it.
func (f *vouchedFetch) get(ctx context.Context, c cid.Cid) (block.Block, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	asking.Go(func() { f.request(ctx, f.likelyHolders(), []cid.Cid{c}) })
	b, err := f.r.open.Get(ctx, c)
	if err == nil || ctx.Err() != nil {
		return b, err
	}
	for _, s := range f.request(ctx, f.allHolders(), []cid.Cid{c}) {
		if b, err := s.Get(ctx, c); err == nil {
			return b, nil
		}
	}
	return b, err
}

// prefetch does not block. It drops the batches above its limit, and get asks for their blocks later.
func (f *vouchedFetch) prefetch(ctx context.Context, cids []cid.Cid) {
	for batch := range slices.Chunk(cids, vouchBatch) {
		f.ahead.TryGo(func() error {
			f.request(ctx, f.likelyHolders(), batch)
			return nil
		})
	}
}

// request starts to fetch the blocks from the holders that vouch for them, and returns their sessions.
func (f *vouchedFetch) request(ctx context.Context, holders []peer.ID, cids []cid.Cid) []*session {
	sessions := make([]*session, len(holders))
	var asking sync.WaitGroup
	for i, p := range holders {
		asking.Go(func() {
			if public := f.r.h.vouchedBy(ctx, p, cids); len(public) > 0 {
				sessions[i] = f.sessionTo(p)
				sessions[i].Prefetch(ctx, public...)
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(sessions, func(s *session) bool { return s == nil })
}

func (f *vouchedFetch) sessionTo(holder peer.ID) *session {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sessions[holder] == nil {
		f.sessions[holder] = f.r.newSession(nil)
		f.sessions[holder].Restrict(func(p peer.ID) bool { return p == holder })
	}
	return f.sessions[holder]
}

// likelyHolders returns all holders for the first block, and then those that have vouched for one. So a read of
// unrelated content costs each holder one request.
func (f *vouchedFetch) likelyHolders() []peer.ID {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.searched {
		return slices.Collect(maps.Keys(f.sessions))
	}
	f.searched = true
	return f.allHolders()
}

func (f *vouchedFetch) allHolders() []peer.ID {
	h := f.r.h
	return slices.DeleteFunc(h.net.Host.Network().Peers(), func(p peer.ID) bool {
		return !h.hasProven(p, mayHaveUnknownBlocks) || h.isOutsider(p)
	})
}
