package replica_test

import (
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func link(l *lab, old, fresh *person) {
	l.t.Helper()
	if err := fresh.JoinLink(l.ctx, pastedTicket(old.Link(l.ctx, "old")), "new"); err != nil {
		l.t.Fatal(err)
	}
}

// settle lets enough virtual time pass for a comparison and a retry.
func settle() { time.Sleep(3 * time.Minute) }

// has returns a person's copy of a document, or nil.
func (p *person) has(d *replica.Doc) *replica.Doc {
	docs := p.Docs()
	if i := slices.IndexFunc(docs, func(c *replica.Doc) bool { return c.ID() == d.ID() }); i >= 0 {
		return docs[i]
	}
	return nil
}

func (p *person) isLinkedWith(want ...byte) {
	p.l.t.Helper()
	var got []crdt.Device
	for _, x := range must.Get(p.Linked(p.l.ctx)) {
		got = append(got, crdt.Device{Grant: commit.Grant{Card: commit.Card{Device: x.Device}}})
	}
	areDevices(p.l.t, "linked", got, want...)
}

func TestDocumentsFollowALink(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, _ := l.trio()
		o := replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}
		present, theirs := must.Get(laptop.CreatePrivate(l.ctx, "notes", o)), must.Get(phone.CreatePrivate(l.ctx, "notes", o))
		laptop.create("version 1")
		edit(l.t, present, set("title", "Trip"))
		link(l, laptop, phone)
		if len(phone.Docs()) != 2 || phone.Card().Person != laptop.Card().Person {
			l.t.Fatalf("JoinLink left %d documents, want 2, or another person", len(phone.Docs()))
		}
		shows(l.t, phone.has(present), "map[title:Trip]")

		l.disconnect(laptop, phone)
		future := must.Get(phone.CreatePrivate(l.ctx, "later", o))
		settle()
		l.connect(laptop, phone)
		settle()
		hasRoles(l.t, present, commit.Owner, commit.Manage)
		hasRoles(l.t, laptop.has(theirs), commit.Manage, commit.Owner)
		within(l.t, time.Second, future, laptop.open("later"))

		if err := laptop.Forget(l.ctx, "later"); err != nil {
			l.t.Fatal(err)
		}
		laptop.stop()
		laptop.host.Close()
		laptop = l.person(1, replica.Options{Store: laptop.store})
		l.connect(laptop, phone)
		before := heads(l.t, phone.Indexes()[0])
		settle()
		laptop.isLinkedWith(1, 2)
		if len(laptop.Docs()) != 3 || !slices.Equal(before, heads(l.t, phone.Indexes()[0])) {
			l.t.Errorf("after a restart there are %d documents, want 3, or the idle index has grown", len(laptop.Docs()))
		}
	})
}

func TestRemovingAPersonRemovesLinkedDevices(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, laptop, phone := l.trio()
		writes, before, reads := ann.found(), ann.found(), ann.found()
		must.Get(phone.Join(l.ctx, must.Get(before.Share(l.ctx, commit.Write)), "")) // under its former person
		link(l, laptop, phone)
		must.Get(laptop.Join(l.ctx, must.Get(writes.Share(l.ctx, commit.Write)), ""))
		must.Get(laptop.Join(l.ctx, must.Get(reads.Share(l.ctx, commit.Read)), ""))
		settle()
		hasRoles(l.t, reads, commit.Owner, commit.Read, commit.None)
		must.Get(reads.AddDevice(l.ctx, phone.Card()))
		settle()
		if len(laptop.Docs()) != 3 || len(phone.Docs()) != 3 {
			l.t.Fatalf("the devices have %d and %d documents, want 3", len(laptop.Docs()), len(phone.Docs()))
		}
		must.Get(writes.Remove(l.ctx, phone.Author(), replica.RemoveOptions{Device: true}))
		settle()
		hasRoles(l.t, writes, commit.Owner, commit.Write, commit.None) // the laptop has not added it again
		for _, d := range []*replica.Doc{before, reads} {
			areDevices(l.t, "removed", must.Get(d.Remove(l.ctx, phone.Author(), replica.RemoveOptions{})).Removed, 2, 3)
		}
	})
}

func TestUnlinkAndLinkAgain(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, ann := l.trio()
		own := laptop.found()
		shared := must.Get(laptop.Join(l.ctx, must.Get(ann.found().Share(l.ctx, commit.Write)), ""))
		link(l, laptop, phone)
		settle()
		u := must.Get(laptop.Unlink(l.ctx, phone.Author()))
		if !slices.Equal(u.Removed, []*replica.Doc{own}) || !slices.Equal(u.Remains, []*replica.Doc{shared}) {
			l.t.Errorf("Unlink: %+v", u)
		}
		later := laptop.found()
		settle()
		hasRoles(l.t, later, commit.Owner, commit.None)
		laptop.isLinkedWith(1)
		phone.isLinkedWith(2)
		if phone.Card().Person == laptop.Card().Person {
			l.t.Error("the unlinked device still claims the person")
		}
		link(l, laptop, phone)
		settle()
		edit(l.t, phone.has(own), set("by", "the phone"))
		within(l.t, time.Minute, own, phone.has(own))
		hasRoles(l.t, phone.has(later), commit.Owner, commit.Manage)
	})
}

// The first device owns the index, so the others leave it for a new one. The tablet is offline meanwhile.
func TestUnlinkTheFirstDevice(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, tablet := l.trio()
		link(l, laptop, phone)
		link(l, phone, tablet)
		tablets := tablet.found()
		settle()
		l.disconnect(laptop, phone, tablet)
		if u := must.Get(phone.Unlink(l.ctx, laptop.Author())); len(u.Remains) != 1 {
			l.t.Errorf("Unlink: %+v", u)
		}
		thief := l.person(4, replica.Options{})
		link(l, laptop, thief)
		later := phone.found()
		l.connect(phone, tablet)
		settle()
		l.connect(laptop, phone, tablet, thief)
		settle()
		tablet.isLinkedWith(2, 3)
		hasRoles(l.t, tablet.has(later), commit.None, commit.Owner, commit.Manage, commit.None)
		hasRoles(l.t, tablets, commit.None, commit.Manage, commit.Owner, commit.None)
	})
}

func TestLinkTickets(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, ann := l.trio()
		ticket := must.Get(laptop.Link(l.ctx, ""))
		refuses(l.t, "Join", failure(phone.Join(l.ctx, ticket, "")), replica.ErrTicket)
		refuses(l.t, "its issuer", laptop.JoinLink(l.ctx, ticket, ""), replica.ErrTicket)
		refuses(l.t, "a document's ticket", phone.JoinLink(l.ctx, must.Get(ann.found().Share(l.ctx, commit.Write)), ""), replica.ErrTicket)
		time.Sleep(replica.LinkLife + time.Second) // of virtual time
		refuses(l.t, "an old ticket", phone.JoinLink(l.ctx, ticket, ""), replica.ErrRedeemed)
		link(l, laptop, phone)
		refuses(l.t, "a second person", phone.JoinLink(l.ctx, must.Get(ann.Link(l.ctx, "")), ""), replica.ErrLinked)
		refuses(l.t, "a stranger", failure(phone.Unlink(l.ctx, ann.Author())), crdt.ErrMember)
		must.Get(phone.Unlink(l.ctx, phone.Author()))
		link(l, ann, phone)
		phone.isLinkedWith(2, 3)
	})
}
