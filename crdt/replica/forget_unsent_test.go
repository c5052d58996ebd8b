package replica_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// isUnsent checks the documents that an error names.
func isUnsent(t *testing.T, err error, want string) {
	t.Helper()
	if unsent, ok := errors.AsType[*replica.UnsentError](err); !ok || namesOf(unsent.Docs) != want {
		t.Fatalf("got %v, want an UnsentError for %s", err, want)
	}
}

func TestForgetIfSentDeliversAWorkspaceFirst(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.bob, o.cem)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		isUnsent(t, o.bob.acme().ForgetIfSent(o.ctx), "plan")
		isUnsent(t, o.bob.ForgetIfSent(o.ctx, "acme/plan"), "plan")
		refuses(t, "the index alone", o.bob.ForgetIfSent(o.ctx, "acme"), replica.ErrHasDocs)
		o.expect("forget offline, without own edits", o.cem.acme().ForgetIfSent(o.ctx), nil)

		online(o.bob)
		o.bob.add("notes")
		o.expect("forget", o.bob.acme().ForgetIfSent(o.ctx), nil)
		shows(t, o.ann.open("acme/plan"), "map[v:Bob's]")
		shows(t, o.ann.open("acme/notes"), "map[v:1]")
	})
}

func TestForgetIfSentRemembersADelivery(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		time.Sleep(time.Minute) // of virtual time
		offline(o.bob)
		o.expect("forget", o.bob.acme().ForgetIfSent(o.ctx), nil)
	})
}

func TestForgetIfSentKeepsASparedPage(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.ann)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		time.Sleep(time.Minute) // of virtual time
		o.ann.discard("plan")
		o.expect("purge", o.ann.acme().Purge(o.ctx, "plan"), nil)
		online(o.ann)
		offline(o.bob)
		isUnsent(t, o.bob.acme().ForgetIfSent(o.ctx), "plan")
	})
}

func TestForgetIfSentAfterARemoval(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		offline(o.bob)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		o.ann.dismiss(o.bob, nil)
		online(o.bob)
		o.expect("forget", o.bob.acme().ForgetIfSent(o.ctx), nil)
	})
}

func TestForgetIfSentOfAPrivateDocument(t *testing.T) {
	inLab(t, func(l *lab) {
		hasFile := true
		ann := l.person(1, replica.Options{HasUnsent: func(context.Context, *replica.Doc) bool { return hasFile }})
		bob := l.person(2, replica.Options{})
		l.connect(ann, bob)
		o := replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}
		edit(l.t, must.Get(ann.CreatePrivate(l.ctx, "diary", o)), set("v", 1))
		l.expect("forget what nobody else has", ann.ForgetIfSent(l.ctx, "diary"), nil)

		notes := must.Get(ann.CreatePrivate(l.ctx, "notes", o))
		must.Get(bob.Join(l.ctx, must.Get(notes.InviteCard(l.ctx, bob.Card(), commit.Read)), "notes"))
		isUnsent(l.t, ann.ForgetIfSent(l.ctx, "notes"), "notes")

		hasFile = false
		offline(bob)
		edit(l.t, notes, set("v", 2))
		isUnsent(l.t, ann.ForgetIfSent(l.ctx, "notes"), "notes")

		online(bob)
		edit(l.t, notes, set("v", 3))
		l.expect("forget", ann.ForgetIfSent(l.ctx, "notes"), nil)
		shows(l.t, bob.open("notes"), "map[v:3]")
	})
}

func TestForgetIfSentOfAPublicDocument(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		l.connect(ann, bob)
		edit(l.t, ann.create("diary"), set("v", 1))
		l.expect("forget what has no other member", ann.ForgetIfSent(l.ctx, "diary"), nil)

		absent := bob.create("absent").ID().String()
		offline(bob)
		opened := make(chan error, 1)
		go func() { opened <- failure(ann.Open(l.briefly(), absent)) }()
		synctest.Wait()
		l.expect("forget what has not arrived", ann.ForgetIfSent(l.ctx, absent), nil)
		if err := <-opened; err == nil {
			l.t.Error("a forgotten document has opened")
		}
		online(bob)

		notes := ann.create("notes", writer(2))
		edit(l.t, notes, set("v", 1))
		isUnsent(l.t, ann.ForgetIfSent(l.ctx, "notes"), "notes")

		bobs := bob.open(notes.ID().String())
		within(l.t, time.Minute, notes, bobs)
		edit(l.t, bobs, set("v", 2))
		within(l.t, time.Minute, notes, bobs)
		l.expect("forget after Bob's edit", ann.ForgetIfSent(l.ctx, "notes"), nil)
	})
}
