package replica_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// keeperKey is the number of the keeper's key in these tests.
const keeperKey = 100

func (p *person) address() peer.AddrInfo {
	return peer.AddrInfo{ID: p.host.ID(), Addrs: p.host.Addrs()}
}

// keeperFor starts the keeper on a store, which may be nil.
func (l *lab) keeperFor(store ds.Batching, o replica.KeepOptions, owners ...*person) *person {
	for _, p := range owners {
		o.Owners = append(o.Owners, p.host.ID())
	}
	return l.person(keeperKey, replica.Options{Store: store, Keep: o})
}

// quit takes a person off the network, and returns the store for a later start.
func (p *person) quit() ds.Batching {
	p.stop()
	p.host.Close()
	time.Sleep(time.Second) // of virtual time, for the others to notice
	return p.store
}

func (l *lab) expect(what string, err, want error) {
	l.t.Helper()
	if !errors.Is(err, want) {
		l.t.Fatalf("%s: %v, want %v", what, err, want)
	}
}

// expectKept waits until the keeper lists so many documents.
func (p *person) expectKept(n int) []replica.KeptDoc {
	p.l.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) { // of virtual time
		list, err := p.Kept(p.l.ctx)
		if err == nil && len(list) == n && len(p.Docs()) == n {
			return list
		}
		if time.Since(began) > 5*time.Minute {
			p.l.t.Fatalf("kept: %+v, %v, in %d documents; want %d", list, err, len(p.Docs()), n)
		}
	}
}

func storedEntries(t *testing.T, store ds.Batching) []query.Entry {
	t.Helper()
	results, err := store.Query(context.Background(), query.Query{})
	if err != nil {
		t.Fatal(err)
	}
	list, _ := results.Rest()
	return list
}

func TestInvitationAndRemovalTravelThroughAKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a := ann.found()
		l.expect("WaitKept without a keeper", a.WaitKept(l.ctx), replica.ErrNoKeeper)
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		edit(l.t, a, set("plan", "MARKER"))
		forBob, err := a.InviteCard(l.ctx, bob.Card(), commit.Write)
		l.expect("invite", err, nil)
		forCat, err := a.InviteCard(l.ctx, cat.Card(), commit.Write)
		l.expect("invite", err, nil)
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
		annStore := ann.quit()

		b, err := bob.Join(l.ctx, forBob, "")
		l.expect("join", err, nil)
		c, err := cat.Join(l.ctx, forCat, "")
		l.expect("join", err, nil)
		l.expect("WaitKept", b.WaitKept(l.ctx, edit(l.t, b, set("bob", "MARKER"))), nil)
		within(l.t, time.Minute, b, c)
		bobStore, catStore := bob.quit(), cat.quit()

		ann = l.person(1, replica.Options{Store: annStore})
		a = ann.open(a.ID().String())
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
		_, err = a.Remove(l.ctx, authorOf(2), replica.RemoveOptions{})
		l.expect("remove", err, nil)
		l.expect("WaitKept", a.WaitKept(l.ctx, edit(l.t, a, set("later", "MARKER"))), nil)
		last := heads(l.t, a)
		ann.quit()

		b, c = l.person(2, replica.Options{Store: bobStore}).open(a.ID().String()), l.person(3, replica.Options{Store: catStore}).open(a.ID().String())
		l.expect("WaitKept of the removed member", b.WaitKept(l.ctx, edit(l.t, b, set("void", 1))), replica.ErrNotServed)
		l.expect("WaitKept", c.WaitKept(l.ctx), nil)
		l.expect("wait", c.Wait(l.ctx, last...), nil)
		if got := view(l.t, c); len(got) != 3 || got["later"] != "MARKER" || view(l.t, b)["later"] != nil {
			l.t.Errorf("the member sees %v, the removed one %v", got, view(l.t, b))
		}
		keeper.stop()
		for _, e := range storedEntries(l.t, keeper.store) {
			if strings.Contains(string(e.Value), "MARKER") {
				l.t.Errorf("the keeper stores plaintext in %s", e.Key)
			}
		}
	})
}

