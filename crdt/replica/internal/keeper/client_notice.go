package keeper

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// noticePauseMax is the longest pause before a keeper that is unreachable, or has refused an offer, is tried again.
const noticePauseMax = 10 * time.Minute

// A courier delivers the notices for one keeper, so an absent keeper costs one dial for all its documents.
type courier struct {
	again chan struct{} // a token when there is a new notice, or the keeper has connected
}

// Run delivers notices until ctx ends, and removes those of forgotten documents.
func (cl *Client) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer onArrival(cl.o.Host, func(p peer.ID) {
		device, _ := roster.Device(p) // a peer with another kind of key is no keeper
		cl.hurry(device)
		if !cl.o.Contacts.Get(device).Met.IsZero() { // a keeper may have restarted with more room
			notify.Send(cl.doubted)
		}
	})()
	tasks.Go(func() { cl.runChecks(ctx) })
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	cl.Prune(ctx)
	for {
		cl.dispatchNotices(ctx, &tasks)
		select {
		case <-cl.wake:
		case <-tick.C:
			cl.Prune(ctx)
			notify.Send(cl.doubted)
		case <-ctx.Done():
			return
		}
	}
}

// Prune removes the notices of forgotten documents.
func (cl *Client) Prune(ctx context.Context) {
	if err := cl.notices.Prune(ctx, func(id commit.ID) bool { return cl.find(id) == nil }); err != nil && ctx.Err() == nil {
		cl.o.Logger.Info("remove records of forgotten documents", "err", err)
	}
}

// hurry ends the pause of a keeper's courier.
func (cl *Client) hurry(keeper commit.Author) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if c := cl.couriers[keeper]; c != nil {
		notify.Send(c.again)
	}
}

// HurryAll ends the pauses of all couriers, which have grown while the replica was offline.
func (cl *Client) HurryAll() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, c := range cl.couriers {
		notify.Send(c.again)
	}
}

// Record stores the keepers' addresses for sync, and a notice for each keeper that must learn of a change. Calls may
// overtake each other, so current returns the latest keepers.
func (cl *Client) Record(d Original, addrs map[commit.Author][]string, current func() []commit.Author) {
	ctx := context.Background() // only local writes, which Close waits for
	err := cl.notices.Set(ctx, d.ID(), time.Now(), current)
	for _, device := range current() {
		err = errors.Join(err, d.Introduce(ctx, roster.AddrInfo(device, addrs[device])))
	}
	if err != nil && !forgotten(d) {
		cl.o.Logger.Info("record keepers of document", "doc", d.ID(), "err", err)
	}
	for device := range addrs {
		cl.hurry(device)
	}
	notify.Send(cl.wake)
}

// dispatchNotices starts a courier for each keeper that is due a notice.
func (cl *Client) dispatchNotices(ctx context.Context, tasks *sync.WaitGroup) {
	due := cl.notices.Due()
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, x := range due {
		if cl.couriers[x.Keeper] != nil {
			continue
		}
		c := &courier{again: make(chan struct{}, 1)}
		cl.couriers[x.Keeper] = c
		tasks.Go(func() {
			cl.runCourier(ctx, x.Keeper, c)
			cl.mu.Lock()
			defer cl.mu.Unlock()
			delete(cl.couriers, x.Keeper)
			notify.Send(cl.wake) // a notice may have come meanwhile
		})
	}
}

// runCourier returns when a keeper is due no notice, or ctx has ended.
func (cl *Client) runCourier(ctx context.Context, keeper commit.Author, c *courier) {
	for pause := time.Second; ; pause = backoff.Delay(pause, noticePauseMax, 1) {
		due := slices.DeleteFunc(cl.notices.Due(), func(x keep.Notice) bool { return x.Keeper != keeper })
		delivered := 0
		for _, x := range due {
			err := cl.deliver(ctx, x)
			if err == nil {
				delivered++
				continue
			}
			cl.o.Logger.Debug("notify keeper", "doc", x.Doc, "keeper", keeper, "err", err)
			if errors.Is(err, network.ErrReset) { // the keeper may only be switched offline
				pause = min(pause, retryInterval)
			}
			if errors.Is(err, stream.ErrUnreachable) || errors.Is(err, netswitch.ErrOffline) || ctx.Err() != nil {
				break
			}
		}
		if delivered == len(due) {
			return
		}
		select {
		case <-c.again:
		case <-time.After(retry.Jitter(pause)):
		case <-ctx.Done():
			return
		}
	}
}

// deliver tells a keeper of its grant or removal. An offer that the operator may still allow stays due.
func (cl *Client) deliver(ctx context.Context, x keep.Notice) error {
	d := cl.find(x.Doc)
	if d == nil || x.Expired(time.Now()) {
		return cl.notices.Done(ctx, x)
	}
	if x.Kind == keep.Inquire {
		err := cl.inquire(ctx, d, x)
		if _, refused := errors.AsType[Refusal](err); refused { // it is no member yet, so no status lists it
			cl.o.Logger.Warn("a keeper refuses a document", "doc", x.Doc, "err", err)
		}
		return err
	}

	var addrs []string
	var heads []commit.ID
	err := d.Read(ctx, func(core *crdt.Doc, tip store.Tip) {
		addrs = keep.Addrs(roster.Authority(core))[x.Keeper]
		if x.Kind == keep.Offer {
			heads = store.IDs(tip.Heads)
		}
	})
	if err != nil {
		return err
	}

	// Some refusals settle the notice, since repeating it would not change the answer.
	_, err = cl.request(ctx, d, roster.AddrInfo(x.Keeper, addrs), x.Kind, heads)
	if refused, ok := errors.AsType[Refusal](err); ok {
		status := keep.Status(refused)
		dismissed := x.Kind == keep.Dismiss && status != keep.Failed
		final := status == keep.Dropped || status == keep.NotGranted || status == keep.NotMember
		if dismissed || final {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	return cl.notices.Done(ctx, x)
}

// OfferAgain makes the offer due again if a device that lacks the document is its keeper, as after the loss of its disk.
func (cl *Client) OfferAgain(d Original, device commit.Author) {
	if err := cl.notices.Repeat(context.Background(), d.ID(), device); err != nil {
		cl.o.Logger.Info("record keepers of document", "doc", d.ID(), "err", err)
	}
	notify.Send(cl.wake)
}
