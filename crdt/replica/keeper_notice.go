package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// noticePauseMax is the longest pause before a keeper that is unreachable, or has refused an offer, is tried again.
const noticePauseMax = 10 * time.Minute

// A courier delivers the notices for one keeper, so an absent keeper costs one dial for all its documents.
type courier struct {
	again chan struct{} // a token when there is a new notice, or the keeper has connected
}

// recordKeepers notes the keepers' addresses for sync, and which keepers must be told of a change.
func (d *Doc) recordKeepers(amendments []block.Block) {
	r, k := d.replica, &d.replica.keeping
	ctx := context.Background() // only local writes, which Close waits for
	current := func() []commit.Author {
		k.mu.Lock()
		defer k.mu.Unlock()
		return d.keeping.keepers
	}
	err := k.notices.Set(ctx, d.id, time.Now(), current)
	addrs := keep.Addrs(amendments)
	for _, device := range current() {
		err = errors.Join(err, d.introduce(ctx, roster.AddrInfo(device, addrs[device])))
	}
	if err != nil && !d.forgotten() {
		r.log.Info("record keepers of document", "doc", d.id, "err", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for device := range addrs {
		if c := k.couriers[device]; c != nil {
			notify.Send(c.again)
		}
	}
	notify.Send(k.wake)
}

// dispatchNotices starts a courier for each keeper that is due a notice.
func (r *Replica) dispatchNotices(ctx context.Context, tasks *sync.WaitGroup) {
	k := &r.keeping
	due := k.notices.Due()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, x := range due {
		if k.couriers[x.Keeper] != nil {
			continue
		}
		c := &courier{again: make(chan struct{}, 1)}
		k.couriers[x.Keeper] = c
		tasks.Go(func() {
			r.runCourier(ctx, x.Keeper, c)
			k.mu.Lock()
			defer k.mu.Unlock()
			delete(k.couriers, x.Keeper)
			notify.Send(k.wake) // a notice may have come meanwhile
		})
	}
}

// runCourier returns when a keeper is due no notice, or ctx has ended.
func (r *Replica) runCourier(ctx context.Context, keeper commit.Author, c *courier) {
	for pause := time.Second; ; pause = min(2*pause, noticePauseMax) {
		due := slices.DeleteFunc(r.keeping.notices.Due(), func(x keep.Notice) bool { return x.Keeper != keeper })
		delivered := 0
		for _, x := range due {
			err := r.deliver(ctx, x)
			if err == nil {
				delivered++
				continue
			}
			r.log.Debug("notify keeper", "doc", x.Doc, "keeper", keeper, "err", err)
			if errors.Is(err, network.ErrReset) { // the keeper may only be switched offline
				pause = min(pause, keeperRetryInterval)
			}
			if errors.Is(err, ErrUnreachable) || errors.Is(err, ErrOffline) || ctx.Err() != nil {
				break
			}
		}
		if delivered == len(due) {
			return
		}
		select {
		case <-c.again:
		case <-time.After(jitter(pause)):
		case <-ctx.Done():
			return
		}
	}
}

// deliver tells a keeper of its grant or removal. An offer that the operator may still allow stays due.
func (r *Replica) deliver(ctx context.Context, x keep.Notice) error {
	d := r.byID(x.Doc)
	if d == nil || x.Expired(time.Now()) {
		return r.keeping.notices.Done(ctx, x)
	}
	if x.Kind == keep.Inquire {
		return d.inquire(ctx, x)
	}
	var addrs []string
	var heads []commit.ID
	err := d.use(ctx, func(s *state) error {
		if addrs = keep.Addrs(s.core.Amendments())[x.Keeper]; x.Kind == keep.Offer {
			heads = store.IDs(s.tip.Heads)
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = d.petition(ctx, roster.AddrInfo(x.Keeper, addrs), x.Kind, heads)
	if refused, ok := errors.AsType[keeperRefusal](err); ok {
		if final := []keep.Status{keep.Dropped, keep.NotGranted, keep.NotMember}; x.Kind == keep.Dismiss && keep.Status(refused) != keep.Failed ||
			slices.Contains(final, keep.Status(refused)) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	return r.keeping.notices.Done(ctx, x)
}

// offerAgain makes the offer due again if a device that lacks the document is its keeper, as after the loss of its disk.
func (d *Doc) offerAgain(device commit.Author) {
	k := &d.replica.keeping
	d.replica.spawn(func() {
		if err := k.notices.Repeat(context.Background(), d.id, device); err != nil {
			d.replica.log.Info("record keepers of document", "doc", d.id, "err", err)
		}
		notify.Send(k.wake)
	})
}
