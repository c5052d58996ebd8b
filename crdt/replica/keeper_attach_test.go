package replica_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// blobs is an AttachmentStore that copies attachments of 1,000 bytes from another one.
type blobs struct {
	mu     sync.Mutex
	held   map[cid.Cid]bool
	source *blobs // nil while no member is there
	broken bool
}

func (b *blobs) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *blobs) Holds(_ context.Context, root cid.Cid) (held bool) {
	b.change(func() { held = b.held[root] })
	return held
}

func (b *blobs) Fetch(ctx context.Context, root cid.Cid, allow func(int64) error) (err error) {
	var source *blobs
	b.change(func() { source = b.source })
	if source == nil || !source.Holds(ctx, root) {
		<-ctx.Done()
		return ctx.Err()
	}
	if err := allow(1000); err != nil {
		return err
	}
	b.change(func() {
		if b.held[root] = !b.broken; b.broken {
			err = errors.Join(replica.ErrKeeperFailed, errors.New("the disk is full"))
		}
	})
	return err
}

// blob returns the n-th attachment, and stores it if held is set.
func (b *blobs) blob(n byte, held bool) commit.Blob {
	sum, _ := multihash.Sum([]byte{n}, multihash.SHA2_256, -1)
	root := cid.NewCidV1(cid.Raw, sum)
	b.change(func() { b.held[root] = held })
	return commit.Blob{Root: root, Key: commit.BlobKey{n}, Size: 1}
}

func TestSyncedWaitsForTheAttachmentsOfThisNode(t *testing.T) {
	inLab(t, func(l *lab) {
		own, kept := &blobs{held: make(map[cid.Cid]bool)}, &blobs{held: make(map[cid.Cid]bool)}
		ann := l.person(1, replica.Options{Keep: replica.KeepOptions{Attachments: own}})
		keeper := l.keeperFor(nil, replica.KeepOptions{Attachments: kept}, ann)
		a := ann.found()
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		for n := range byte(20) { // more lost ones than the keeper has slots
			edit(l.t, a, set("lost", own.blob(100+n, false)))
		}
		l.expect("WaitKept with attachments that this node lacks", a.WaitKept(l.ctx), nil)

		first := own.blob(1, true)
		brief, cancel := context.WithTimeout(l.ctx, time.Minute)
		defer cancel()
		l.expect("WaitKept before the transfer", a.WaitKept(brief, edit(l.t, a, set("first", first))), context.DeadlineExceeded)
		kept.change(func() { kept.source = own })
		time.Sleep(3 * time.Minute) // of virtual time
		if !kept.Holds(l.ctx, first.Root) {
			l.t.Fatal("the keeper has not retried by itself")
		}

		kept.change(func() { kept.broken = true })
		l.expect("WaitKept with a full disk", a.WaitKept(l.ctx, edit(l.t, a, set("second", own.blob(2, true)))), replica.ErrKeeperFailed)
		kept.change(func() { kept.broken = false })
		l.expect("WaitKept after the repair", a.WaitKept(l.ctx), nil)
		if k := keeper.expectKept(1)[0]; k.Incomplete != 20 || k.AttachmentsSize < 2000 || k.AttachmentsSize >= 3000 {
			l.t.Errorf("kept: %+v", k)
		}
	})
}

func TestCompactionFreesAKeepersQuota(t *testing.T) {
	inLab(t, func(l *lab) {
		own := &blobs{held: make(map[cid.Cid]bool)}
		ann := l.person(1, replica.Options{Keep: replica.KeepOptions{Attachments: own}})
		options := replica.KeepOptions{Attachments: &blobs{held: make(map[cid.Cid]bool), source: own}}
		keeper := l.keeperFor(nil, options, ann)
		a := ann.found()
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("WaitKept", a.WaitKept(l.ctx, edit(l.t, a, set("file", own.blob(1, true)))), nil)
		edit(l.t, a, set("file", "replaced"))
		fillPrivate(l.t, a)
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
		before := keeper.expectKept(1)[0]
		l.compactAll(a)
		l.compactAll(keeper.open(a.ID().String()))
		time.Sleep(2 * time.Minute) // of virtual time
		if after := keeper.expectKept(1)[0]; before.AttachmentsSize == 0 || after.AttachmentsSize != 0 || after.HistorySize >= before.HistorySize {
			l.t.Errorf("%+v before, %+v after", before, after)
		}

		keeper.quit()
		keeper = l.keeperFor(nil, options, ann) // a new keeper begins with the base
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("WaitKept", a.WaitKept(l.ctx, edit(l.t, a, set("later", 1))), nil)
	})
}
