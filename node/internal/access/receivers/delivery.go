package receivers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// tellTime is how long Tell dials a silent receiver, and tellTimeMax how long it takes in all.
	tellTime    = 4 * time.Second
	tellTimeMax = 20 * time.Second
	// tellsMax is how many receivers Tell deals with at a time.
	tellsMax = 64

	// attemptTime is how long Run dials a silent receiver, and dialsMax how many it dials at a time.
	attemptTime = 30 * time.Second
	dialsMax    = 16
	// debtsMax is how many receivers Run seeks at a time. Others are taken up when half of these are settled.
	debtsMax = 1 << 14
	// The pause between two attempts is the time since the withdrawal divided by pauseShare, within these bounds. A dial of
	// an outsider joins the public network, so those are rarer.
	pauseShare         = 10
	pauseMin           = 2 * time.Second
	pauseMax           = time.Hour
	outsiderPauseShare = 2
	outsiderPauseMax   = 24 * time.Hour

	// savePause lets a new receiver tell its addresses, and several share a write.
	savePause = 100 * time.Millisecond
	// reviewInterval is how often all records are reviewed, and retryInterval how soon after a failure of the state.
	reviewInterval = 24 * time.Hour
	retryInterval  = time.Minute
	// partTime is how long a node that stops waits for the answers of connected receivers.
	partTime = time.Second
)

// A Line is a way to reach receivers. All fields are required.
type Line struct {
	Host host.Host
	// Dial connects Host to a receiver, which may have moved.
	Dial func(context.Context, Receiver) error
	// Send returns nil once a connected peer has answered a notice.
	Send func(ctx context.Context, h host.Host, to peer.ID, notice []byte) error
}

func (l Line) isConnected(p peer.ID) bool {
	return l.Host.Network().Connectedness(p) != network.NotConnected
}

// deliver sends one peer its notices, and forgets those that it answers.
func (b *Book) deliver(ctx context.Context, l Line, notices []Receiver, dialTime time.Duration) {
	// After a restore without the key, the receivers know another issuer, and would ignore this one.
	notices = slices.DeleteFunc(notices, func(r Receiver) bool { return r.Issuer != l.Host.ID() })
	if len(notices) == 0 {
		return
	}

	newest := slices.MaxFunc(notices, func(x, y Receiver) int { return x.Seen.Compare(y.Seen) })
	var err error
	if !l.isConnected(newest.Peer) {
		dial, cancel := redial.Within(ctx, l.Host, newest.Peer, dialTime)
		err = l.Dial(dial, newest)
		cancel()
	}

	var told []Receiver
	for i := 0; i < len(notices) && err == nil; i++ {
		r := notices[i]
		err = redial.Across(ctx, l.Host, r.Peer, func() error { return l.Send(ctx, l.Host, r.Peer, r.Notice) })
		if err == nil {
			told = append(told, r)
		} else if hasHungUp(err) {
			b.Refused(r.Peer, r.Proof)
		}
	}
	if err != nil {
		b.o.Logger.Debug("cannot tell a receiver of a withdrawal", "peer", newest.Peer, "err", err)
	}
	_ = b.forget(context.WithoutCancel(ctx), told) // else they are told again, which does no harm
}

// Tell tries once to reach each receiver that Untold lists, and returns those that are left.
func (b *Book) Tell(ctx context.Context, l Line, roots []cid.Cid) ([]Receiver, error) {
	untold, err := b.Untold(ctx, roots)
	if err != nil || len(untold) == 0 {
		return nil, err
	}
	byPeer := make(map[peer.ID][]Receiver)
	for _, r := range untold {
		byPeer[r.Peer] = append(byPeer[r.Peer], r)
	}

	// Connected receivers do not queue behind dials.
	telling, cancel := context.WithTimeout(ctx, tellTimeMax)
	defer cancel()
	var connected sync.WaitGroup
	var away errgroup.Group
	away.SetLimit(tellsMax)
	for p, notices := range byPeer {
		if l.isConnected(p) {
			connected.Go(func() { b.deliver(telling, l, notices, tellTime) })
			delete(byPeer, p)
		}
	}
	for _, notices := range byPeer {
		away.Go(func() error { b.deliver(telling, l, notices, tellTime); return nil })
	}
	connected.Wait()
	_ = away.Wait() // none fails

	return b.Untold(ctx, roots)
}

// A debt is the notices that one peer is owed. Book.mu guards it.
type debt struct {
	notices map[ds.Key]Receiver
	due     time.Time // of the next attempt
	state   attempt
	cancel  context.CancelFunc // of the last attempt
}

type attempt int

const (
	idle attempt = iota
	sending
	dialling
)

// pause returns the time between two attempts, by the latest withdrawal.
func (d *debt) pause() time.Duration {
	pause := outsiderPauseMax
	for _, r := range d.notices {
		if age := time.Since(r.withdrawn); r.Outsider {
			pause = min(pause, age/outsiderPauseShare)
		} else {
			pause = min(pause, age/pauseShare, pauseMax)
		}
	}
	return max(pause, pauseMin)
}

