package replica_test

import (
	"bufio"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// inOwningOffice is inOffice for a workspace that owns its new documents.
func inOwningOffice(t *testing.T, bob, cem commit.Role, f func(t *testing.T, o *office)) {
	inOffice(t, bob, cem, func(t *testing.T, o *office) {
		must.Succeed(t, o.ann.acme().OwnNewDocs(o.ctx))
		settle()
		f(t, o)
	})
}

func TestOwnershipRemovesTheCreatorOf100PagesWithoutTheKey(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		var pages []string
		for i := range 100 {
			pages = append(pages, o.bob.add(fmt.Sprint("page", i)).ID().String())
		}
		settle()

		began := time.Now()
		o.ann.dismiss(o.bob, nil)
		o.ann.hasPending("")
		within(t, time.Second, o.ann.open("acme"), o.cem.open("acme"))
		for _, page := range pages {
			shows(t, o.cem.open(page), "map[v:1]")
			o.expect("Cem's edit", tryEdit(o.cem.open(page)), nil)
			o.expect("Ann's edit", tryEdit(o.ann.open(page)), nil)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("all pages were edited after %v", took)
		}

		settle()
		for _, page := range pages { // even with all blocks
			shows(t, o.cem.carry(page, o.bob), "map[v:1]")
		}
	})
}

func TestOwnershipIsTheOwnersChoice(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		refuses(t, "a manager's choice", o.cem.acme().OwnNewDocs(o.ctx), crdt.ErrRole)
		offline(o.bob)
		must.Succeed(t, o.ann.acme().OwnNewDocs(o.ctx))
		unaware := o.bob.add("unaware")
		o.bob.SetOnline(true)
		settle()
		must.Get(o.bob.acme().Copy(o.ctx, unaware, "copy"))
		settle()
		if got := must.Get(o.ann.acme().Ownership(o.ctx)); !got.OwnsNew || namesOf(got.Owned) != "unaware" {
			t.Errorf("the ownership is %v", got)
		}

		o.cem.dismiss(o.bob, nil)
		o.cem.hasPending("unaware:recovery-key ")
		shows(t, o.cem.open("acme/copy"), "map[v:1]")
	})
}

func TestOwnershipUnlinksAPhone(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		phone := o.person(4, replica.Options{})
		link(o.lab, o.ann, phone)
		phone.add("notes")
		settle()
		if u := must.Get(o.ann.Unlink(o.ctx, phone.Author())); len(u.Remains) > 0 {
			t.Errorf("the phone remains in %d documents", len(u.Remains))
		}
		o.expect("edit", tryEdit(o.ann.open("acme/notes")), nil)
		shows(t, o.ann.carry("acme/notes", phone), "map[v:1]")
	})
}

// Jazz could not demote an admin (garden-co/classic-jazz#1235).
func TestOwnershipDemotesAManager(t *testing.T) {
	inOwningOffice(t, commit.Manage, commit.Write, func(t *testing.T, o *office) {
		notes := o.bob.add("notes")
		settle()
		offline(o.bob)
		o.bob.add("unsent")
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.bob.SetOnline(true)
		settle()
		hasRoles(t, notes, commit.Owner, commit.Read, commit.Write)
		o.ann.hasPending("")
		o.bob.hasPending(":copy ")
	})
}

func TestOwnershipReportsAPageThatOnlyAReaderHas(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		offline(o.ann)
		o.bob.add("notes")
		settle()
		offline(o.bob)
		o.ann.dismiss(o.bob, nil)
		o.ann.SetOnline(true)
		settle()
		o.ann.hasPending("")
		o.cem.hasPending(":copy ")
	})
}

// In Matrix, a room's last admin can leave it without one (matrix-org/matrix-spec#165), and an admin who is invited again
// has the old power (element-hq/element-web#26242).
func TestOwnershipOutlastsACreatorWhoLeaves(t *testing.T) {
	inOwningOffice(t, commit.Manage, commit.Write, func(t *testing.T, o *office) {
		o.bob.add("notes")
		if left := o.bob.resign(); len(left.Owned) > 0 {
			t.Errorf("Bob has left with %v", left)
		}
		settle()
		o.cem.hasPending("")
		o.expect("edit", tryEdit(o.cem.open("acme/notes")), nil)

		o.admit(o.bob, commit.Read)
		settle()
		hasRoles(t, o.bob.open("acme/notes"), commit.Owner, commit.Read, commit.Write)
	})
}

