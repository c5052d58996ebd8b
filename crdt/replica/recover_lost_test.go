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
}

// recoverApart recovers while all others are away, and gives Bob the result by a file.
func (x *loss) recoverApart() {
	offline(x.bob, x.cem)
	x.heir.recover(x.key, replica.RecoverOptions{Doc: x.d.ID()})
	x.bob.copyOf(x.d)
	settle()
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
		hasRoles(l.t, x.d, commit.None, commit.Write, commit.Write, commit.Owner, commit.None) // a thief may have removed Cem
		refuses(l.t, "a writer", failure(x.b.Reapply(l.ctx, replica.ReapplyOptions{})), crdt.ErrRole)
		must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{}))
		settle()
		for _, d := range []*replica.Doc{x.b, x.d} {
			hasRoles(l.t, d, commit.None, commit.Write, commit.None, commit.Owner, commit.None)
			shows(l.t, d, "map[chapter:written title:Trip]")
		}
		edit(l.t, x.d, set("later", 1))
		shows(l.t, x.cem.copyOf(x.d), "map[title:Trip]")

		for _, n := range []byte{3, 5} {
			must.Get(x.d.InviteCard(l.ctx, grantTo(n, 0).Card, commit.Read))
		}
		if w := must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{})); !w.Empty() {
			l.t.Errorf("applied %+v twice", w)
		}
	})
}

func TestWriterWaitsForTheOwnerToRepeatALostRemoval(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverApart()
		_, err := x.b.Update(l.ctx, func(tx *crdt.Tx) error { tx.Set("secret", 1); return nil })
		refuses(l.t, "an edit", err, replica.ErrUnconfirmed)
		shows(l.t, x.cem.copyOf(x.b), "map[title:Trip]")

		must.Get(x.heir.copyOf(x.b).Reapply(l.ctx, replica.ReapplyOptions{}))
		x.bob.copyOf(x.d)
		edit(l.t, x.b, set("secret", 1))
		shows(l.t, x.heir.copyOf(x.b), "map[chapter:written secret:1 title:Trip]")
		shows(l.t, x.cem.copyOf(x.b), "map[title:Trip]")
	})
}

// The heir's history has the lost work from its start, as after an upgrade.
func TestWorkThatIsVoidAlreadyWaitsForReapply(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverApart()
		must.Do(x.heir.Forget(l.ctx, x.d.ID().String()))
		d := x.heir.copyOf(x.b)
		areDevices(l.t, "void removals", must.Get(d.LostWork(l.ctx)).Removed, 3)

		must.Get(d.Reapply(l.ctx, replica.ReapplyOptions{Key: &x.key}))
		x.bob.copyOf(d)
		hasRoles(l.t, x.b, commit.None, commit.Write, commit.None, commit.Owner, commit.None)
		edit(l.t, x.b, set("later", 1))
		shows(l.t, x.cem.copyOf(x.b), "map[title:Trip]")
	})
}

// Cem is a member again for a while. The lost device had made no cut, so his edit of that time stays.
func TestRepeatedRemovalKeepsAcceptedWork(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverApart()
		c := x.cem.copyOf(x.d)
		edit(l.t, c, set("note", "Cem's"))
		x.heir.copyOf(c)
		must.Get(x.heir.copyOf(x.b).Reapply(l.ctx, replica.ReapplyOptions{}))
		hasRoles(l.t, x.d, commit.None, commit.Write, commit.None, commit.Owner, commit.None)
		shows(l.t, x.d, "map[note:Cem's title:Trip]")
	})
}

func TestDemotionDoesNotSettleALostRemoval(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Write))
		x.recoverApart()
		must.Get(x.d.SetRole(l.ctx, x.cem.Author(), commit.Read))
		must.Get(x.heir.copyOf(x.b).Reapply(l.ctx, replica.ReapplyOptions{}))
		hasRoles(l.t, x.d, commit.None, commit.Write, commit.None, commit.Owner, commit.None)
	})
}

func TestRecoveryKeepsEditsThatOnlyAReaderHas(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, heir := l.trio()
		key := replica.NewRecoveryKey()
		a := ann.foundWith(key, grantTo(2, commit.Read))
		edit(l.t, a, set("title", "Trip"))
		d := heir.copyOf(a)
		edit(l.t, a, set("chapter", "written"))
		b := bob.copyOf(a)
		ann.stop()
		heir.recover(key, replica.RecoverOptions{Doc: d.ID()})
		shows(l.t, d, "map[title:Trip]")

		l.connect(bob, heir)
		settle()
		shows(l.t, d, "map[chapter:written title:Trip]")
		shows(l.t, b, "map[chapter:written title:Trip]")
	})
}

// The edit needs history that the heir has dropped, and so arrives as a whole log from Cem.
func TestRecoveryIsCompletedAfterACompaction(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		heir, key := l.dialling(4, nil), replica.NewRecoveryKey()
		a := ann.foundWith(key, grantTo(2, commit.Read), grantTo(3, commit.Read))
		edit(l.t, a, set("title", "Trip"))
		d := heir.copyOf(a)
		edit(l.t, a, set("chapter", "written"))
		b := bob.copyOf(a)
		offline(ann, bob, cem)
		heir.recover(key, replica.RecoverOptions{Doc: d.ID()})
		for i := range 20 {
			edit(l.t, d, set("filler", i))
		}
		must.Get(d.Compact(l.ctx))
		c := cem.copyOf(d)
		if must.Get(d.CompactNow(l.ctx)).Forgotten == 0 {
			l.t.Fatal("the heir has dropped no history")
		}

		cem.copyOf(b)
		heir.copyOf(c)
		shows(l.t, d, "map[chapter:written filler:19 title:Trip]")
	})
}

// The lost device had replaced the key, and a reader cannot pass that on.
func TestReapplyOpensWorkThatNoWriterHas(t *testing.T) {
	inLab(t, func(l *lab) {
		x := newLoss(l, grantTo(2, commit.Read))
		x.recoverAlone(l)
		shows(l.t, x.d, "map[title:Trip]")
		refuses(l.t, "without the key", failure(x.d.Reapply(l.ctx, replica.ReapplyOptions{})), crdt.ErrLocked)
		refuses(l.t, "another key", failure(x.d.Reapply(l.ctx, replica.ReapplyOptions{Key: new(replica.NewRecoveryKey())})), replica.ErrRecoveryKey)
		must.Get(x.d.Reapply(l.ctx, replica.ReapplyOptions{Key: &x.key}))
		shows(l.t, x.d, "map[chapter:written title:Trip]")
		shows(l.t, x.b, "map[chapter:written title:Trip]")
		shows(l.t, x.cem.copyOf(x.d), "map[title:Trip]")
	})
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
