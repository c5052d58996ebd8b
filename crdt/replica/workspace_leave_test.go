package replica_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func (p *person) resign() replica.Left {
	p.l.t.Helper()
	left, err := p.acme().Leave(p.l.ctx, replica.LeaveOptions{})
	p.l.expect("leave", err, nil)
	return left
}

func TestLeaveDeliversAndIsRemoved(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		phone := o.hire(4)
		link(o.lab, o.bob, phone)
		offline(o.bob)
		o.bob.add("notes")
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		refuses(t, "leaving offline", failure(o.bob.acme().Leave(o.briefly(), replica.LeaveOptions{})), context.DeadlineExceeded)

		o.bob.SetOnline(true)
		if left := o.bob.resign(); !left.Asked || namesOf(left.Owned) != "notes" {
			t.Errorf("Bob has left with %v", left)
		}
		time.Sleep(time.Minute) // of virtual time
		if n := len(o.bob.Docs()); n != 0 {
			t.Errorf("%d documents are left", n)
		}
		hasRoles(t, o.cem.open("acme/plan"), commit.Owner, commit.None, commit.Write, commit.None)
		shows(t, o.cem.open("acme/plan"), "map[v:Bob's]")
		o.cem.hasPending("notes:recovery-key ")

		o.admit(o.bob, commit.Write)
		time.Sleep(time.Minute)
		hasRoles(t, o.cem.open("acme"), commit.Owner, commit.Write, commit.Write)
	})
}

// Only Cem has Bob's last edit, and is away when Ann gets the request.
func TestLeaveWaitsForTheLastEdit(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.keeper.quit()
		offline(o.ann)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.bob.resign()
		offline(o.cem)
		o.cem.carry("acme", o.ann)
		o.ann.SetOnline(true)
		time.Sleep(2 * time.Minute) // of virtual time
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.Write)

		o.cem.SetOnline(true)
		time.Sleep(2 * time.Minute)
		hasRoles(t, o.ann.open("acme/plan"), commit.Owner, commit.None, commit.Write)
		shows(t, o.ann.open("acme/plan"), "map[v:Bob's]")
	})
}

func TestLeaveOfAReaderAndAnOwner(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		refuses(t, "an owner's leaving", failure(o.ann.acme().Leave(o.ctx, replica.LeaveOptions{})), crdt.ErrRole)
		if left := o.cem.resign(); !left.Asked || len(o.cem.Docs()) > 0 {
			t.Errorf("the reader has left with %v, and %d documents", left, len(o.cem.Docs()))
		}
	})
}

func TestLeaveKeepsEditsInTheTrash(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		offline(o.bob)
		o.ann.discard("plan")
		time.Sleep(trashTime / 2) // of virtual time
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))

		// Cem has dropped the plan when Bob returns, and no manager has declared it expired.
		offline(o.ann)
		time.Sleep(trashTime)
		o.keeper.quit()
		o.bob.add("notes")
		o.bob.discard("notes")
		o.bob.SetOnline(true)
		moment()
		_, err := o.bob.acme().Leave(o.ctx, replica.LeaveOptions{})
		if unsent, ok := errors.AsType[*replica.UnsentError](err); !ok || namesOf(unsent.Docs) != "plan" {
			t.Fatalf("leave: %v", err)
		}

		must.Get(o.bob.acme().Leave(o.ctx, replica.LeaveOptions{Force: true}))
		must.Get(o.cem.acme().Restore(o.ctx, "notes"))
		shows(t, o.cem.open("acme/notes"), "map[v:1]")
	})
}

func TestLeaveNamesAnUnsentAttachment(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.bob.stop()
		o.bob.run(2, replica.Options{HasUnsent: func(_ context.Context, d *replica.Doc) bool { return d.ID() == o.plan }})
		_, err := o.bob.acme().Leave(o.ctx, replica.LeaveOptions{})
		if unsent, ok := errors.AsType[*replica.UnsentError](err); !ok || namesOf(unsent.Docs) != "plan" {
			t.Fatalf("leave: %v", err)
		}
		moment()
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.Write)
		must.Get(o.bob.acme().Leave(o.ctx, replica.LeaveOptions{Force: true}))
	})
}

func TestWaitSentWaitsForTheKeeper(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.bob.stop()
		o.bob.run(2, replica.Options{HasUnsent: func(_ context.Context, d *replica.Doc) bool { return d.ID() == o.plan }})
		offline(o.keeper)
		moment()
		o.expect("deliver the edits", o.bob.acme().WaitDelivered(o.ctx), nil)
		refuses(t, "a wait without the keeper", o.bob.acme().WaitSent(o.briefly()), context.DeadlineExceeded)

		online(o.keeper)
		o.expect("wait", o.bob.acme().WaitSent(o.ctx), nil)
	})
}