// Run saves the noted receivers, and tells each of its withdrawals as soon as it can be reached, until ctx ends.
func (b *Book) Run(ctx context.Context, l Line) error {
	identified, err := l.Host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return fmt.Errorf("watch for receivers: %w", err)
	}
	var tasks sync.WaitGroup
	tasks.Go(func() {
		defer identified.Close()
		for e := range notify.Each(ctx, identified.Out()) {
			b.hasten(e.(event.EvtPeerIdentificationCompleted).Peer)
		}
	})

	reviews := time.NewTicker(reviewInterval)
	defer reviews.Stop()
	for failed := false; ctx.Err() == nil; backoff.Sleep(ctx, savePause) {
		err := b.catchUp(ctx, l.Host)
		if err != nil && !failed && ctx.Err() == nil {
			b.o.Logger.Warn("cannot keep the list of receivers, who may not be told of a withdrawal", "err", err)
		}
		pause := b.startAttempts(ctx, l, &tasks)
		failed = err != nil
		if failed {
			pause = min(pause, retryInterval)
		}

		select {
		case <-b.wake:
		case <-time.After(pause):
		case <-reviews.C:
			b.Review(cid.Undef)
		case <-ctx.Done():
		}
	}

	tasks.Wait()
	b.part(context.WithoutCancel(ctx), l)
	return nil
}

// part saves the last receivers of a node that stops, and tells the connected ones of the last withdrawals.
func (b *Book) part(ctx context.Context, l Line) {
	b.mu.Lock()
	delete(b.ended, cid.Undef) // the next start reviews all
	b.mu.Unlock()
	if err := b.catchUp(ctx, l.Host); err != nil {
		b.o.Logger.Warn("cannot save the last receivers, who will not be told of a withdrawal", "err", err)
	}

	ctx, cancel := context.WithTimeout(ctx, partTime)
	defer cancel()
	var sends sync.WaitGroup
	b.mu.Lock()
	for p, d := range b.debts {
		if notices := slices.Collect(maps.Values(d.notices)); l.isConnected(p) {
			sends.Go(func() { b.deliver(ctx, l, notices, 0) })
		}
	}
	b.mu.Unlock()
	sends.Wait()

	var left []Receiver
	b.mu.Lock()
	for _, d := range b.debts {
		left = slices.AppendSeq(left, maps.Values(d.notices))
	}
	b.mu.Unlock()
	b.withoutHeard(context.WithoutCancel(ctx), left)
}

// catchUp saves the noted receivers, and turns those of withdrawn tickets into debts.
func (b *Book) catchUp(ctx context.Context, h host.Host) error {
	saveErr := b.save(ctx, h)

	b.mu.Lock()
	roots := slices.Collect(maps.Keys(b.ended))
	clear(b.ended)
	b.mu.Unlock()
	if len(roots) == 0 {
		return saveErr
	}
	untold, err := b.allOwed(ctx, roots)

	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		for _, root := range roots {
			b.ended[root] = true
		}
		return err
	}
	for _, r := range untold {
		b.addDebt(r)
	}
	return saveErr
}

// addDebt is called with mu held.
func (b *Book) addDebt(r Receiver) {
	d := b.debts[r.Peer]
	if d == nil && len(b.debts) >= debtsMax {
		b.crowded = true
		return
	}
	if d == nil {
		d = &debt{notices: make(map[ds.Key]Receiver)}
		b.debts[r.Peer] = d
	}
	if _, known := d.notices[r.key()]; !known {
		d.due = time.Time{}
	}
	d.notices[r.key()] = r
}

// hasten makes the debt to a peer that has just connected due, without waiting for a dial of its old addresses.
func (b *Book) hasten(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if d := b.debts[p]; d != nil {
		d.due = time.Time{}
		if d.state == dialling {
			d.cancel()
		}
		notify.Send(b.wake)
	}
}

// startAttempts starts the deliveries that are due, and returns the time until the next.
func (b *Book) startAttempts(ctx context.Context, l Line, tasks *sync.WaitGroup) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	dials := 0
	for _, d := range b.debts {
		if d.state == dialling {
			dials++
		}
	}

	next := reviewInterval
	for p, d := range b.debts {
		switch {
		case d.state != idle:
			continue
		case len(d.notices) == 0:
			delete(b.debts, p)
			continue
		case time.Until(d.due) > 0:
			next = min(next, time.Until(d.due))
			continue
		case l.isConnected(p):
			d.state = sending
		case dials < dialsMax:
			d.state = dialling
			dials++
		default:
			continue // the end of a dial wakes Run
		}

		d.due = time.Now().Add(d.pause())
		notices := slices.Collect(maps.Values(d.notices))
		ctx, cancel := context.WithCancel(ctx)
		d.cancel = cancel
		tasks.Go(func() {
			defer cancel()
			b.deliver(ctx, l, notices, attemptTime)
			b.mu.Lock()
			defer b.mu.Unlock()
			d.state = idle
			notify.Send(b.wake)
		})
	}

	if b.crowded && len(b.debts) <= debtsMax/2 {
		b.crowded, b.ended[cid.Undef] = false, true
		notify.Send(b.wake)
	}
	return next
}
