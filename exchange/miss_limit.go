package exchange

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on misses: requests whose answer is a DONT_HAVE, or the end of a channel. Nothing else bounds the uplink
// that such answers use.
const (
	// missRateMax is how many misses per second are admitted beyond missFree, for all peers together.
	missRateMax = 20_000
	// missFree is how many misses a peer may cause without waiting: as many as a starting fetch may send to every peer.
	missFree = 4096
	openMiss = 16 // the cost of an Open in misses
)

// missAccount counts a peer's misses. A request counts as a miss until a hit refunds it.
type missAccount struct {
	mu   sync.Mutex
	due  int // misses that the peer has not waited for
	paid int // misses that it has waited for
}

// ask counts n more requests, and returns how many exceed missFree and must wait.
func (a *missAccount) ask(n int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due += n
	return max(0, a.due-missFree)
}

// refund records that n requests were hits.
func (a *missAccount) refund(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due = max(0, a.due-n)
}

// pay records that n requests have waited at the gate.
func (a *missAccount) pay(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due = max(0, a.due-n)
	a.paid += n
}

func (a *missAccount) spent() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.paid
}

// missGate throttles peers that ask for many blocks that are not here. The peer that has waited for the fewest
// misses goes first, so a flood delays only itself.
type missGate struct{ waiters chan *missWaiter }

// missWaiter is a call of pass that waits at the gate.
type missWaiter struct {
	of   *missAccount
	cost int
	in   chan struct{} // closed when it is admitted
}

func newMissGate() *missGate { return &missGate{waiters: make(chan *missWaiter)} }

// pass counts n requests of a peer, and waits until they are admitted.
func (g *missGate) pass(ctx context.Context, a *missAccount, n int) error {
	over := a.ask(n)
	if over == 0 {
		return nil
	}
	v := &missWaiter{of: a, cost: over, in: make(chan struct{})}
	select {
	case g.waiters <- v:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-v.in:
		a.pay(over)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run admits waiters until ctx ends. Their number is bounded by the streams that are being read.
func (g *missGate) run(ctx context.Context) {
	var waiting []*missWaiter
	next, open := time.NewTimer(0), false
	defer next.Stop()
	for {
		if open && len(waiting) > 0 {
			first := slices.MinFunc(waiting, func(a, b *missWaiter) int { return cmp.Compare(a.of.spent(), b.of.spent()) })
			waiting = slices.DeleteFunc(waiting, func(v *missWaiter) bool { return v == first })
			close(first.in)
			next.Reset(time.Duration(first.cost) * time.Second / missRateMax)
			open = false
		}
		select {
		case v := <-g.waiters:
			waiting = append(waiting, v)
		case <-next.C:
			open = true
		case <-ctx.Done():
			return
		}
	}
}

// refundMisses records that n of a peer's requests were hits.
func (x *Exchange) refundMisses(p peer.ID, n int) {
	x.mu.Lock()
	in := x.inbound[p]
	x.mu.Unlock()
	if in != nil && n > 0 {
		in.account.refund(n)
	}
}