// Cem gives a puppet the person of Bob, a fellow manager, and has it ask to leave.
func TestLeaveRemovesNoOtherManager(t *testing.T) {
	inFirm(t, commit.Manage, func(t *testing.T, o *firm) {
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Manage))
		puppet := o.hire(4)
		must.Get(puppet.Join(o.ctx, pastedTicket(o.cem.acme().Index().AddDevice(o.ctx, deviceOf(4, 2))), "acme"))
		o.connect(o.ann, puppet)
		moment()
		puppet.resign()
		time.Sleep(time.Minute) // of virtual time
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Manage, commit.Manage, commit.None)

		o.bob.resign()
		time.Sleep(time.Minute)
		hasRoles(t, o.cem.open("acme/plan"), commit.Owner, commit.None, commit.Manage)
	})
}

func TestTakeOver(t *testing.T) {
	for _, role := range []commit.Role{commit.Read, commit.Manage} {
		inFirm(t, role, func(t *testing.T, o *firm) {
			takeOver := func(heir, from *person, key replica.RecoveryKey) error {
				_, _, err := heir.acme().TakeOver(o.ctx, from.Author(), key)
				return err
			}
			phone := o.hire(4)
			link(o.lab, o.ann, phone)
			o.bob.add("notes")
			refuses(t, "another key", takeOver(o.cem, o.ann, replica.NewRecoveryKey()), replica.ErrRecoveryKey)
			refuses(t, "a takeover from a writer", takeOver(o.cem, o.bob, o.key), crdt.ErrMember)
			refuses(t, "a takeover from oneself", takeOver(o.ann, o.ann, o.key), crdt.ErrRole)
			hasRoles(t, o.cem.open("acme"), commit.Owner, commit.Write, role)

			offline(o.cem)
			edit(t, o.ann.open("acme/plan"), set("v", "Ann's"))
			o.cem.SetOnline(true)
			o.expect("take over", takeOver(o.cem, o.ann, o.key), nil)
			o.cem.hasPending("")
			o.expect("take over again", takeOver(o.cem, o.ann, o.key), nil)
			time.Sleep(time.Minute) // of virtual time
			shows(t, o.bob.open("acme/plan"), "map[v:Ann's]")
			hasRoles(t, o.bob.open("acme/plan"), commit.None, commit.Write, commit.Owner, commit.None)
			hasRoles(t, o.bob.open("acme/notes"), commit.None, commit.Owner, commit.Owner, commit.None)
			o.expect("edit", tryEdit(o.bob.open("acme/plan")), nil)
			o.expect("wait", o.cem.acme().WaitKept(o.ctx), nil)
			refuses(t, "the founder's edit", tryEdit(must.Get(o.ann.Lookup(o.plan))), replica.ErrRemoved)
			if _, err := o.ann.acme().Pending(o.ctx); err == nil || !strings.Contains(err.Error(), "workspace export") {
				t.Errorf("the founder's status names no export: %v", err)
			}
			phone.isLinkedWith(1, 4)
		})
	}
}

func TestLeaveTakesNoPageFromTheOthers(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		o.expect("rename", o.bob.acme().Rename(o.ctx, "plan", "roadmap"), nil)
		o.bob.resign()
		time.Sleep(2 * trashTime) // of virtual time
		o.storedBy("[ann cem keeper]")
		o.cem.lists("[roadmap] []")

		o.admit(o.bob, commit.Write)
		moment()
		o.expect("an edit after the return", tryEdit(o.bob.open("acme/roadmap")), nil)
	})
}

func TestLeaveYieldsToANewInvitation(t *testing.T) {
	invitations := map[string]func(o *firm) replica.Ticket{
		"card": func(o *firm) replica.Ticket {
			return pastedTicket(o.ann.acme().Index().InviteCard(o.ctx, o.bob.Card(), commit.Write))
		},
		"ticket":        func(o *firm) replica.Ticket { return pastedTicket(o.ann.acme().Index().Share(o.ctx, commit.Write)) },
		"lesser ticket": func(o *firm) replica.Ticket { return pastedTicket(o.ann.acme().Index().Share(o.ctx, commit.Read)) },
	}
	for name, invite := range invitations {
		t.Run(name, func(t *testing.T) {
			inFirm(t, commit.Write, func(t *testing.T, o *firm) {
				o.bob.resign()
				must.Get(o.bob.Join(o.ctx, invite(o), "acme"))
				time.Sleep(time.Minute) // of virtual time
				hasRoles(t, o.cem.open("acme"), commit.Owner, commit.Write, commit.Write)
				edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))

				o.bob.resign()
				time.Sleep(time.Minute)
				hasRoles(t, o.cem.open("acme"), commit.Owner, commit.None, commit.Write)
			})
		})
	}
}
