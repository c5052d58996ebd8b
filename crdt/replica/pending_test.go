package replica_test

import (
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// absence is a document whose owner (1) has made a ticket to write and left. Another manager (2)
// is there.
type absence struct {
	*lab
	owner, member *person
	ticket        replica.Ticket
}

func whileAway(t *testing.T, f func(a *absence)) {
	t.Helper()
	inLab(t, func(l *lab) {
		a := &absence{lab: l, owner: l.person(1, replica.Options{}), member: l.person(2, replica.Options{})}
		d := a.owner.create("notes")
		a.ticket = share(l.t, l, d, commit.Write)
		if _, err := a.member.Join(l.ctx, share(l.t, l, d, commit.Manage), "notes"); err != nil {
			l.t.Fatal(err)
		}
		a.owner.leave()
		f(a)
	})
}

func (p *person) leave() {
	p.stop()
	p.host.Close()
	time.Sleep(time.Second) // of virtual time, for the others to notice
}

// join has the n-th person open the ticket.
func (a *absence) join(n byte) *person {
	a.t.Helper()
	p := a.person(n, replica.Options{})
	a.connect(p, a.member)
	if _, err := p.Join(a.ctx, a.ticket, "notes"); err != nil {
		a.t.Fatal(err)
	}
	p.wantTicket(replica.TicketPending)
	return p
}

// back starts the owner again, at another address.
func (a *absence) back() { a.owner = a.person(1, replica.Options{Store: a.owner.store}) }

func (a *absence) meetOwner(p *person) {
	a.connect(a.owner, p)
	time.Sleep(time.Second) // of virtual time, for a few round trips
}

// wantTicket checks the state of the ticket, and that an edit agrees with it.
func (p *person) wantTicket(want replica.TicketState) {
	p.l.t.Helper()
	d := p.open("notes")
	if got, err := d.TicketState(p.l.ctx); got != want || err != nil {
		p.l.t.Fatalf("the ticket is %q, %v; want %q", got, err, want)
	}
	why := map[replica.TicketState]error{replica.TicketPending: replica.ErrRolePending, replica.TicketRefused: replica.ErrRedeemed}[want]
	_, err := d.Update(p.l.ctx, func(tx *crdt.Tx) error { tx.Counter("n").Add(1); return nil })
	if !errors.Is(err, why) || why != nil && !errors.Is(err, crdt.ErrRole) {
		p.l.t.Fatalf("edit: got %v, want %v", err, why)
	}
}

// The joiner follows at once, and writes as soon as the owner is back, however long the pauses
// have grown. A role that is taken away then stays away.
func TestPendingRole(t *testing.T) {
	whileAway(t, func(a *absence) {
		p := a.join(3)
		edit(a.t, a.member.open("notes"), set("k", 1))
		within(a.t, time.Second, a.member.open("notes"), p.open("notes"))
		p.leave()
		p = a.person(3, replica.Options{Store: p.store})
		time.Sleep(30 * time.Minute) // of virtual time
		p.wantTicket(replica.TicketPending)
		a.back()
		a.meetOwner(p)
		p.wantTicket(replica.TicketSettled)
		a.connect(a.owner, a.member, p)
		within(a.t, time.Minute, a.owner.open("notes"), a.member.open("notes"), p.open("notes"))

		edit(a.t, a.owner.open("notes"), func(tx *crdt.Tx) { tx.Grant(authorOf(3), commit.None) })
		within(a.t, time.Minute, a.owner.open("notes"), p.open("notes"))
		a.owner.leave()
		if _, err := p.Join(a.ctx, a.ticket, ""); err != nil {
			a.t.Fatal(err)
		}
		a.back()
		a.meetOwner(p)
		p.wantTicket(replica.TicketRefused)
	})
}

// Of two who wait with one ticket only the first gets the role. The other needs a new one.
func TestPendingTwice(t *testing.T) {
	whileAway(t, func(a *absence) {
		first, second := a.join(3), a.join(4)
		a.back()
		a.meetOwner(first)
		a.meetOwner(second)
		first.wantTicket(replica.TicketSettled)
		second.leave()
		second = a.person(4, replica.Options{Store: second.store})
		second.wantTicket(replica.TicketRefused)
		if _, err := second.Join(a.ctx, share(a.t, a.lab, a.owner.open("notes"), commit.Write), ""); err != nil {
			a.t.Fatal(err)
		}
		second.wantTicket(replica.TicketSettled)
	})
}

// Waiting does not make a ticket last longer.
func TestPendingExpires(t *testing.T) {
	whileAway(t, func(a *absence) {
		p := a.join(3)
		p.leave()
		a.member.leave()
		time.Sleep(replica.TicketLife) // of virtual time
		a.ctx = a.t.Context()
		p = a.person(3, replica.Options{Store: p.store})
		a.back()
		a.meetOwner(p)
		p.wantTicket(replica.TicketRefused)
	})
}

// Any manager can end the wait by granting the role.
func TestPendingGranted(t *testing.T) {
	whileAway(t, func(a *absence) {
		p := a.join(3)
		edit(a.t, a.member.open("notes"), func(tx *crdt.Tx) { tx.Grant(authorOf(3), commit.Write) })
		within(a.t, time.Second, a.member.open("notes"), p.open("notes"))
		p.wantTicket(replica.TicketSettled)
	})
}

// The ticket goes with the document, on either side.
func TestPendingForgotten(t *testing.T) {
	whileAway(t, func(a *absence) {
		p, q := a.join(3), a.join(4)
		if err := p.Forget(a.ctx, "notes"); err != nil || left(a.t, p.store) != 0 {
			a.t.Errorf("got %v, and %d keys", err, left(a.t, p.store))
		}
		a.back()
		if err := a.owner.Forget(a.ctx, "notes"); err != nil {
			a.t.Fatal(err)
		}
		a.meetOwner(q)
		time.Sleep(time.Minute) // of virtual time: the owner does not come into the topic
		q.wantTicket(replica.TicketRefused)
	})
}
