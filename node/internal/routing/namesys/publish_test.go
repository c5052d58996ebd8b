package namesys

import (
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestSequenceNumbersRise(t *testing.T) {
	ctx, n := t.Context(), newNetwork()
	s := newSystem(n)
	r := must.Get(s.Publish(ctx, one, PublishOptions{}))
	if want(t, r, one, 0); r.Pending || r.TTL != TTLDefault {
		t.Errorf("got %+v", r)
	}
	var running sync.WaitGroup
	for range 20 {
		running.Go(func() { must.Get(s.Publish(ctx, two, PublishOptions{})) })
	}
	running.Wait()
	want(t, seen(t, n, r.Name), two, 20)
	want(t, must.Get(s.Publish(ctx, one, PublishOptions{Sequence: 500})), one, 500)
	wantErr(t, "the same number", second(s.Publish(ctx, two, PublishOptions{Sequence: 500})), ErrSequence)
	wantErr(t, "too high", second(s.Publish(ctx, two, PublishOptions{Sequence: math.MaxUint64})), ErrInvalid)
	wantErr(t, "long TTL", second(s.Publish(ctx, two, PublishOptions{TTL: 49 * time.Hour})), ErrInvalid)
	wantErr(t, "long path", second(s.Publish(ctx, two+"/"+strings.Repeat("a", 6000), PublishOptions{})), ErrInvalid)
	wantErr(t, "unknown key", second(s.Publish(ctx, two, PublishOptions{Key: "none"})), ErrNoKey)
	must.Get(s.Publish(ctx, one, PublishOptions{Sequence: math.MaxInt64}))
	wantErr(t, "after the last number", second(s.Publish(ctx, two, PublishOptions{})), ErrSequence)
}

func TestARecordIsDurableBeforeItIsSent(t *testing.T) {
	n := newNetwork()
	s := newSystem(n)
	s.o.State.(*disk).full.Store(true)
	if _, err := s.Publish(t.Context(), one, PublishOptions{}); err == nil || len(n.records) > 0 {
		t.Errorf("on a full disk: error %v, and %d records were sent", err, len(n.records))
	}
}

func TestNamesAreRenewedUntilTheKeyIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), newNetwork()
		s := newSystem(n)
		stop := run(t, s)
		must.Get(s.Add(ctx, "site", newKey()))
		long := must.Get(s.Publish(ctx, one, PublishOptions{Key: "site"}))
		brief := must.Get(s.Publish(ctx, two, PublishOptions{Lifetime: 10 * time.Minute}))
		s.o.State.(*disk).full.Store(true)
		for range 50 {
			time.Sleep(61 * time.Minute)
			synctest.Wait()
			want(t, seen(t, n, long.Name), one, 0)
			want(t, seen(t, n, brief.Name), two, 0)
		}
		stop()
		s.o.State.(*disk).full.Store(false)
		time.Sleep(2 * LifetimeDefault)
		wantErr(t, "while nobody renews", second(newSystem(n).Lookup(ctx, long.Name, false)), ErrNotFound)
		wantErr(t, "at its publisher", second(s.Lookup(ctx, long.Name, false)), ErrNotFound)

		s = New(s.o)
		defer run(t, s)()
		want(t, seen(t, n, long.Name), one, 0)
		must.Get(s.Remove(ctx, "site"))
		time.Sleep(LifetimeDefault + time.Second)
		wantErr(t, "without the key", second(s.Lookup(ctx, long.Name, false)), ErrNotFound)
	})
}

// A key moves to a node that publishes before it has peers.
func TestAPendingRecordOvertakesTheNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), newNetwork()
		old, s := newSystem(n), newSystem(n)
		name := must.Get(old.Publish(ctx, one, PublishOptions{Sequence: 50})).Name
		must.Get(s.Add(ctx, "site", old.o.Self))
		n.setDown(true)
		defer run(t, s)()
		if r := must.Get(s.Publish(ctx, two, PublishOptions{Key: "site"})); !r.Pending {
			t.Error("sent without a network")
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if n.gets > 80 {
			t.Errorf("%d searches in an hour without peers", n.gets)
		}
		n.setDown(false)
		time.Sleep(retryMax + time.Second)
		want(t, seen(t, n, name), two, 51)
		if all := must.Get(s.Published(ctx)); len(all) != 1 || all[0].Pending || all[0].Key != "site" {
			t.Errorf("published: %+v", all)
		}
	})
}

func TestAnOldBackupNeverGoesBack(t *testing.T) {
	for how, revive := range map[string]func(t *testing.T, lost *System, backup *disk) *System{
		"restored": func(t *testing.T, lost *System, backup *disk) *System {
			s := New(Options{State: newDisk(), Self: lost.o.Self, Routers: lost.o.Routers})
			must.Get(s.Restore(t.Context(), backup, must.Get(crypto.MarshalPrivateKey(lost.o.Self)), nil))
			return s
		},
		"opened": func(t *testing.T, lost *System, backup *disk) *System {
			s := New(Options{State: backup, Self: lost.o.Self, Routers: lost.o.Routers})
			return must.Get(s, s.Resume(t.Context()))
		},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, n := t.Context(), newNetwork()
				lost := newSystem(n)
				must.Get(lost.Add(ctx, "site", newKey()))
				must.Get(lost.Publish(ctx, one, PublishOptions{Key: "site", Local: true})) // pending in the backup
				backup := backUp(t, lost)
				site := must.Get(lost.Publish(ctx, two, PublishOptions{Key: "site", Sequence: 7}))
				self := must.Get(lost.Publish(ctx, two, PublishOptions{Sequence: 9})) // the backup has no record of it

				s := revive(t, lost, backup)
				n.setDown(true)
				if r := must.Get(s.Publish(ctx, three, PublishOptions{})); r.Sequence <= self.Sequence {
					t.Errorf("without a network the sequence went from %d to %d", self.Sequence, r.Sequence)
				}
				n.setDown(false)
				defer run(t, s)()
				time.Sleep(2 * LifetimeDefault)
				want(t, seen(t, n, site.Name), two, 7)
				want(t, must.Get(s.Lookup(ctx, site.Name, false)), two, 7)
			})
		})
	}
}

func TestAnImportedRecordContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), newNetwork()
		old, s := newSystem(), newSystem(n)
		first := must.Get(old.Publish(ctx, two, PublishOptions{}))
		last := must.Get(old.Publish(ctx, one, PublishOptions{Sequence: 41}))
		time.Sleep(2 * LifetimeDefault)
		defer run(t, s)()
		wantErr(t, "put an expired record", second(s.Put(ctx, last.Name, last.Data)), ErrInvalid)
		wantErr(t, "under another name", second(s.Import(ctx, describe("", s.o.Self).Name, last.Data)), ErrInvalid)
		want(t, must.Get(s.Import(ctx, last.Name, last.Data)), one, 41)
		want(t, must.Get(s.Import(ctx, last.Name, first.Data)), one, 41)
		synctest.Wait()
		must.Get(s.Add(ctx, "site", old.o.Self))
		synctest.Wait()
		want(t, seen(t, n, last.Name), one, 41)

		must.Get(s.Remove(ctx, "site"))
		must.Get(s.Add(ctx, "again", old.o.Self))
		want(t, must.Get(s.Publish(ctx, two, PublishOptions{Key: "again", Local: true})), two, 42)
	})
}
