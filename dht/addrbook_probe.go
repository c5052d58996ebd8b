package dht

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Most servers in the address book are not connected, and dead ones would crowd the living out of
// answers. Dialling them all would cost more than the rest of the DHT. So a node dials a random sample,
// and a larger one for as long as samples prove the book wrong: the cost follows the number of dead servers.

const (
	// namingsPerProbe is how often disconnected servers are named before one is dialled: five full answers.
	namingsPerProbe = 5 * replicas
	// probeGrowth is the factor between samples. They end when at most one entry in so many is wrong.
	probeGrowth = 4
	// probesMax is the largest sample. It leaves room in libp2p's limit of 160 concurrent dials.
	probesMax = 64
	// probeTime is for a dial. A slower server returns to the answers with its next message.
	probeTime = 3 * time.Second
	// probePause lies between two rounds, however many requests strangers send.
	probePause = 2 * time.Second
)

// probeServers keeps the address book true while answers rely on it.
func (d *DHT) probeServers(ctx context.Context, _ *core) {
	for notify.Wait(ctx, d.probing) {
		d.probeWhileWrong(ctx, addrbook.Disconnected)
		d.probeWhileWrong(ctx, addrbook.Unreachable) // wrong after an outage of this node
		backoff.Sleep(ctx, probePause)
	}
}

// probeWhileWrong dials growing samples of the servers in a state.
func (d *DHT) probeWhileWrong(ctx context.Context, state addrbook.State) {
	defer d.book.EndProbes()
	for size := 1; ctx.Err() == nil; size = min(size*probeGrowth, probesMax) {
		sample := d.book.Sample(state, size)
		var wrong atomic.Int64
		var tasks sync.WaitGroup
		for _, p := range sample {
			tasks.Go(func() {
				if d.probeServer(ctx, p) == (state == addrbook.Unreachable) {
					wrong.Add(1)
				}
			})
		}
		if tasks.Wait(); probeGrowth*int(wrong.Load()) <= len(sample) {
			return
		}
		if state == addrbook.Disconnected && size > 1 { // one failure may be chance
			d.book.Purge()
		}
	}
}

// probeServer dials a server, and reports whether it is there.
func (d *DHT) probeServer(ctx context.Context, p peer.ID) bool {
	s, _ := d.book.Get(p)
	dial, cancel := d.pacer.within(Unhurried(ctx), probeTime)
	defer cancel()
	if d.pacer.Connect(dial, peer.AddrInfo{ID: p, Addrs: infoOf(s).Addrs}) != nil {
		if ctx.Err() == nil {
			d.book.Fail(p)
		}
		return false
	}
	d.book.Confirm(p)
	d.updateServer(p)
	return true
}
