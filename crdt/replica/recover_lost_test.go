package replica_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// loss is a document whose owner, device 1, has removed Cem, invited device 5 and written a chapter since the backup
// that the heir has restored. Only Bob has that work.
type loss struct {
	key            replica.RecoveryKey
	bob, cem, heir *person
	b, d           *replica.Doc
	backup         commit.ID
}

func newLoss(l *lab, bobs commit.Grant) *loss {
	ann, bob, cem := l.trio()
	x := &loss{key: replica.NewRecoveryKey(), bob: bob, cem: cem, heir: l.dialling(4, nil)}
	a := ann.foundWith(x.key, bobs, grantTo(3, commit.Write))
	x.b = bob.copyOf(a)
	c := cem.copyOf(a)
	l.connect(ann, bob, cem)
	x.backup = edit(l.t, a, set("title", "Trip"))
	must.Do(a.Sync(l.ctx))
	within(l.t, time.Minute, a, c)
	l.disconnect(ann, bob, cem)
	x.d = must.Get(x.heir.Restore(l.ctx, a, replica.RestoreOptions{}))
	must.Get(a.Remove(l.ctx, cem.Author(), replica.RemoveOptions{}))
	must.Get(a.InviteCard(l.ctx, grantTo(5, 0).Card, commit.Read))
	edit(l.t, a, set("chapter", "written"))
	bob.copyOf(a)
	ann.stop()
	return x
}

// recoverAlone recovers while Bob is away, and then lets his commits turn up.
func (x *loss) recoverAlone(l *lab) {
	x.bob.SetOnline(false)
	_, removal := x.heir.recover(x.key, replica.RecoverOptions{Doc: x.d.ID()})
	areDevices(l.t, "unreached", removal.Recovery.Unreached, 2)
	x.bob.SetOnline(true)
	settle()
	w := must.Get(x.d.LostWork(l.ctx))
	areDevices(l.t, "void removals", w.Removed, 3)
	areDevices(l.t, "void invitations", w.Invited, 5)

	// A writer repeats the edit unasked.
	if must.Get(x.b.Role(l.ctx, x.bob.Author())) == commit.Write {
		shows(l.t, x.d, "map[chapter:written title:Trip]")
	} else {
		shows(l.t, x.d, "map[title:Trip]")
	}
}

func TestRecoveryFromABackupCatchesUp(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		_, removal := x.heir.recover(x.key, replica.RecoverOptions{Doc: x.d.ID()})
		areDevices(l.t, "unreached", removal.Recovery.Unreached, 5)
		hasRoles(l.t, x.b, commit.None, commit.Write, commit.None, commit.Owner, commit.Read)
		shows(l.t, x.b, "map[chapter:written title:Trip]")
	})
}

func TestReapply(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverAlone(l)
		refuses(l.t, "a writer", failure(x.b.Reapply(l.ctx, replica.ReapplyOptions{})), crdt.ErrRole)
		must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{}))
		hasRoles(l.t, x.b, commit.None, commit.Write, commit.None, commit.Owner, commit.None)
		shows(l.t, x.b, "map[chapter:written title:Trip]")
		edit(l.t, x.d, set("later", 1))
		if view(l.t, x.cem.copyOf(x.d))["later"] != nil {
			l.t.Error("a member whom the lost device had removed reads on")
		}
		for _, n := range []byte{3, 5} {
			must.Get(x.d.InviteCard(l.ctx, grantTo(n, 0).Card, commit.Read))
		}
		if w := must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{})); !w.Empty() {
			l.t.Errorf("applied %+v twice", w)
		}
	})
}

func TestReapplyWorkThatNoWriterHas(t *testing.T) {
	for _, keyFirst := range []bool{false, true} {
		inLab(t, func(l *lab) {
			x := newLoss(l, grantTo(2, commit.Read))
			if x.recoverAlone(l); !keyFirst {
				refuses(l.t, "without the key", failure(x.d.Reapply(l.ctx, replica.ReapplyOptions{})), crdt.ErrLocked)
			}
			refuses(l.t, "another key", failure(x.d.Reapply(l.ctx, replica.ReapplyOptions{Key: new(replica.NewRecoveryKey())})), replica.ErrRecoveryKey)
			must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{Key: &x.key}))
			shows(l.t, x.b, "map[chapter:written title:Trip]")
			shows(l.t, x.cem.copyOf(x.d), "map[title:Trip]")
		})
	}
}

func TestACutRejectsLostWork(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverAlone(l)
		x.heir.recover(x.key, replica.RecoverOptions{Doc: x.d.ID(), Lost: authorOf(1), RemoveOptions: replica.RemoveOptions{Cut: []commit.ID{x.backup}}})
		if w := must.Get(x.d.LostWork(l.ctx)); !w.Empty() {
			l.t.Errorf("%+v is still offered", w)
		}
		shows(l.t, x.d, "map[title:Trip]")
	})
}

func TestRecoveryNeedsANewDeviceKey(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		key := replica.NewRecoveryKey()
		refused := func(what string, r *replica.Replica, d *replica.Doc, lost commit.Author) {
			_, _, err := r.Recover(l.ctx, key, replica.RecoverOptions{Doc: d.ID(), Lost: lost})
			refuses(l.t, what, err, crdt.ErrMember)
		}
		a := ann.foundWith(key)
		refused("the creator's key", ann.Replica, a, commit.Author{})
		refused("its own key as the lost one", ann.Replica, a, ann.Author())
		refused("beside another owner", ann.Replica, ann.foundWith(key, grantTo(3, commit.Owner)), commit.Author{})

		b, _ := bob.recover(key, replica.RecoverOptions{Doc: a.ID(), From: ann.at()})
		clone := alone(l.t, 2, memory())
		defer clone.Close()
		refused("an heir's restored key", clone, must.Get(clone.Restore(l.ctx, b, replica.RestoreOptions{Cloned: true})), commit.Author{})
	})
}

func TestRecoveryUnlinksTheLostDevice(t *testing.T) {
	for _, how := range []string{"on the phone", "of the person", "of the device"} {
		inLab(t, func(l *lab) {
			laptop, phone, heir := l.trio()
			key := replica.NewRecoveryKey()
			o := replica.RecoverOptions{Doc: laptop.foundWith(key).ID(), From: phone.at()}
			link(l, laptop, phone)
			l.disconnect(laptop, phone)
			if o.Device = how == "of the device"; how == "on the phone" {
				heir, o.From = phone, nil
			}
			d, _ := heir.recover(key, o)
			if how == "of the person" { // the phone is removed too, and knows no member that could say so
				phone.copyOf(d)
			}
			settle()
			phone.isLinkedWith(2)
			later := phone.found()
			l.connect(laptop, phone)
			settle()
			hasRoles(l.t, later, commit.None, commit.Owner)
		})
	}
}
