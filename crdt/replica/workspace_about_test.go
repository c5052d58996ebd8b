package replica_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func namesOf(docs []replica.WorkspaceDoc) string {
	var names []string
	for _, d := range docs {
		names = append(names, d.Name)
	}
	return strings.Join(names, " ")
}

func (p *person) hasUndelivered(want string) {
	p.l.t.Helper()
	if got := namesOf(must.Get(p.acme().Delivery(p.l.ctx)).Undelivered); got != want {
		p.l.t.Errorf("undelivered: %q, want %q", got, want)
	}
}

// briefly returns a context that ends after half a minute of virtual time.
func (l *lab) briefly() context.Context {
	ctx, cancel := context.WithTimeout(l.ctx, 30*time.Second)
	l.ends = append(l.ends, cancel)
	return ctx
}

func TestWorkspaceIsDeliveredAsAWhole(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		o.keeper.quit()
		o.bob.hasUndelivered("")
		offline(o.ann, o.cem)
		notes := o.bob.add("notes")
		o.expect("edit", tryEdit(o.bob.open("acme/plan")), nil)
		o.bob.hasUndelivered("acme notes plan")
		refuses(t, "a delivery to nobody", o.bob.acme().WaitDelivered(o.briefly()), context.DeadlineExceeded)

		o.cem.SetOnline(true)
		o.expect("deliver", o.bob.acme().WaitDelivered(o.ctx), nil)
		offline(o.cem)
		shows(t, must.Get(o.cem.Lookup(notes.ID())), "map[v:1]")
		shows(t, o.cem.open("acme/plan"), "map[v:2]")
	})
}

func TestWorkspaceDeliversNoVoidEdit(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.bob)
		o.expect("edit", tryEdit(o.bob.open("acme/plan")), nil)
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.bob.SetOnline(true)
		time.Sleep(time.Minute) // of virtual time
		refuses(t, "the delivery of a void edit", o.bob.acme().WaitDelivered(o.ctx), crdt.ErrRole)
		o.bob.hasUndelivered("plan")
		o.cem.hasUndelivered("")
	})
}

func TestWorkspaceSharesItsTitle(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		hasTitle := func(want string) {
			t.Helper()
			moment()
			if got := must.Get(o.cem.acme().Title(o.ctx)); got != want {
				t.Errorf("the title is %q, want %q", got, want)
			}
		}
		o.expect("set", o.bob.acme().SetTitle(o.ctx, "CI/CD team"), nil)
		hasTitle("CI/CD team")
		refuses(t, "a reader's title", o.cem.acme().SetTitle(o.ctx, "Mine"), crdt.ErrRole)
		refuses(t, "two lines", o.bob.acme().SetTitle(o.ctx, "a\nb"), replica.ErrName)
		o.bob.forge(set("$p2pnode.title", "\x1b[2J"))
		hasTitle("")
	})
}

func TestWorkspaceRemembersAFormerCreator(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		phone := o.hire(4)
		link(o.lab, o.bob, phone)
		created := time.Now()
		fillPrivate(t, phone.add("notes"))
		bob := o.bob.Card().Person
		edit(t, o.bob.acme().Index(), func(tx *crdt.Tx) { tx.Map("$p2pnode.names").Set(bob.String(), "Bob") })
		moment()
		o.ann.dismiss(o.bob, &o.key)
		o.compactAll(o.ann.open("acme/notes"))

		c := must.Get(o.ann.acme().Creator(o.ctx, "notes"))
		if c.Device != phone.Author() || c.Person != bob || c.Time.Sub(created).Abs() > time.Second {
			t.Errorf("the creation is %v", c)
		}
		former := must.Get(o.ann.acme().FormerMembers(o.ctx))
		if len(former) != 1 || fmt.Sprint(former[0].Person, former[0].Name, len(former[0].Devices)) != fmt.Sprint(bob, "Bob", 2) {
			t.Errorf("the former members are %v", former)
		}

		o.admit(o.bob, commit.Read)
		if former := must.Get(o.ann.acme().FormerMembers(o.ctx)); len(former) > 0 {
			t.Errorf("after Bob's return, the former members are %v", former)
		}
	})
}
