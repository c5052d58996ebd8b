package exchange

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on questions to which the answer is no: a DONT_HAVE, or the end of a channel.
// Nothing else bounds what such answers take of the uplink.
const (
	// missRateMax is how many of all peers together are let in per second, of those that
	// peers may not ask freely.
	missRateMax = 20_000
	// missFree is how many a peer may ask freely: what a fetch that begins may ask of
	// everybody.
	missFree = 4096
	openMiss = 16 // questions that an Open counts for
)

// missAccount is what a peer has asked for.
type missAccount struct {
	mu   sync.Mutex
	due  int // questions to which the answer was not yes, and that were not waited for
	paid int // those that were
}

// ask counts n more questions, and returns how many are to be waited for.
func (a *missAccount) ask(n int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due += n
	return max(0, a.due-missFree)
}

// refund says that the answer to n questions was yes.
func (a *missAccount) refund(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due = max(0, a.due-n)
}

// pay says that n questions were waited for.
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

// missGate throttles peers that ask for many blocks that are not here. The one that has asked least
// goes first, so a flood delays only itself.
type missGate struct{ waiters chan *missWaiter }

// missWaiter is a wait at the gate.
type missWaiter struct {
	of   *missAccount
	cost int
	in   chan struct{} // closed when it is over
}

func newMissGate() *missGate { return &missGate{waiters: make(chan *missWaiter)} }

// pass counts n questions of a peer, and waits until they may be asked.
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

// run opens the gate until ctx ends. As many wait as there are streams that are read.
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

// refundMisses says that what a peer has asked for was here, n times.
func (x *Exchange) refundMisses(p peer.ID, n int) {
	x.mu.Lock()
	in := x.inbound[p]
	x.mu.Unlock()
	if in != nil && n > 0 {
		in.account.refund(n)
	}
}