func TestKeeperServesOnlyProvenOwners(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, eve := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		before := len(storedEntries(l.t, keeper.store))
		posing := commit.Grant{Card: commit.NewCard(keyOf(3), commit.Person(authorOf(1))), Role: commit.Owner}
		e := eve.found(grantTo(1, commit.Owner), posing) // neither Ann's public card nor her label is her consent
		l.expect("AddKeeper", e.AddKeeper(l.ctx, keeper.address()), replica.ErrNotServed)
		if list, _ := e.Keepers(l.ctx); len(list) != 0 {
			l.t.Errorf("a keeper that has refused has a grant: %v", list)
		}
		l.expect("AddKeeperCard", e.AddKeeperCard(l.ctx, ann.Card(), keeper.address()), commit.ErrMalformed)
		l.expect("AddKeeperCard", e.AddKeeperCard(l.ctx, keeper.Card(), keeper.address()), nil)
		l.expect("WaitKept", e.WaitKept(l.ctx), replica.ErrNotServed)
		if n, s := len(storedEntries(l.t, keeper.store)), keeper.KeeperStats(); n != before || s.RefusedPeer < 2 {
			l.t.Errorf("the keeper has stored %d entries for a stranger; %+v", n-before, s)
		}
		l.expect("AddKeeper of a plain node", ann.found().AddKeeper(l.ctx, eve.address()), replica.ErrNoKeeper)
		l.expect("AddKeeper to version 1", ann.create("old").AddKeeper(l.ctx, keeper.address()), crdt.ErrVersion)

		l.expect("WaitKept of the served owner", ann.copyOf(e).WaitKept(l.ctx), nil)
		if list := keeper.expectKept(1); list[0].Owner != ann.host.ID() {
			l.t.Errorf("kept for %s", list[0].Owner)
		}
		w := eve.copyOf(ann.found(grantTo(2, commit.Write)))
		l.expect("AddKeeper of a writer", w.AddKeeper(l.ctx, keeper.address()), crdt.ErrRole)
	})
}

func TestKeeperRefusesCommitsOverTheQuota(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		limits := replica.KeepOptions{SizeMax: 150e3, OwnerSizeMax: 100e3}
		keeper := l.keeperFor(nil, limits, ann, bob)
		a, b := ann.found(), bob.found()
		fill := func(d *replica.Doc) error {
			return d.WaitKept(l.ctx, edit(l.t, d, set("bytes", strings.Repeat("x", 80e3))))
		}
		l.expect("AddKeeper", errors.Join(a.AddKeeper(l.ctx, keeper.address()), b.AddKeeper(l.ctx, keeper.address()), fill(a)), nil)
		size := keeper.KeeperStats().Size
		keeper = l.keeperFor(keeper.quit(), limits, ann, bob)
		if got := keeper.KeeperStats().Size; got != size || size < 80e3 {
			l.t.Errorf("%d bytes before the restart, %d after", size, got)
		}
		l.connect(ann, keeper)
		l.connect(bob, keeper)
		for d, setting := range map[*replica.Doc]string{a: "keep_owner_quota", b: "keep_quota"} {
			if err := fill(d); !errors.Is(err, replica.ErrQuota) || !strings.Contains(err.Error(), setting) {
				l.t.Fatalf("got %v, want a full %s", err, setting)
			}
		}
		pulled := keeper.Stats().BytesIn
		time.Sleep(10 * time.Minute) // of virtual time
		if s := keeper.KeeperStats(); s.Size > size+5e3 || s.OverQuota != 2 || keeper.Stats().BytesIn != pulled {
			l.t.Errorf("%+v, and %d more bytes pulled", s, keeper.Stats().BytesIn-pulled)
		}

		_, err := a.Remove(l.ctx, authorOf(keeperKey), replica.RemoveOptions{}) // it passes the full quota
		l.expect("remove", err, nil)
		keeper.expectKept(1)
		l.expect("WaitKept", b.WaitKept(l.ctx), nil)
	})
}

func TestAbsentKeeperHearsOfItsGrantAndRemoval(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		card, address, store := keeper.Card(), keeper.address(), keeper.quit()
		a := ann.found()
		l.expect("AddKeeper", a.AddKeeper(l.ctx, address), replica.ErrUnreachable)
		l.expect("AddKeeperCard", a.AddKeeperCard(l.ctx, card, address), nil)
		brief, cancel := context.WithTimeout(l.ctx, time.Minute)
		defer cancel()
		l.expect("WaitKept", a.WaitKept(brief), context.DeadlineExceeded)
		meet := func() {
			ann = l.person(1, replica.Options{Store: ann.quit()})
			keeper = l.keeperFor(store, replica.KeepOptions{}, ann)
			l.connect(ann, keeper)
		}
		meet()
		keeper.expectKept(1)
		time.Sleep(time.Minute) // of virtual time
		keeper.quit()
		store = nil // it has lost its disk
		meet()
		keeper.expectKept(1)
		store = keeper.quit()

		_, err := ann.open(a.ID().String()).Remove(l.ctx, authorOf(keeperKey), replica.RemoveOptions{})
		l.expect("remove", err, nil)
		meet()
		keeper.expectKept(0)
		synctest.Wait()
		for _, e := range storedEntries(l.t, store) {
			if strings.Contains(e.Key, a.ID().String()) {
				l.t.Errorf("the removed keeper still has %s", e.Key)
			}
		}
	})
}

