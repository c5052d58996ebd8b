package replica_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// trashTime stands for 30 days, since a lab lasts an hour. All waits in this file are of virtual time.
const trashTime = 5 * time.Minute

// moment is enough for a change to reach all members, and a small part of trashTime.
func moment() { time.Sleep(15 * time.Second) }

// firm is an office with a short trashTime, in which Bob writes, and with a keeper.
type firm struct {
	*office
	keeper *person
	plan   commit.ID
}

func inFirm(t *testing.T, cem commit.Role, f func(t *testing.T, o *firm)) {
	inLab(t, func(l *lab) {
		o := &firm{office: &office{lab: l, key: replica.NewRecoveryKey()}}
		o.ann, o.bob, o.cem = o.hire(1), o.hire(2), o.hire(3)
		must.Get(o.ann.CreateWorkspace(l.ctx, "acme", replica.PrivateOptions{Recovery: o.key.Card()}))
		o.plan = o.ann.add("plan").ID()
		o.admit(o.bob, commit.Write)
		o.admit(o.cem, cem)
		o.keeper = o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		o.expect("add keeper", o.ann.acme().Index().AddKeeper(o.ctx, o.keeper.address()), nil)
		l.connect(o.ann, o.bob, o.cem, o.keeper)
		moment()
		f(l.t, o)
	})
}

func (o *firm) hire(n byte) *person { return o.person(n, replica.Options{TrashTime: trashTime}) }

func (p *person) discard(nameOrID string) {
	p.l.t.Helper()
	p.l.expect("delete", p.acme().Delete(p.l.ctx, nameOrID), nil)
}

// lists checks the names in a person's list and trash.
func (p *person) lists(want string) {
	p.l.t.Helper()
	var docs, trash []string
	for _, d := range must.Get(p.acme().Docs(p.l.ctx)) {
		docs = append(docs, d.Name)
	}
	for _, d := range must.Get(p.acme().Trash(p.l.ctx)) {
		trash = append(trash, d.Name)
	}
	if got := fmt.Sprint(docs, trash); got != want {
		p.l.t.Errorf("the list and the trash are %s, want %s", got, want)
	}
}

// storedBy checks which of Ann, Bob, Cem and the keeper have the plan.
func (o *firm) storedBy(want string) {
	o.t.Helper()
	var got []string
	for i, p := range []*person{o.ann, o.bob, o.cem, o.keeper} {
		if failure(p.Lookup(o.plan)) == nil {
			got = append(got, []string{"ann", "bob", "cem", "keeper"}[i])
		}
	}
	if fmt.Sprint(got) != want {
		o.t.Errorf("the plan is stored by %v, want %s", got, want)
	}
}

func TestTrashKeepsAConcurrentEdit(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		refuses(t, "a reader's deletion", o.cem.acme().Delete(o.ctx, "plan"), crdt.ErrRole)
		offline(o.bob)
		o.ann.discard("plan")
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.bob.SetOnline(true)
		moment()
		o.bob.lists("[] [plan]")
		refuses(t, "its name", failure(o.cem.Open(o.ctx, "acme/plan")), replica.ErrUnknown)
		shows(t, o.cem.open(o.plan.String()), "map[v:Bob's]")
		refuses(t, "a reader's restore", failure(o.cem.acme().Restore(o.ctx, "plan")), crdt.ErrRole)

		o.bob.add("plan")
		refuses(t, "a restore under a taken name", failure(o.bob.acme().Restore(o.ctx, "plan")), replica.ErrName)
		o.bob.discard("plan")
		refuses(t, "an ambiguous name", failure(o.bob.acme().Restore(o.ctx, "plan")), replica.ErrName)
		must.Get(o.bob.acme().Restore(o.ctx, o.plan.String()))
		time.Sleep(2 * trashTime)
		o.cem.lists("[plan] []")
		shows(t, o.cem.open("acme/plan"), "map[v:Bob's]")
		o.storedBy("[ann bob cem keeper]")
	})
}

