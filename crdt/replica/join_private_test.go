package replica_test

import (
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// pastedTicket returns a ticket as its receiver has it.
func pastedTicket(t replica.Ticket, err error) replica.Ticket {
	return must.Get(replica.ParseTicket(must.Get(t, err).String()))
}

func TestPrivateTicketsAreRedeemedOnce(t *testing.T) {
	for _, role := range []commit.Role{commit.Read, commit.Write, commit.Manage, commit.Owner} {
		inLab(t, func(l *lab) {
			ann, bob, cem := l.trio()
			a := ann.found()
			edit(l.t, a, set("title", "Trip"))
			ticket := pastedTicket(a.Share(l.ctx, role))
			b := must.Get(bob.Join(l.ctx, ticket, "trip"))
			shows(l.t, b, "map[title:Trip]")
			must.Get(bob.Join(l.ctx, ticket, "trip"))
			refuses(l.t, "a second device", failure(cem.Join(l.ctx, ticket, "")), replica.ErrRedeemed)
			ticket.Secret[0]++
			refuses(l.t, "a wrong secret", failure(cem.Join(l.ctx, ticket, "")), replica.ErrRedeemed)
			ticket.Secret = nil
			refuses(l.t, "no secret", failure(cem.Join(l.ctx, ticket, "")), crdt.ErrRole)
			if n := len(cem.Docs()); n != 0 {
				l.t.Errorf("refused tickets left %d documents", n)
			}
			hasRoles(l.t, a, commit.Owner, role, commit.None)
			if _, err := b.Share(l.ctx, commit.Read); (err == nil) != (role >= commit.Manage) {
				l.t.Errorf("Share with role %d: %v", role, err)
			}
			if _, err := b.Share(l.ctx, commit.Owner); (err == nil) != (role == commit.Owner) {
				l.t.Errorf("Share of Owner with role %d: %v", role, err)
			}
		})
	}
}

func TestRemovalCancelsOpenTickets(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		b := bob.copyOf(a)
		l.connect(ann, bob)
		used := must.Get(b.Share(l.ctx, commit.Write))
		must.Get(cem.Join(l.ctx, used, ""))
		seen := []replica.Ticket{must.Get(a.Share(l.ctx, commit.Write)), must.Get(b.Share(l.ctx, commit.Write)), used}
		must.Get(a.Remove(l.ctx, cem.Author(), replica.RemoveOptions{}))
		within(l.t, time.Minute, a, b)
		for _, ticket := range seen {
			refuses(l.t, "an earlier ticket", failure(cem.Join(l.ctx, ticket, "")), replica.ErrRedeemed)
		}
		dee := l.person(4, replica.Options{})
		if _, err := dee.Join(l.ctx, seen[1], ""); err == nil || !strings.Contains(err.Error(), "cancelled") {
			l.t.Errorf("another device: %v", err)
		}
		must.Get(dee.Join(l.ctx, must.Get(b.Share(l.ctx, commit.Write)), ""))
		hasRoles(l.t, b, commit.Owner, commit.Manage, commit.None, commit.Write)
	})
}

func TestInvitationByCardNeedsNoMeeting(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found()
		b := must.Get(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Read)), ""))
		edit(l.t, a, set("title", "Trip"))
		byCard, bySecret := pastedTicket(a.InviteCard(l.ctx, cem.Card(), commit.Write)), pastedTicket(a.Share(l.ctx, commit.Read))
		within(l.t, time.Minute, a, b)
		ann.stop()
		ann.host.Close()

		dee := l.person(4, replica.Options{})
		for _, ticket := range []replica.Ticket{byCard, bySecret} {
			if _, err := dee.Join(l.ctx, ticket, ""); err == nil || len(dee.Docs()) > 0 {
				l.t.Errorf("a stranger joins: %v, and has %d documents", err, len(dee.Docs()))
			}
		}
		c := must.Get(cem.Join(l.ctx, byCard, ""))
		edit(l.t, c, set("by", "Cem"))
		within(l.t, time.Minute, b, c)
		shows(l.t, b, "map[by:Cem title:Trip]")
	})
}

func TestTicketRefusesAClaimedPerson(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, phone := l.trio()
		a := ann.found(grantTo(2, commit.Read))
		link(l, bob, phone)
		ticket := must.Get(a.Share(l.ctx, commit.Write))
		refuses(l.t, "Join", failure(phone.Join(l.ctx, ticket, "")), replica.ErrRedeemed, replica.ErrPerson)
		must.Get(bob.Join(l.ctx, ticket, "")) // it is still unused
		hasRoles(l.t, a, commit.Owner, commit.Write)
	})
}

func TestTicketVouchesForACompactedHistory(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found()
		b := must.Get(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Manage)), ""))
		early := must.Get(a.InviteCard(l.ctx, cem.Card(), commit.Read))
		fillPrivate(l.t, a)
		l.compactAll(a, b)
		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{})) // Bob's copy lacks this
		late := must.Get(a.InviteCard(l.ctx, cem.Card(), commit.Read))
		late.Others = early.Others
		ann.stop()
		ann.host.Close()

		if _, err := cem.Join(l.ctx, late, ""); err == nil || len(cem.Docs()) > 0 {
			l.t.Errorf("a base from before a removal: %v, and %d documents", err, len(cem.Docs()))
		}
		if n := len(view(l.t, must.Get(cem.Join(l.ctx, early, "")))); n != 20 {
			l.t.Errorf("a ticket from before the compaction brings %d of 20 values", n)
		}
	})
}

func TestOfflineInvitationLeadsToAConnectedMember(t *testing.T) {
	inLab(t, func(l *lab) {
		bob, cem := l.person(2, replica.Options{}), l.person(3, replica.Options{})
		ann := must.Get(replica.Open(l.ctx, replica.Options{Store: memory(), Key: keyOf(1)}))
		defer ann.Close()
		a := must.Get(ann.CreatePrivate(l.ctx, "", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card(), Members: []commit.Grant{grantTo(2, commit.Read)}}))
		edit(l.t, a, set("title", "Trip"))
		ticket := pastedTicket(a.InviteCard(l.ctx, cem.Card(), commit.Read))
		bob.copyOf(a)
		l.connect(bob, cem)
		shows(l.t, must.Get(cem.Join(l.ctx, ticket, "")), "map[title:Trip]")
	})
}
