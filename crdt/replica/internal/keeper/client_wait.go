package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// Others returns a document's keepers besides this device, or [ErrNoKeeper]. It may wait for those of AddLater.
func (cl *Client) Others(ctx context.Context, d Original) ([]peer.AddrInfo, error) {
	keepers, err := cl.awaitKeepers(ctx, d)
	keepers = slices.DeleteFunc(keepers, func(k peer.AddrInfo) bool { return k.ID == roster.Peer(cl.self) })
	if err == nil && len(keepers) == 0 {
		return nil, fmt.Errorf("the document has %w", ErrNoKeeper)
	}
	return keepers, err
}

// awaitKeepers returns the keepers, and waits for those of AddLater while there is no other, until all have refused.
func (cl *Client) awaitKeepers(ctx context.Context, d Original) ([]peer.AddrInfo, error) {
	for pause := pauseMin; ; pause = backoff.Delay(pause, pauseMax, 1) {
		due := cl.notices.Inquiries(d.ID())
		if keepers, err := read(ctx, d, roster.Keepers); err != nil || len(keepers) > 0 || len(due) == 0 {
			return keepers, err
		}
		var failures error
		final := true
		for _, x := range due {
			err := cl.inquire(ctx, d, x)
			_, refused := errors.AsType[Refusal](err)
			failures = errors.Join(failures, err)
			final = final && (refused || errors.Is(err, netswitch.ErrOffline))
		}
		if final || !backoff.Sleep(ctx, pause) {
			return nil, errors.Join(failures, ctx.Err())
		}
	}
}

// Wait returns nil when the first keeper has the commits and attachments, and the linked devices' index, unless that is zero.
func (cl *Client) Wait(ctx context.Context, d Original, keepers []peer.AddrInfo, heads []commit.ID, indexID commit.ID) error {
	index := cl.find(indexID)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	for _, k := range keepers {
		go func() {
			err := cl.awaitKeeper(ctx, d, k, heads)
			if err == nil && index != nil {
				err = cl.awaitIndex(ctx, index, k)
			}
			if err != nil {
				err = fmt.Errorf("keeper %s: %w", k.ID, err)
			}
			results <- err
		}()
	}
	var errs []error
	for range keepers {
		if err := <-results; err != nil {
			errs = append(errs, err)
		} else {
			cancel()
		}
	}
	if len(errs) < len(keepers) {
		return nil
	}
	return errors.Join(errs...)
}

// errUnsent is the reason why awaitKeeper goes on while the keeper is reachable.
var errUnsent = errors.New("the keeper has the edits, and is still fetching attachments")

// awaitKeeper asks one keeper until it has everything, or refuses.
func (cl *Client) awaitKeeper(ctx context.Context, d Original, keeper peer.AddrInfo, heads []commit.ID) error {
	var last error
	for pause := pauseMin; ; pause = backoff.Delay(pause, pauseMax, 1) {
		err := cl.checkKeeper(ctx, d, keeper, heads)
		if _, refused := errors.AsType[Refusal](err); err == nil || refused || errors.Is(err, netswitch.ErrOffline) || forgotten(d) {
			return err
		}
		if errors.Is(err, errUnsent) {
			pause = pauseMin // the keeper has waited already
		}
		if ctx.Err() == nil {
			last = err
		}
		if !backoff.Sleep(ctx, pause) {
			return fmt.Errorf("%v: %w", cmp.Or(last, errors.New("no answer")), ctx.Err())
		}
	}
}

// checkKeeper returns nil if a keeper has the commits, and the attachments that this node could give it.
func (cl *Client) checkKeeper(ctx context.Context, d Original, keeper peer.AddrInfo, heads []commit.ID) error {
	var reply keep.Reply
	for part := range slices.Chunk(heads, keep.HeadsMax) {
		var err error
		if reply, err = cl.request(ctx, d, keeper, keep.Await, part); err != nil {
			return err
		}
	}
	var unsent error
	if len(reply.Lacks) == keep.LacksMax { // the list is cut off
		unsent = errUnsent
	}
	for _, x := range reply.Lacks {
		if store := cl.o.Attachments; store == nil || !store.Holds(ctx, x.Root) {
			continue
		}
		unsent = errUnsent
		if x.Status != keep.Pending {
			return fmt.Errorf("it has the edits, but not an attachment: %w", Refusal(x.Status))
		}
	}
	return cmp.Or(ctx.Err(), unsent)
}

// awaitIndex waits until a keeper has this index, if it is one of its keepers. It may refuse: its operator may serve
// the owner of a document, but not the device that has created the index.
func (cl *Client) awaitIndex(ctx context.Context, d Original, keeper peer.AddrInfo) error {
	keepers, err := read(ctx, d, roster.Keepers)
	if err != nil || !slices.ContainsFunc(keepers, func(k peer.AddrInfo) bool { return k.ID == keeper.ID }) {
		return err
	}
	heads, err := d.Heads(ctx)
	if err == nil {
		err = cl.awaitKeeper(ctx, d, keeper, heads)
	}
	if _, refused := errors.AsType[Refusal](err); refused {
		cl.o.Logger.Warn("a keeper refuses the list of this person's documents, so linked devices get new ones only when they meet",
			"keeper", keeper.ID, "err", err)
		return nil
	}
	return err
}
