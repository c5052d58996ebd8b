package replica_test

import (
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// voidRemoval has Cem remove Bob while Ann promotes him.
func (o *office) voidRemoval() {
	offline(o.cem)
	o.cem.dismiss(o.bob, nil)
	must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Manage))
	o.cem.SetOnline(true)
	settle()
}

// restart returns the person after a restart, without connections.
func (p *person) restart(n byte) *person { return p.l.person(n, replica.Options{Store: p.quit()}) }

func TestAVoidRemovalNeedsAConfirmation(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		o.voidRemoval()
		plan := o.cem.open("acme/plan")
		refuses(t, "an edit that Bob could read", tryEdit(plan), replica.ErrUnconfirmed)
		refuses(t, "a name that Bob could read", failure(o.cem.acme().Create(o.ctx, "about Bob")), replica.ErrUnconfirmed)
		if u := must.Get(plan.Unconfirmed(o.ctx)); u.Restored || !slices.Equal(u.VoidRemovals, []commit.Author{o.bob.Author()}) {
			t.Errorf("the state is %+v", u)
		}
		o.expect("another member's edit", tryEdit(o.ann.open("acme/plan")), nil)

		cem := o.cem.restart(3)
		refuses(t, "an edit after a restart", tryEdit(cem.open("acme/plan")), replica.ErrUnconfirmed)
		must.Get(cem.open("acme/plan").Confirm(o.ctx))
		o.expect("a confirmed edit", tryEdit(cem.restart(3).open("acme/plan")), nil)
	})
}

func TestAHigherRoleSettlesAVoidRemoval(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		o.voidRemoval()
		o.ann.dismiss(o.bob, nil)
		settle()
		o.expect("an edit after the removal", tryEdit(o.cem.open("acme/plan")), nil)

		o.admit(o.bob, commit.Write)
		settle()
		o.expect("an edit after a new invitation", tryEdit(o.cem.open("acme/plan")), nil)

		// A confirmation covers no later removal.
		must.Get(o.cem.acme().Index().Confirm(o.ctx))
		o.voidRemoval()
		refuses(t, "an edit after the next void removal", tryEdit(o.cem.open("acme/plan")), replica.ErrUnconfirmed)
	})
}

// backUp returns a replica without a network that has a person's present documents.
func (p *person) backUp(n byte) *replica.Replica {
	backup := must.Get(replica.Open(p.l.ctx, replica.Options{Key: keyOf(n), Store: memory()}))
	for _, d := range p.Docs() {
		must.Get(backup.Restore(p.l.ctx, d, replica.RestoreOptions{Name: d.Name()}))
	}
	return backup
}

// restoreFrom replaces a person by a new repo with the documents of a backup, which it closes.
func (p *person) restoreFrom(backup *replica.Replica, n byte) *person {
	defer backup.Close()
	p.quit()
	restored := p.l.person(n, replica.Options{})
	for _, d := range backup.Docs() {
		must.Get(restored.Restore(p.l.ctx, d, replica.RestoreOptions{Name: d.Name()}))
	}
	return restored
}

func TestARestoredDeviceWritesNothingForARemovedMember(t *testing.T) {
	inOffice(t, commit.Read, commit.Write, func(t *testing.T, o *office) {
		backup := o.cem.backUp(3)
		o.ann.dismiss(o.bob, nil)
		cem := o.cem.restoreFrom(backup, 3)
		refuses(t, "an edit without a sync", tryEdit(cem.open("acme/plan")), replica.ErrUnconfirmed)

		o.connect(cem, o.ann)
		settle()
		if u := must.Get(cem.acme().Index().Unconfirmed(o.ctx)); u.Restored {
			t.Errorf("after a sync with the only other member, the state is %+v", u)
		}
		o.expect("an edit after the sync", tryEdit(cem.open("acme/plan")), nil)
	})
}

func TestARestoredDeviceAwaitsEveryMember(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		offline(o.bob)
		cem := o.cem.restoreFrom(o.cem.backUp(3), 3)
		o.connect(cem, o.ann)
		settle()
		refuses(t, "an edit before Bob's answer", tryEdit(cem.open("acme/plan")), replica.ErrUnconfirmed)
		if u := must.Get(cem.acme().Index().Unconfirmed(o.ctx)); !u.Restored || !slices.Equal(u.Awaited, []commit.Author{o.bob.Author()}) {
			t.Errorf("the state is %+v", u)
		}

		// Ann's answer outlasts a restart.
		offline(o.ann)
		cem = cem.restart(3)
		o.bob.SetOnline(true)
		o.connect(cem, o.bob)
		settle()
		o.expect("an edit after all answers", tryEdit(cem.open("acme/plan")), nil)
	})
}

func TestARestoredSoleMemberNeedsNoConfirmation(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		must.Get(ann.CreatePrivate(l.ctx, "diary", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
		diary := ann.restoreFrom(ann.backUp(1), 1).open("diary")
		must.Get(diary.InviteCard(l.ctx, deviceOf(9, 9), commit.Read))
		edit(t, diary, func(tx *crdt.Tx) { tx.Set("v", 1) })
	})
}
