package holders

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// aheadMax limits the background requests of one public fetch, to about one window of read-ahead.
const aheadMax = 32

// A publicFetch reads on behalf of a stranger, as if this node had no private blocks and no tickets.
//
// Holders would serve it private blocks, since this node has proven their tickets. Its session therefore avoids the
// holders that may have any, and asks each of them only for blocks that the same holder has called public. So a lie
// gives away nothing but the liar's own copy. public_copy.go fetches the blocks that are hidden here.
type publicFetch struct {
	h          *Holders
	view       access.View
	open       *session
	newSession func(*heldTicket) *session
	beginning  sync.Once
	ahead      chan struct{} // a token for each background request

	mu       sync.Mutex           // guards the following fields
	sessions map[peer.ID]*session // to the avoided holders that have vouched for a block
	searched bool                 // all avoided holders were asked about the first block
	avoided  map[peer.ID]bool     // holders of hidden or unknown blocks
	cleared  map[peer.ID]uint64   // peers without unknown blocks, and Holders.changes when that was checked
	copying  map[cid.Cid]*copyFetch
}

// newPublicFetch takes over the session open.
func newPublicFetch(r *Reader, view access.View, open *session) *publicFetch {
	return &publicFetch{
		h:          r.h,
		view:       view,
		open:       open,
		newSession: r.newSession,
		ahead:      make(chan struct{}, aheadMax),
		sessions:   make(map[peer.ID]*session),
		avoided:    make(map[peer.ID]bool),
		cleared:    make(map[peer.ID]uint64),
		copying:    make(map[cid.Cid]*copyFetch),
	}
}

// begin must precede the first request. A read of stored blocks never pays for it.
func (f *publicFetch) begin(ctx context.Context) {
	f.beginning.Do(func() {
		for _, p := range f.h.net.Host.Network().Peers() {
			for _, t := range f.h.provenTickets(p) {
				if mayHaveUnknownBlocks(t) && !t.Live {
					f.h.walkDAG(ctx, t) // it may be complete by now
				}
			}
		}
		f.open.Avoid(f.avoids)
	})
}

// mayHaveUnknownBlocks reports whether a ticket's holders may serve this node private blocks that have no label here:
// the rest of a download, or the earlier and later versions of a live share.
func mayHaveUnknownBlocks(t *heldTicket) bool {
	if !t.Proof || t.ended() != nil {
		return false
	}
	unfinished := !t.issued && !t.dag.whole.Load()
	return t.Live || unfinished
}

// avoids is asked for each block, so it goes through a peer's tickets only after a change.
func (f *publicFetch) avoids(p peer.ID) bool {
	changes := f.h.changes.Load()
	f.mu.Lock()
	avoided := f.avoided[p]
	checked, wasCleared := f.cleared[p]
	f.mu.Unlock()
	if avoided || (wasCleared && checked == changes) {
		return avoided
	}

	avoided = slices.ContainsFunc(f.h.provenTickets(p), mayHaveUnknownBlocks)
	f.mu.Lock()
	defer f.mu.Unlock()
	if avoided {
		f.avoided[p] = true
	} else {
		f.cleared[p] = changes
	}
	return avoided
}

// get fetches a block that is missing or hidden.
func (f *publicFetch) get(ctx context.Context, c cid.Cid) (block.Block, error) {
	f.begin(ctx)
	if f.view.Hides(ctx, c) {
		return f.getCopy(ctx, c)
	}

	b, err := f.getMissing(ctx, c)
	if err == nil && f.view.Hides(ctx, c) && f.h.o.Blocks.Status(c).Origin != access.Unlabelled { // it has come by a ticket or an add meanwhile
		return f.getCopy(ctx, c)
	}
	return b, err
}

// getMissing asks the public network and the likely holders at once. The exchange hands the block to every session that
// wants it.
func (f *publicFetch) getMissing(ctx context.Context, c cid.Cid) (block.Block, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if likely := f.likelyHolders(); len(likely) > 0 {
		asking.Go(func() { f.request(ctx, likely, []cid.Cid{c}) })
	}
	b, err := f.open.get(ctx, c, nil)
	if err == nil || ctx.Err() != nil {
		return b, err
	}

	for _, s := range f.request(ctx, f.avoidedHolders(), []cid.Cid{c}) {
		if b, err := s.Get(ctx, c); err == nil {
			return b, nil
		}
	}
	return b, err
}

// prefetch does not block.
func (f *publicFetch) prefetch(ctx context.Context, cids []cid.Cid) {
	f.begin(ctx)
	var missing []cid.Cid
	for _, c := range cids {
		if f.view.Hides(ctx, c) {
			f.prefetchCopy(c)
		} else {
			missing = append(missing, c)
		}
	}

	f.open.Prefetch(ctx, missing...)
	for batch := range slices.Chunk(missing, vouchBatch) {
		if likely := f.likelyHolders(); len(likely) > 0 {
			f.runAhead(func(ctx context.Context) { f.request(ctx, likely, batch) })
		}
	}
}

// runAhead starts a request in the background. Above aheadMax it reports false, and get asks for those blocks later.
func (f *publicFetch) runAhead(request func(context.Context)) bool {
	select {
	case f.ahead <- struct{}{}:
	default:
		return false
	}
	f.h.spawn(func(ctx context.Context) {
		request(ctx)
		<-f.ahead
	})
	return true
}

// request starts to fetch the blocks from the holders that vouch for them, and returns their sessions.
func (f *publicFetch) request(ctx context.Context, holders []peer.ID, cids []cid.Cid) []*session {
	sessions := make([]*session, len(holders))
	var asking sync.WaitGroup
	for i, p := range holders {
		asking.Go(func() {
			if public := f.publicAt(ctx, p, cids); len(public) > 0 {
				sessions[i] = f.sessionTo(p)
				sessions[i].Prefetch(ctx, public...)
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(sessions, func(s *session) bool { return s == nil })
}

// publicAt returns those of the blocks that a holder calls public. Its ticket entitles it to none of their CIDs.
func (f *publicFetch) publicAt(ctx context.Context, holder peer.ID, cids []cid.Cid) []cid.Cid {
	cids = f.h.net.Neighbours.Cleared(ctx, holder, cids...)
	if len(cids) == 0 {
		return nil
	}
	public, _ := f.h.vouchedBy(ctx, holder, cids) // a silent holder vouches for nothing
	return public
}

func (f *publicFetch) sessionTo(holder peer.ID) *session {
	f.mu.Lock()
	s := f.sessions[holder]
	f.mu.Unlock()
	if s != nil {
		return s
	}

	// Restrict may wait for the exchange, which calls avoids, so mu is not held. A spare session ends with the fetch.
	s = f.newSession(nil)
	s.Restrict(func(p peer.ID) bool { return p == holder })
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sessions[holder] = s
	return s
}

// likelyHolders returns all avoided holders for the first block, and then those that have vouched for one. So a read of
// unrelated content costs each holder one request.
func (f *publicFetch) likelyHolders() []peer.ID {
	f.mu.Lock()
	searched := f.searched
	f.searched = true
	vouching := slices.Collect(maps.Keys(f.sessions))
	f.mu.Unlock()
	if searched {
		return vouching
	}
	return f.avoidedHolders()
}

func (f *publicFetch) avoidedHolders() []peer.ID {
	return slices.DeleteFunc(f.h.net.Host.Network().Peers(), func(p peer.ID) bool { return !f.avoids(p) || f.h.isOutsider(p) })
}
