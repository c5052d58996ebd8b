package holders

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// numbered returns a ticket whose secret and content depend on a number.
func numbered(n int) ticket.Ticket {
	t := ticket.Ticket{Proof: true, Root: must.Get(block.New(fmt.Append(nil, n), block.Prefix{Codec: cid.Raw})).Cid()}
	binary.BigEndian.PutUint64(t.Secret[:], uint64(n))
	return t
}

// receiving returns the Holders of an offline node that has pinned one root.
func receiving(t testing.TB, pinned cid.Cid) *Holders {
	state, store, life := dssync.MutexWrap(ds.NewMapDatastore()), blockstore.NewMem(), new(lifetime.Lifetime)
	t.Cleanup(func() { life.Close(errors.New("closed")) })
	blocks := must.Get(access.Open(t.Context(), access.Options{State: state, Known: store, Collector: retain.New(retain.Options{Store: store, State: state})}))
	return must.Get(Open(t.Context(), Options{State: state, Store: store, Blocks: blocks, Life: life, Logger: slog.Default(),
		Shares: func(context.Context) []share.Share { return nil },
		Keeps:  func(_ context.Context, root cid.Cid) bool { return root == pinned }}))
}

func TestTicketInUseIsNeverForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		read, pinned, idle, extra := numbered(0), numbered(1), numbered(2), numbered(receivedMax)
		h := receiving(t, pinned.Root)
		for n := range receivedMax {
			must.Succeed(t, h.Receive(ctx, numbered(n)))
		}
		defer h.hold(newHeldTicket(read, time.Time{}).scope)()

		if err := h.Receive(ctx, extra); err == nil || h.HasReceived(extra) {
			t.Errorf("a ticket has taken the place of one that was just opened: %v", err)
		}

		time.Sleep(openTime)
		must.Succeed(t, h.Receive(ctx, extra))
		if !h.HasReceived(read) || !h.HasReceived(pinned) || !h.HasReceived(extra) || h.HasReceived(idle) {
			t.Error("the ticket that has made room is not the oldest idle one")
		}

		forged := read
		forged.Root = extra.Root
		if err := h.Receive(ctx, forged); err == nil || !h.HasReceived(read) {
			t.Errorf("a ticket with the same secret has replaced one in use: %v", err)
		}
	})
}
