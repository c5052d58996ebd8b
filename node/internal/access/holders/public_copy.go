package holders

import (
	"context"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// A public read fetches a hidden block like a missing one. Only its bytes prove that a public source has it, so they
// travel although they are stored. The request reveals nothing: its CID comes from the stranger or from public content.

// privateSendersMax limits the peers that may send one block in confidence before its public read fails. Known holders
// are avoided from the start, so these are the members of an attachment's document.
const privateSendersMax = 16

// A copyFetch is the read-ahead of a hidden block.
type copyFetch struct {
	done  chan struct{} // closed when the other fields are set
	block block.Block
	err   error
}

func (f *publicFetch) prefetchCopy(c cid.Cid) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.copying[c] != nil {
		return
	}

	fetch := &copyFetch{done: make(chan struct{})}
	started := f.runAhead(func(ctx context.Context) {
		fetch.block, fetch.err = f.fetchCopy(ctx, c)
		close(fetch.done)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.copying, c)
	})
	if started {
		f.copying[c] = fetch
	}
}

// getCopy returns a hidden block once a public source has sent it.
func (f *publicFetch) getCopy(ctx context.Context, c cid.Cid) (block.Block, error) {
	f.mu.Lock()
	fetch := f.copying[c]
	f.mu.Unlock()
	if fetch != nil && notify.Wait(ctx, fetch.done) {
		return fetch.block, fetch.err
	}
	return f.fetchCopy(ctx, c) // if ctx has ended, it fails as for a missing block
}

// fetchCopy is getMissing for a hidden block, and records its public copy.
func (f *publicFetch) fetchCopy(ctx context.Context, c cid.Cid) (block.Block, error) {
	defer f.h.seek(c)()
	label := f.h.o.Blocks.Status(c).Label
	holders := slices.DeleteFunc(f.h.net.Host.Network().Peers(), func(p peer.ID) bool { return f.h.Proof(p, c, label) == 0 })
	likely := append(f.likelyHolders(), f.avoid(holders...)...)

	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, p := range likely {
		asking.Go(func() { f.copyFromHolder(ctx, p, c) }) // copyFromNetwork gets the block too
	}
	b, err := f.copyFromNetwork(ctx, c)
	if err != nil {
		b, err = f.copyFromAnyHolder(ctx, c, err)
	}
	if err != nil {
		return block.Block{}, err
	}

	if err := f.h.o.Blocks.AddPublicCopy(ctx, c); err != nil { // a full disk must not stop a read
		f.h.o.Logger.Debug("cannot cache the public copy of a private block", "err", err)
	}
	return b, nil
}

// avoid keeps the rest of the fetch from some peers, and returns those that it has not avoided before.
func (f *publicFetch) avoid(peers ...peer.ID) []peer.ID {
	peers = slices.DeleteFunc(peers, func(p peer.ID) bool { return f.avoids(p) || f.h.isOutsider(p) })
	if len(peers) == 0 {
		return nil
	}
	f.mu.Lock()
	for _, p := range peers {
		f.avoided[p] = true
	}
	f.mu.Unlock()
	f.open.Avoid(f.avoids) // unlike Reconsider, it takes effect before the next request
	return peers
}

// copyFromNetwork checks each sender, since the block may also arrive for a fetch by ticket.
func (f *publicFetch) copyFromNetwork(ctx context.Context, c cid.Cid) (block.Block, error) {
	for range privateSendersMax {
		b, sender, err := f.open.refetch(ctx, c)
		if err != nil {
			return block.Block{}, err
		}
		if f.h.sentInPublic(ctx, sender, c) {
			return b, nil
		}
		f.avoid(sender)
	}
	missing := &exchange.NotFoundError{Cid: c}
	missing.Reason.Phase = exchange.PhaseNoProviders
	return block.Block{}, missing
}

// copyFromAnyHolder returns notFound unless an avoided holder has the block in public.
func (f *publicFetch) copyFromAnyHolder(ctx context.Context, c cid.Cid, notFound error) (block.Block, error) {
	holders := f.avoidedHolders()
	found := make(chan block.Block, len(holders))
	var asking sync.WaitGroup
	for _, p := range holders {
		asking.Go(func() {
			if b, ok := f.copyFromHolder(ctx, p, c); ok {
				found <- b
			}
		})
	}
	asking.Wait()
	if len(found) == 0 {
		return block.Block{}, notFound
	}
	return <-found, nil
}

func (f *publicFetch) copyFromHolder(ctx context.Context, holder peer.ID, c cid.Cid) (_ block.Block, ok bool) {
	if len(f.publicAt(ctx, holder, []cid.Cid{c})) == 0 {
		return block.Block{}, false
	}
	b, sender, err := f.sessionTo(holder).Refetch(ctx, c)
	return b, err == nil && sender == holder
}

// seek makes isSought report a block until end is called.
func (h *Holders) seek(c cid.Cid) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sought[c]++
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.sought[c]--
		if h.sought[c] == 0 {
			delete(h.sought, c)
		}
	}
}

// isSought reports whether a public read is looking for a hidden block, whose CID is then no secret.
func (h *Holders) isSought(c cid.Cid) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.sought[c] > 0
}
