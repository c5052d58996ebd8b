package holders

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// partTime is how long Part gives peers to learn that the fetch is complete.
	partTime = time.Second
	// stayTime and stayTimeMax are how long a node stays for others: see Part.
	stayTime    = time.Minute
	stayTimeMax = 10 * time.Minute
)

// Part delays the exit of an online node until the other receivers of a root have all of it or are gone. It calls
// stays before it waits. It waits for as long as the node has run, up to stayTime. If the issuer has left, this node
// may be their only source. It then waits until it has sent nothing for stayTime, or they have made no progress for
// stayTimeMax. Finally it pings its peers, so that its sources learn that everything has arrived.
func (h *Holders) Part(ctx context.Context, root cid.Cid, stays func()) {
	t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(root) })
	if t == nil || ctx.Err() != nil {
		return
	}
	if root == t.Root {
		root = t.content()
	}

	began, fair := time.Now(), min(time.Since(h.began), stayTime)
	moved, least := began, math.MaxInt // only a new low is progress, so that newcomers cannot keep this node for ever
	for told := false; ; told = true {
		lacking := h.leavesLacking(root)
		if lacking < least {
			moved, least = time.Now(), lacking
		}
		isRelieved := time.Since(began) > fair && h.connected(t.Peer.ID)
		isIdle := time.Since(began) > stayTime && !h.uploads.within(stayTime)
		if lacking == 0 || isRelieved || isIdle || time.Since(moved) > stayTimeMax {
			break
		}
		if !told && stays != nil {
			stays()
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return
		}
	}

	ctx, cancel := context.WithTimeout(ctx, netpath.Of(h.net.Host, t.Peer.ID).Timeout(partTime))
	defer cancel()
	var pings sync.WaitGroup
	defer pings.Wait()
	peers := h.net.Host.Network().Peers()
	for _, p := range peers[:min(len(peers), holdersMax)] {
		pings.Go(func() { <-ping.Ping(ctx, h.net.Host, p) })
	}
}

// leavesLacking returns how many leaves of a root its connected receivers still need, all together.
func (h *Holders) leavesLacking(root cid.Cid) (lacking int) {
	for _, r := range h.net.Exchange.Receivers(root) {
		if h.connected(r.Peer) {
			lacking += r.Of - r.Leaves
		}
	}
	return lacking
}

// uploads knows when the node has last sent a block. On a slow line one block takes minutes, in which its receiver
// reports no progress.
type uploads struct {
	mu      sync.Mutex // guards the following fields
	running int
	last    time.Time // when one has ended
}

// Sending is an exchange.SendObserver.
func (h *Holders) Sending(peer.ID, cid.Cid, int) (ended func()) {
	h.uploads.mu.Lock()
	defer h.uploads.mu.Unlock()
	h.uploads.running++
	return h.uploads.end
}

func (u *uploads) end() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running--
	u.last = time.Now()
}

// within reports whether a block was being sent at some time in the last d.
func (u *uploads) within(d time.Duration) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.running > 0 || time.Since(u.last) <= d
}