func TestTrashExpiresOnMembersAndKeepers(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		o.bob.discard("plan")
		time.Sleep(trashTime / 2)
		o.cem.stop()
		o.cem.run(3, replica.Options{TrashTime: trashTime})
		time.Sleep(trashTime/2 - 5*time.Second)
		o.storedBy("[ann bob cem keeper]")
		moment()
		o.storedBy("[]")

		o.keeper.expectKept(1)
		o.cem.lists("[] []")
		o.cem.hasPending("")
		refuses(t, "its ID", failure(o.cem.Open(o.ctx, o.plan.String())), replica.ErrUnknown)
		refuses(t, "a late restore", failure(o.bob.acme().Restore(o.ctx, "plan")), replica.ErrUnknown)
		dan := o.hire(4)
		o.admit(dan, commit.Write)
		dan.lists("[] []")
		dan.hasPending("")
	})
}

func TestTrashLastsThirtyDays(t *testing.T) {
	testbed.Long(t)
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, ctx: t.Context(), net: fabricOf(oneWay)}
		defer l.end()
		ann := l.person(1, replica.Options{Interval: time.Hour})
		must.Get(ann.CreateWorkspace(l.ctx, "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
		ann.add("plan")
		ann.discard("plan")
		time.Sleep(30*24*time.Hour - time.Minute)
		ann.lists("[] [plan]")
		time.Sleep(2 * time.Hour)
		ann.lists("[] []")
	})
}

func TestTrashIsCountedByAnAbsentDeviceItself(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		offline(o.cem)
		o.bob.discard("plan")
		time.Sleep(2 * trashTime)
		o.expect("Cem's edit", tryEdit(o.cem.open("acme/plan")), nil)
		o.cem.SetOnline(true)
		time.Sleep(trashTime - 5*time.Second)
		o.storedBy("[cem]")
		o.cem.lists("[] [plan]")
		o.bob.lists("[] []")
		o.cem.spared("[]")
		o.expect("wait", o.cem.acme().WaitKept(o.ctx), nil)
		moment()
		o.cem.spared("[plan]")
		o.expect("purge", o.cem.acme().Purge(o.ctx, "plan"), nil)
		o.storedBy("[]")
	})
}

// Release 0.5.0 enters a document again whenever the list lacks it.
func TestTrashOutlastsARelisting(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.ann.discard("plan")
		moment()
		o.bob.forge(func(tx *crdt.Tx) { tx.Map("docs").Remove(o.plan.String()) })
		o.bob.forge(func(tx *crdt.Tx) { tx.Map("docs").Map(o.plan.String()).Set("name", "plan") })
		moment()
		o.cem.lists("[] [plan]")
	})
}

func TestTrashWaitsForARestoreThatItHasMissed(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.bob.discard("plan")
		moment()
		offline(o.ann)
		edit(t, o.ann.open(o.plan.String()), set("v", "only Ann's"))
		must.Get(o.bob.acme().Restore(o.ctx, "plan"))
		time.Sleep(2 * trashTime)
		o.ann.SetOnline(true)
		moment()
		o.storedBy("[ann bob cem keeper]")
		shows(t, o.cem.open("acme/plan"), "map[v:only Ann's]")
	})
}

func TestTrashYieldsToARestoreDuringTheExpiry(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.bob.discard("plan")
		moment()
		offline(o.cem)
		must.Get(o.cem.acme().Restore(o.ctx, "plan"))
		o.expect("edit", tryEdit(o.cem.open("acme/plan")), nil)
		time.Sleep(trashTime + time.Minute)
		o.storedBy("[cem]")

		o.cem.SetOnline(true)
		time.Sleep(time.Minute)
		o.storedBy("[ann bob cem keeper]")
		shows(t, o.bob.open("acme/plan"), "map[v:2]")
		o.expect("wait", o.cem.acme().WaitKept(o.ctx), nil)

		o.bob.discard("plan")
		time.Sleep(trashTime + time.Minute)
		o.storedBy("[]")
	})
}

func TestTrashListsNoDroppedPageAfterAPromotion(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.ann.discard("plan")
		moment()
		offline(o.cem)
		must.Get(o.cem.acme().Restore(o.ctx, "plan"))
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.cem.Author(), commit.Read))
		online(o.cem)
		time.Sleep(2 * trashTime)
		o.storedBy("[]")

		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.cem.Author(), commit.Write))
		moment()
		o.bob.lists("[] []")
		o.bob.hasPending("")
	})
}

