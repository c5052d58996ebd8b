package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// AddKeeperLater has [Doc.AddKeeper] called in the background until it succeeds, also after a restart. It needs no
// connection. [Doc.DeliveredToKeeper] waits for that, and reports a refusal.
func (d *Doc) AddKeeperLater(ctx context.Context, keeper peer.AddrInfo) error {
	err := d.checkNewKeeper(ctx, keeper.ID)
	if err == nil {
		x := keep.Notice{Doc: d.id, Kind: keep.Inquire, Since: time.Now()}
		x.Keeper, _ = roster.Device(keeper.ID) // it is checked
		for _, a := range keeper.Addrs {
			x.Addrs += a.String() + " "
		}
		err = d.replica.keeping.notices.Add(ctx, x)
	}
	if err != nil {
		return fmt.Errorf("add keeper %s: %w", keeper.ID, err)
	}
	notify.Send(d.replica.keeping.wake)
	return nil
}

// inquire makes one attempt for AddKeeperLater. A device that is no longer a manager gives up.
func (d *Doc) inquire(ctx context.Context, x keep.Notice) error {
	if err := d.AddKeeper(ctx, roster.AddrInfo(x.Keeper, strings.Fields(x.Addrs))); err != nil && !errors.Is(err, crdt.ErrRole) {
		return err
	}
	return d.replica.keeping.notices.Done(ctx, x)
}

// awaitKeepers is Keepers, but waits for those of AddKeeperLater while there is no other, until all have refused.
func (d *Doc) awaitKeepers(ctx context.Context) ([]peer.AddrInfo, error) {
	for pause := keeperPauseMin; ; pause = min(2*pause, keeperPauseMax) {
		due := d.replica.keeping.notices.Inquiries(d.id)
		if keepers, err := d.Keepers(ctx); err != nil || len(keepers) > 0 || len(due) == 0 {
			return keepers, err
		}
		var failures error
		final := true
		for _, x := range due {
			err := d.inquire(ctx, x)
			_, refused := errors.AsType[keeperRefusal](err)
			failures, final = errors.Join(failures, err), final && (refused || errors.Is(err, ErrOffline))
		}
		if final || !backoff.Sleep(ctx, pause) {
			return nil, errors.Join(failures, ctx.Err())
		}
	}
}
