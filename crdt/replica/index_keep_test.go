package replica_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// comeBack starts a person that has quit, beside a keeper.
func (l *lab) comeBack(n byte, p, keeper *person) *person {
	p = l.person(n, replica.Options{Store: p.store})
	l.connect(p, keeper)
	settle()
	return p
}

func TestDocumentsFollowThroughAKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, ann := l.trio()
		keeper := l.keeperFor(nil, replica.KeepOptions{}, laptop, phone)
		first := laptop.found()
		l.expect("AddKeeper", first.AddKeeper(l.ctx, keeper.address()), nil)
		link(l, laptop, phone)
		phone.quit()

		second, third := laptop.found(), laptop.found()
		for _, d := range []*replica.Doc{second, third} {
			l.expect("AddKeeper", d.AddKeeper(l.ctx, keeper.address()), nil)
			fillPrivate(l.t, d)
			l.expect("WaitKept", d.WaitKept(l.ctx), nil)
		}
		laptop.stop() // before the follower's next pass
		laptop.quit()
		phone = l.comeBack(2, phone, keeper)
		if len(phone.Docs()) != 3 || len(view(l.t, phone.has(third))) != 20 {
			l.t.Fatalf("the phone has %d documents, want 3 with their content", len(phone.Docs()))
		}
		back := phone.found()
		l.expect("AddKeeper", back.AddKeeper(l.ctx, keeper.address()), nil)
		edit(l.t, back, set("by", "MARKER"))
		l.expect("WaitKept", back.WaitKept(l.ctx), nil)
		phone.quit()
		laptop = l.comeBack(1, laptop, keeper)
		shows(l.t, laptop.has(back), "map[by:MARKER]")
		laptop.isLinkedWith(1, 2)
		keeper.expectKept(5)
		refuses(l.t, "linking the keeper", keeper.JoinLink(l.ctx, must.Get(laptop.Link(l.ctx, "")), ""), replica.ErrTicket)
		for _, e := range storedEntries(l.t, keeper.store) {
			if strings.Contains(string(e.Value), "MARKER") || strings.Contains(string(e.Value), "served") {
				l.t.Errorf("the keeper stores plaintext in %s", e.Key)
			}
		}

		// The index goes with the person's last document. Ann's choice of a keeper does not count.
		theirs, other := ann.found(), l.person(4, replica.Options{})
		l.expect("AddKeeperCard", theirs.AddKeeperCard(l.ctx, other.Card(), other.address()), nil)
		for _, d := range laptop.Docs() {
			must.Get(d.Remove(l.ctx, keeper.Author(), replica.RemoveOptions{}))
		}
		must.Get(laptop.Join(l.ctx, must.Get(theirs.Share(l.ctx, commit.Write)), ""))
		keeper.expectKept(0)
		phone = l.comeBack(2, phone, laptop)
		before := heads(l.t, phone.Indexes()[0])
		settle()
		if list := must.Get(phone.Indexes()[0].Keepers(l.ctx)); len(list) > 0 || !slices.Equal(before, heads(l.t, laptop.Indexes()[0])) {
			l.t.Errorf("the index has the keepers %v, or still grows", list)
		}
	})
}

// The phone leaves the index that the stolen laptop owns. The tablet follows, and never meets the phone.
func TestUnlinkingTravelsThroughAKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, tablet := l.trio()
		keeper := l.keeperFor(nil, replica.KeepOptions{}, laptop, phone)
		link(l, laptop, phone)
		link(l, laptop, tablet)
		l.expect("AddKeeper", laptop.found().AddKeeper(l.ctx, keeper.address()), nil)
		l.connect(phone, keeper)
		settle()
		laptop.quit()
		tablet.quit()
		must.Get(phone.Unlink(l.ctx, laptop.Author()))
		later := phone.found()
		l.expect("AddKeeper", later.AddKeeper(l.ctx, keeper.address()), nil)
		settle()
		phone.quit()
		tablet = l.comeBack(3, tablet, keeper)
		tablet.isLinkedWith(2, 3)
		hasRoles(l.t, tablet.has(later), commit.None, commit.Owner, commit.Manage)
	})
}

// The keeper serves the phone, but the laptop has created the index.
func TestSyncedDoesNotNeedTheIndexKept(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, _ := l.trio()
		keeper := l.keeperFor(nil, replica.KeepOptions{}, phone)
		link(l, laptop, phone)
		d := phone.found()
		l.expect("AddKeeper", d.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("WaitKept", d.WaitKept(l.ctx), nil)
		keeper.expectKept(1)
	})
}

// A base on an older membership could be a removed manager's forgery.
func TestLinkedDeviceRefusesAKeepersOlderBase(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, _ := l.trio()
		keeper := l.keeperFor(nil, replica.KeepOptions{}, laptop)
		serving := replica.KeepOptions{Owners: []peer.ID{laptop.host.ID()}}
		stale := l.person(4, replica.Options{Keep: serving})
		l.expect("AddKeeper", laptop.found().AddKeeper(l.ctx, keeper.address()), nil)
		link(l, laptop, phone)
		phone.quit()
		d := laptop.found()
		fillPrivate(l.t, d)
		l.compactAll(d)
		l.expect("AddKeeper", d.AddKeeper(l.ctx, stale.address()), nil)
		l.expect("WaitKept", d.WaitKept(l.ctx), nil)
		stale.quit()
		amendWith(l.t, d, admitting(3, commit.Read))
		settle()
		laptop.quit()

		phone = l.comeBack(2, phone, keeper)
		stale = l.person(4, replica.Options{Store: stale.store, Keep: serving})
		l.connect(phone, stale)
		settle()
		// The phone asks again at random times, and lists the document until it has checked the answer.
		if attempt := phone.has(d); attempt != nil {
			ctx, cancel := context.WithTimeout(l.ctx, time.Second)
			defer cancel()
			if err := attempt.Wait(ctx, commit.ID{1}); !errors.Is(err, replica.ErrUnknown) {
				l.t.Fatal("the phone has taken a base that lacks a listed amendment")
			}
		}
		l.comeBack(1, laptop, stale).quit()
		time.Sleep(15 * time.Minute) // of virtual time, for the phone's backoff
		if phone.has(d) == nil || len(view(l.t, phone.has(d))) != 20 {
			l.t.Error("the phone lacks the compacted document")
		}
	})
}