func TestDroppedDocumentReturnsOnlyByAddKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a := ann.found()
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("drop", keeper.DropKept(l.ctx, a.ID()), nil)
		l.expect("second drop", keeper.DropKept(l.ctx, a.ID()), replica.ErrUnknown)
		keeper = l.keeperFor(keeper.quit(), replica.KeepOptions{}, ann)
		l.connect(ann, keeper)
		time.Sleep(10 * time.Minute) // of virtual time
		l.expect("WaitKept", a.WaitKept(l.ctx), replica.ErrNotServed)
		keeper.expectKept(0)
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		keeper.expectKept(1)
		if list, _ := a.Keepers(l.ctx); len(list) != 1 || !list[0].Addrs[0].Equal(keeper.host.Addrs()[0]) {
			l.t.Errorf("the grant lacks the keeper's new address: %v", list)
		}
	})
}

func TestFormerMemberIsNotMadeToDropItsCopy(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		bob := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a := ann.found(grantTo(keeperKey, commit.Write))
		b := bob.copyOf(a)
		l.connect(ann, bob)
		demotion := removing(keeperKey)
		demotion.Grants = []commit.Grant{{Card: bob.Card(), Role: commit.Read, Keeper: true}}
		amendWith(l.t, a, demotion)
		within(l.t, time.Minute, a, b)
		amendWith(l.t, a, removing(keeperKey))
		time.Sleep(5 * time.Minute) // of virtual time
		if len(bob.Docs()) != 1 {
			l.t.Error("the document is gone")
		}
	})
}

func TestDocumentStaysKeptAfterRecovery(t *testing.T) {
	inLab(t, func(l *lab) {
		lost, fresh := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, lost)
		key := replica.NewRecoveryKey()
		a, err := lost.CreatePrivate(l.ctx, "", replica.PrivateOptions{Recovery: key.Card()})
		l.expect("create", err, nil)
		edit(l.t, a, set("plan", "old"))
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		lost.quit()
		d, _, err := fresh.Recover(l.ctx, key, replica.RecoverOptions{Doc: a.ID(), From: []peer.AddrInfo{keeper.address()}})
		l.expect("recover", err, nil)
		l.expect("WaitKept", d.WaitKept(l.ctx, edit(l.t, d, set("plan", "new"))), nil)

		// The operator strikes the lost device off the list, and later adds the new one.
		keeper = l.keeperFor(keeper.quit(), replica.KeepOptions{})
		l.connect(fresh, keeper)
		l.expect("WaitKept", d.WaitKept(l.ctx, edit(l.t, d, set("plan", "newer"))), replica.ErrNotServed)
		l.expect("listing", keeper.expectKept(1)[0].Refusal, replica.ErrNotServed)
		keeper = l.keeperFor(keeper.quit(), replica.KeepOptions{}, fresh)
		l.connect(fresh, keeper)
		l.expect("WaitKept", d.WaitKept(l.ctx), nil)
		if list := keeper.expectKept(1); list[0].Owner != fresh.host.ID() || list[0].Refusal != nil {
			l.t.Errorf("kept: %+v", list)
		}
	})
}

func TestKeeperIsAddedLaterAcrossARestart(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a, b := ann.found(), bob.found()
		keeper.SetOnline(false)
		l.expect("AddKeeperLater", errors.Join(a.AddKeeperLater(l.ctx, keeper.address()), b.AddKeeperLater(l.ctx, keeper.address())), nil)
		for _, wait := range []func(context.Context, ...commit.ID) error{a.WaitDelivered, a.WaitKept} {
			brief, cancel := context.WithTimeout(l.ctx, time.Minute)
			l.expect("a wait without the keeper", wait(brief), context.DeadlineExceeded)
			cancel()
		}
		l.person(1, replica.Options{Store: ann.quit()})
		keeper.SetOnline(true)
		keeper.expectKept(1)
		l.expect("an owner who is not served", b.WaitKept(l.ctx), replica.ErrNotServed)
	})
}
