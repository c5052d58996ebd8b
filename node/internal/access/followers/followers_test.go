package followers

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var key, version = cid.MustParse("bafkqaalb"), cid.MustParse("bafkqaalc")

func peerNumber(i int) peer.ID {
	return peer.ID(must.Get(multihash.Sum(fmt.Append(nil, i), multihash.SHA2_256, -1)))
}

func options(log *bytes.Buffer) Options {
	return Options{State: dssync.MutexWrap(ds.NewMapDatastore()), Logger: slog.New(slog.NewTextHandler(log, nil)),
		Share: func(context.Context, cid.Cid) (string, bool) { return "maps", false }}
}

func TestASilentFollowerIsLostAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		o := options(&log)
		b := New(o)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { must.Do(b.Run(ctx)) })

		b.Reported(ctx, key, peerNumber(0), Receipt{Cid: version, Sequence: 1})
		b.Heard(ctx, key, peerNumber(1)) // a reader, which never has a version
		for range 5 {
			synctest.Sleep(20 * time.Second)
			b.Heard(ctx, key, peerNumber(0))
		}
		last := time.Now()
		if list := must.Get(b.List(ctx, key)); len(list) != 1 || !list[0].IsCopy(version) {
			t.Errorf("while it asks: %+v", list)
		}

		synctest.Sleep(time.Hour)
		if list := must.Get(b.List(ctx, key)); len(list) != 1 || list[0].IsCopy(version) {
			t.Errorf("after an hour: %+v", list)
		}
		if list := must.Get(New(o).List(ctx, key)); len(list) != 1 || !list[0].Contact.Equal(last) {
			t.Errorf("after a crash: %+v", list)
		}
		stop()
		running.Wait()
		if strings.Count(log.String(), "lost a follower") != 1 {
			t.Errorf("logged %s", &log)
		}
	})
}

func TestAReturningFollowerIsNoCopyBeforeItsReceipt(t *testing.T) {
	ctx, b, p := t.Context(), New(options(new(bytes.Buffer))), peerNumber(0)
	b.Reported(ctx, key, p, Receipt{Cid: version, Sequence: 1})
	b.Left(key, p)
	b.Heard(ctx, key, p)
	if f := must.Get(b.List(ctx, key))[0]; f.IsCopy(version) || !f.Connected {
		t.Errorf("got %+v", f)
	}
}

func TestTheLimitDropsOnlyFollowersThatAreAway(t *testing.T) {
	var log bytes.Buffer
	ctx, b := t.Context(), New(options(&log))
	for i := range PerShareMax + 10 {
		b.Reported(ctx, key, peerNumber(i), Receipt{Cid: version, Sequence: 1, Once: i == 7})
	}
	list := must.Get(b.List(ctx, key))
	for _, f := range list {
		if !f.Connected {
			t.Errorf("%s has stayed", f.Peer)
		}
	}
	if len(list) != PerShareMax || strings.Count(log.String(), "forgot") != 1 {
		t.Errorf("%d followers; logged %s", len(list), &log)
	}
}