// In localfirst/auth, the guest of a member who was being removed kept the keys (local-first-web/auth#33).
func TestOwnershipRevokesTheGuestOfARemovedCreator(t *testing.T) {
	inOwningOffice(t, commit.Manage, commit.Write, func(t *testing.T, o *office) {
		offline(o.ann)
		o.ann.dismiss(o.bob, nil)
		dan := o.person(4, replica.Options{})
		must.Get(dan.Join(o.ctx, pastedTicket(o.bob.acme().Index().Share(o.ctx, commit.Write)), "acme"))
		o.bob.add("notes")
		settle()
		o.ann.SetOnline(true)
		settle()

		o.ann.hasPending("")
		hasRoles(t, o.ann.open("acme/notes"), commit.Owner, commit.None, commit.Write, commit.None)
		o.expect("edit", tryEdit(o.cem.open("acme/notes")), nil)
		shows(t, o.cem.carry("acme/notes", dan), "map[v:1]")
	})
}

// In Anytype, an heir could invite nobody, and the former owner could not return (anyproto/anytype-ts#2338).
func TestOwnershipPassesToAnHeir(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		o.bob.add("before")
		settle()
		_, _, err := o.cem.acme().TakeOver(o.ctx, o.ann.Author(), o.key)
		must.Succeed(t, err)
		settle()
		o.bob.add("after")
		o.cem.dismiss(o.bob, nil)
		o.cem.hasPending("")

		must.Get(o.ann.Join(o.ctx, pastedTicket(o.cem.acme().Index().Share(o.ctx, commit.Write)), "acme"))
		settle()
		for _, name := range []string{"acme/before", "acme/after"} {
			hasRoles(t, o.ann.open(name), commit.Write, commit.None, commit.Owner)
			o.expect("edit", tryEdit(o.ann.open(name)), nil)
		}
	})
}

func TestOwnershipHoldsAWritersPageUntilAManagerReturns(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		offline(o.cem)
		notes := o.cem.add("notes")
		o.ann.dismiss(o.bob, nil)
		o.ann.carry("acme", o.cem)
		refuses(t, "an edit that Bob could read", tryEdit(notes), replica.ErrHeld)

		o.cem.SetOnline(true)
		settle()
		o.expect("edit", tryEdit(notes), nil)
		shows(t, o.cem.carry("acme/notes", o.bob), "map[v:1]")
	})
}

func TestOwnershipOutlastsCompactionForALaterManager(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		fillPrivate(t, o.bob.add("notes"))
		settle()
		o.compactAll(o.ann.open("acme/notes"))
		dan := o.person(4, replica.Options{})
		o.admit(dan, commit.Manage)
		settle()

		offline(o.ann)
		dan.dismiss(o.bob, nil)
		dan.hasPending("")
		o.expect("edit", tryEdit(dan.open("acme/notes")), nil)
	})
}

// News has no such mark.
func TestOwnershipSendsNoFirstCommitAsNews(t *testing.T) {
	inOwningOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		var heard sync.Map // has the CIDs of commits
		o.cem.quit()
		listener := &person{l: o.lab, host: o.host(3)}
		listener.host.SetStreamHandler(wire.PrivateProtocol, func(s network.Stream) {
			defer s.Reset()
			in := bufio.NewReader(s)
			if kind, _ := in.ReadByte(); wire.Kind(kind) != wire.Feed {
				return
			}
			for frame, err := wire.ReadFeed(in); err == nil; frame, err = wire.ReadFeed(in) {
				news, _ := frame.(wire.News)
				for _, b := range news.Blocks {
					heard.Store(b.Cid(), true)
				}
			}
		})
		o.connect(listener, o.ann)
		settle()

		notes := o.bob.add("notes")
		settle()
		edit(t, notes, set("v", 2))
		settle()
		_, first := heard.Load(notes.ID().Cid())
		_, last := heard.Load(must.Get(notes.Heads(o.ctx))[0].Cid())
		if first || !last {
			t.Errorf("the news had the first commit: %t, and the last: %t", first, last)
		}
	})
}
