package replica_test

import (
	"encoding/base64"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// Only Bob, a writer, is there when Cem leaves, and Ann hears of it from the keeper.
func TestReaderLeavesThroughAWriter(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.ann)
		if left := o.cem.resign(); !left.Asked {
			t.Errorf("the reader has left with %v", left)
		}
		moment()
		offline(o.bob)
		o.ann.SetOnline(true)
		time.Sleep(2 * time.Minute) // of virtual time
		hasRoles(t, o.ann.open("acme/plan"), commit.Owner, commit.Write, commit.None)
	})
}

func TestReaderWhoFindsNoWriterLeavesOnlyByForce(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.ann)
		offline(o.bob)
		refuses(t, "leaving unheard", failure(o.cem.acme().Leave(o.ctx, replica.LeaveOptions{})), replica.ErrNoWriter)
		o.cem.lists("[plan] []")

		left := must.Get(o.cem.acme().Leave(o.ctx, replica.LeaveOptions{Force: true}))
		if left.Asked || len(o.cem.Docs()) > 0 {
			t.Errorf("the reader has left with %v, and %d documents", left, len(o.cem.Docs()))
		}
	})
}

func TestFarewellHoldsOnlyForItsSignerAndGrant(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		bobEnters := func(f workspace.Farewell) {
			notice := commit.Grant{Card: o.bob.Card(), Role: commit.Read, Keeper: true, Addrs: "farewell:" + base64.StdEncoding.EncodeToString(f[:])}
			must.Get(o.bob.acme().Index().Amend(o.ctx, crdt.Amendment{Grants: []commit.Grant{notice}}))
			time.Sleep(time.Minute) // of virtual time
		}
		signed := o.cem.acme().Team().Farewell(keyOf(3))
		broken := signed
		broken[len(broken)-1] ^= 1
		bobEnters(broken)
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.Read)

		bobEnters(signed)
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.None)

		o.expect("forget", o.cem.acme().Forget(o.ctx), nil)
		o.admit(o.cem, commit.Read)
		moment()
		bobEnters(signed)
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.Read)
	})
}

func TestReaderWhoIsInvitedAgainStays(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.ann)
		o.cem.resign()
		o.bob.carry("acme", o.ann)
		ticket := must.Get(o.ann.acme().Index().InviteCard(o.ctx, o.cem.Card(), commit.Read))
		o.ann.SetOnline(true)
		must.Get(o.cem.Join(o.ctx, ticket, "acme"))
		time.Sleep(2 * time.Minute) // of virtual time
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.Read)

		must.Get(o.cem.acme().Leave(o.ctx, replica.LeaveOptions{}))
		time.Sleep(2 * time.Minute)
		hasRoles(t, o.ann.open("acme"), commit.Owner, commit.Write, commit.None)
	})
}
