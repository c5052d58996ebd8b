package replica_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestDevicesThatJoinedSeparatelyAreOnePerson(t *testing.T) {
	roles := []commit.Role{commit.Read, commit.Write, commit.Manage}
	for _, managerAway := range []bool{false, true} {
		inLab(t, func(l *lab) {
			ann, laptop, phone := l.trio()
			docs := make(map[string]*replica.Doc)
			for i := range 2 * len(roles) * len(roles) {
				d, first, second := ann.found(), roles[i%3], roles[i/3%3]
				must.Get(laptop.Join(l.ctx, must.Get(d.Share(l.ctx, first)), ""))
				must.Get(phone.Join(l.ctx, must.Get(d.Share(l.ctx, second)), ""))
				docs[fmt.Sprint(2+i/9, first, second)] = d // it starts with the device that Ann names
			}
			time.Sleep(time.Second) // of virtual time
			if managerAway {
				l.disconnect(ann, laptop, phone)
			}
			if link(l, laptop, phone); managerAway {
				settle()
				l.connect(ann, laptop, phone)
			}
			time.Sleep(5 * time.Second) // of virtual time
			for name, d := range docs {
				areDevices(l.t, name, must.Get(d.Remove(l.ctx, authorOf(name[0]-'0'), replica.RemoveOptions{})).Removed, 2, 3)
			}
		})
	}
}

func TestThreeDevicesUniteAndComeToRest(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, laptop, phone := l.trio()
		tablet, a := l.person(4, replica.Options{}), ann.found()
		cut := edit(l.t, a, set("title", "by Ann"))
		for i, p := range []*person{laptop, phone, tablet} {
			edit(l.t, must.Get(p.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Write+commit.Role(i/2))), "")), set(fmt.Sprint(i), "junk"))
		}
		link(l, laptop, phone)
		link(l, phone, tablet)
		settle()
		state := func() []commit.ID { return append(heads(l.t, a), heads(l.t, phone.Indexes()[0])...) }
		before := state()
		if settle(); !slices.Equal(before, state()) {
			l.t.Error("the idle document or index has grown")
		}
		must.Get(a.SetRole(l.ctx, laptop.Author(), commit.Write))
		settle()
		hasRoles(l.t, a, commit.Owner, commit.Write, commit.Write, commit.Write)
		areDevices(l.t, "removed", must.Get(a.Remove(l.ctx, phone.Author(), replica.RemoveOptions{})).Removed, 2, 3, 4)
		must.Get(a.Remove(l.ctx, phone.Author(), replica.RemoveOptions{Cut: []commit.ID{cut}}))
		shows(l.t, a, "map[title:by Ann]")
	})
}

func TestNoGrantSilentlyUndoesACut(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		must.Get(a.AddDevice(l.ctx, deviceOf(4, 1)))
		cut := replica.RemoveOptions{Device: true, Cut: []commit.ID{edit(l.t, a, set("title", "by Ann"))}}
		b := bob.copyOf(a)
		edit(l.t, b, set("title", "by a thief"))
		must.Get(b.InviteCard(l.ctx, cem.Card(), commit.Write))
		ann.copyOf(b)
		must.Get(a.Remove(l.ctx, bob.Author(), cut))
		must.Get(a.Remove(l.ctx, authorOf(4), cut))

		refuses(l.t, "InviteCard", failure(a.InviteCard(l.ctx, bob.Card(), commit.Write)), replica.ErrCut)
		refuses(l.t, "the thief's guest", failure(a.InviteCard(l.ctx, cem.Card(), commit.Write)), replica.ErrCut)
		refuses(l.t, "AddDevice", failure(a.AddDevice(l.ctx, deviceOf(4, 1))), replica.ErrCut)
		refuses(l.t, "a ticket", failure(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Write)), "")), replica.ErrCut, replica.ErrRedeemed)
		must.Get(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Read)), ""))
		refuses(l.t, "SetRole", failure(a.SetRole(l.ctx, bob.Author(), commit.Write)), replica.ErrCut)
		laptop := l.person(5, replica.Options{})
		must.Get(laptop.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Write)), ""))
		link(l, laptop, bob)
		settle()
		shows(l.t, a, "map[title:by Ann]")

		must.Get(a.Revive(l.ctx, bob.Card(), commit.Write))
		shows(l.t, a, "map[title:by a thief]")
		areDevices(l.t, "removed", must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{})).Removed, 2, 5)
		must.Get(a.InviteCard(l.ctx, bob.Card(), commit.Write))
	})
}