func TestTrashTakesAPageThatWasNeverListedHere(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.bob)
		notes := o.bob.add("notes")
		version := heads(t, notes)
		o.bob.discard("notes")
		online(o.bob)
		o.ann.lists("[plan] [notes]")

		must.Get(o.ann.acme().Restore(o.ctx, "notes"))
		if got := heads(t, o.ann.open("acme/notes")); !slices.Equal(got, version) {
			t.Errorf("the restore has changed the version from %v to %v", version, got)
		}
	})
}

func TestTrashBeginsAgainAfterAReplayedDeletion(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		replay := func(tx *crdt.Tx) { tx.Map("$p2pnode.trash").Set(o.plan.String(), 7) }
		refuses(t, "a user's edit", failure(o.bob.acme().Index().Update(o.ctx, func(tx *crdt.Tx) error { replay(tx); return nil })), crdt.ErrReserved)
		o.bob.forge(replay)
		moment()
		offline(o.ann)
		must.Get(o.bob.acme().Restore(o.ctx, "plan"))
		time.Sleep(2 * trashTime)

		// Ann gets the restore and the old deletion at once.
		o.bob.forge(replay)
		moment()
		o.ann.SetOnline(true)
		time.Sleep(trashTime / 2)
		o.storedBy("[ann bob cem keeper]")
	})
}

func TestTrashDropsNothingOutsideItsWorkspace(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		diary := must.Get(o.ann.CreatePrivate(o.ctx, "diary", replica.PrivateOptions{Recovery: o.key.Card()}))
		o.expect("add keeper", diary.AddKeeper(o.ctx, o.keeper.address()), nil)
		baits := []commit.ID{diary.ID(), o.bob.acme().Index().ID()}
		o.bob.forge(func(tx *crdt.Tx) {
			for _, id := range baits {
				tx.Map("docs").Map(id.String()).Set("name", "bait")
				tx.Map("$p2pnode.trash").Set(id.String(), 1)
			}
		})
		time.Sleep(2 * trashTime)
		o.ann.lists("[plan] []")
		o.keeper.expectKept(3)
		if o.ann.has(diary) == nil {
			t.Error("Ann has dropped her diary")
		}
	})
}

func TestTrashFollowsARemoval(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		notes := o.bob.add("notes")
		moment()
		o.bob.discard("notes")
		moment()
		offline(o.bob)
		o.bob.discard("plan") // the removal does not see this
		o.ann.dismiss(o.bob, nil)
		moment()
		o.bob.carry("acme", o.cem)
		moment()
		o.cem.lists("[plan] [notes]")
		o.cem.hasPending("notes:recovery-key ")

		must.Get(o.cem.acme().Restore(o.ctx, "notes"))
		refuses(t, "an edit that Bob could read", tryEdit(o.cem.open("acme/notes")), replica.ErrHeld)
		o.cem.discard("notes")
		time.Sleep(trashTime + time.Minute)
		o.cem.hasPending("")
		if o.keeper.has(notes) != nil {
			t.Error("the keeper has the expired notes of a removed creator")
		}
	})
}

func TestTrashIsCountedAgainAfterABackup(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.bob.discard("plan")
		time.Sleep(trashTime - time.Minute)
		backup := o.cem.stopped(3)
		defer backup.Close()
		o.cem = o.hire(3)
		backup.carry("acme", o.cem)
		backup.carry(o.plan.String(), o.cem)
		o.connect(o.ann, o.cem)
		time.Sleep(trashTime - time.Minute)
		o.storedBy("[cem]")
		time.Sleep(2 * time.Minute)
		o.storedBy("[]")
	})
}

func TestPurgeIsFinal(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		refuses(t, "a document in use", o.ann.acme().Purge(o.ctx, "plan"), replica.ErrUnknown)
		o.bob.discard("plan")
		moment()
		refuses(t, "a writer's purge", o.bob.acme().Purge(o.ctx, "plan"), crdt.ErrRole)
		offline(o.cem)
		must.Get(o.cem.acme().Restore(o.ctx, "plan"))

		o.expect("purge", o.ann.acme().Purge(o.ctx, "plan"), nil)
		moment()
		o.storedBy("[cem]")
		o.cem.SetOnline(true)
		moment()
		o.storedBy("[]")
		o.cem.lists("[] []")
		o.cem.hasPending("")
		o.cem.add("plan")
	})
}

func TestPurgeNeedsAValidNoticeOfAManager(t *testing.T) {
	inFirm(t, commit.Manage, func(t *testing.T, o *firm) {
		forged := commit.Grant{Card: o.bob.Card(), Role: commit.Read, Keeper: true, Addrs: "purged:" + base64.StdEncoding.EncodeToString(o.plan[:])}
		must.Get(o.bob.acme().Index().Amend(o.ctx, crdt.Amendment{Grants: []commit.Grant{forged}}))
		moment()
		o.storedBy("[ann bob cem keeper]")

		offline(o.cem)
		o.ann.dismiss(o.cem, nil)
		moment()
		o.cem.discard("plan")
		o.expect("purge", o.cem.acme().Purge(o.ctx, "plan"), nil)
		o.cem.carry("acme", o.bob)
		moment()
		o.storedBy("[ann bob keeper]")
		o.bob.lists("[plan] []")
	})
}

// spared checks the names of the spared documents in a person's trash.
func (p *person) spared(want string) {
	p.l.t.Helper()
	var got []string
	for _, d := range must.Get(p.acme().Trash(p.l.ctx)) {
		if d.Spared {
			got = append(got, d.Name)
		}
	}
	if fmt.Sprint(got) != want {
		p.l.t.Errorf("the spared documents are %v, want %s", got, want)
	}
}

func TestPurgeSparesUnseenWork(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		edit(t, o.cem.open("acme/plan"), set("v", "Cem's"))
		moment()
		offline(o.bob)
		o.ann.discard("plan")
		o.expect("purge", o.ann.acme().Purge(o.ctx, "plan"), nil)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.bob.SetOnline(true)
		moment()
		o.bob.stop()
		o.bob.run(2, replica.Options{TrashTime: trashTime})
		time.Sleep(2 * trashTime)
		o.storedBy("[bob]")
		o.bob.spared("[plan]")
		o.ann.lists("[] []")

		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.cem.Author(), commit.Read))
		moment()
		o.bob.hasPending("")
		_, err := o.bob.acme().Leave(o.ctx, replica.LeaveOptions{})
		if unsent, ok := errors.AsType[*replica.UnsentError](err); !ok || namesOf(unsent.Docs) != "plan" {
			t.Fatalf("leave: %v", err)
		}

		refuses(t, "a restore", failure(o.bob.acme().Restore(o.ctx, "plan")), replica.ErrUnknown)
		must.Get(o.bob.acme().Copy(o.ctx, must.Get(o.bob.acme().Open(o.ctx, o.plan.String())), "saved"))
		o.expect("a writer's purge", o.bob.acme().Purge(o.ctx, "plan"), nil)
		moment()
		o.storedBy("[]")
		o.bob.lists("[saved] []")
		shows(t, o.ann.open("acme/saved"), "map[v:Bob's]")
	})
}

func TestPurgeSparesWorkAfterAConcurrentRestore(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.ann.discard("plan")
		moment()
		offline(o.bob)
		edit(t, o.ann.open(o.plan.String()), set("v", "Ann's"))
		o.expect("purge", o.ann.acme().Purge(o.ctx, "plan"), nil)
		must.Get(o.bob.acme().Restore(o.ctx, "plan"))
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.bob.SetOnline(true)
		moment()
		o.storedBy("[bob]")
		o.bob.lists("[] [plan]")
	})
}

// The edit reaches the others' trash, where nobody looks at it.
func TestExpirySparesUnseenWork(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		offline(o.bob)
		o.ann.discard("plan")
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.bob.SetOnline(true)
		moment()
		o.bob.spared("[]")
		time.Sleep(2 * trashTime)
		o.storedBy("[bob]")
		o.bob.spared("[plan]")

		must.Get(o.bob.acme().Restore(o.ctx, "plan"))
		time.Sleep(2 * time.Minute)
		o.storedBy("[ann bob cem keeper]")
		shows(t, o.cem.open("acme/plan"), "map[v:Bob's]")
	})
}
