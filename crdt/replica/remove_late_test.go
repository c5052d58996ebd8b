package replica_test

import (
	"fmt"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func (p *person) hasLateWork(want string) []replica.LateWork {
	p.l.t.Helper()
	late := must.Get(p.acme().LateWork(p.l.ctx))
	got := ""
	for _, w := range late {
		got += fmt.Sprintf("%s:%d ", w.Doc.Name, len(w.Edits))
	}
	if got != want {
		p.l.t.Errorf("the late work is %q, want %q", got, want)
	}
	return late
}

func write(at int, text string) func(*crdt.Tx) {
	return func(tx *crdt.Tx) { tx.Text("text").Insert(at, text) }
}

// workApart has Bob write in a document, and Cem inside that, while Ann is away. She returns once both have gone.
func (o *office) workApart(doc string) {
	offline(o.ann)
	edit(o.t, o.bob.open(doc), write(0, "Bob's chapter"))
	settle()
	edit(o.t, o.cem.open(doc), write(6, "good "))
	offline(o.bob, o.cem)
	o.ann.SetOnline(true)
}

func (p *person) reads(doc, want string) {
	p.l.t.Helper()
	if got, _ := view(p.l.t, p.open(doc))["text"].(string); got != want {
		p.l.t.Errorf("%s has the text %q, want %q", doc, got, want)
	}
}

func TestLateWorkStaysUntilItIsCut(t *testing.T) {
	for _, role := range []commit.Role{commit.None, commit.Read} {
		for _, kind := range []string{"single", "owned by the workspace", "owned by its creator"} {
			t.Run(fmt.Sprint(role, ", ", kind), func(t *testing.T) {
				inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) { testLateWork(t, o, role, kind) })
			})
		}
	}
}

func testLateWork(t *testing.T, o *office, role commit.Role, kind string) {
	root, doc := o.ann.acme().Index(), "acme/notes"
	switch kind {
	case "single":
		root = o.ann.found(grantTo(2, commit.Write), grantTo(3, commit.Write))
		doc = root.ID().String()
		o.bob.copyOf(root)
		o.cem.copyOf(root)
	case "owned by the workspace":
		must.Succeed(t, o.ann.acme().OwnNewDocs(o.ctx))
		settle()
		fallthrough
	default:
		o.bob.add("notes")
	}
	settle()
	o.workApart(doc)
	root = o.ann.has(root)
	must.Get(root.SetRole(o.ctx, o.bob.Author(), role))
	must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{Key: &o.key}))

	o.cem.SetOnline(true)
	settle()
	o.ann.reads(doc, "Bob's good chapter")
	o.cem.reads(doc, "Bob's good chapter")
	late := must.Get(o.ann.open(doc).LateWork(o.ctx))
	if len(late) != 1 || late[0].Device != o.bob.Author() || len(late[0].Edits) != 1 || late[0].By[0] != o.cem.Author() {
		t.Fatalf("the remover is told of %+v", late)
	}

	// Those who have heard of it take nothing new.
	edit(t, o.bob.open(doc), write(0, "Too late: "))
	o.bob.SetOnline(true)
	settle()
	o.cem.reads(doc, "Bob's good chapter")
	if role == commit.None {
		o.bob.reads(doc, "Too late: Bob's chapter")
	}

	if kind == "single" {
		must.Get(root.Remove(o.ctx, o.bob.Author(), replica.RemoveOptions{Cut: late[0].Cut}))
	} else {
		o.ann.hasLateWork("notes:1 ")
		_, pending, err := o.ann.acme().Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{Cut: late[0].Cut, Key: &o.key})
		if err != nil || len(pending) > 0 {
			t.Fatalf("the cut leaves %v: %v", pending, err)
		}
		o.ann.hasLateWork("")
		if view(t, o.ann.open(doc))["v"] == nil {
			t.Error("the cut has discarded work that the removal had seen")
		}
	}
	settle()
	o.ann.reads(doc, "good ")
	o.cem.reads(doc, "good ")
}

// Readers see a change while it is written. The list of late work must not lag behind them.
func TestLateWorkIsListedAsSoonAsItIsRead(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		disk := &gated{Batching: o.ann.store}
		o.ann.stop()
		o.ann.store = disk
		o.ann.run(1, replica.Options{})
		o.workApart("acme/plan")
		o.ann.dismiss(o.bob, nil)
		settle()

		// Ann's writes pass one by one, up to that of the late work.
		gate := make(chan struct{})
		defer close(gate)
		o.cem.SetOnline(true)
		for writes := range 20 {
			disk.gate.Store(&gate)
			if writes > 0 {
				gate <- struct{}{}
			}
			settle()
			if view(t, o.ann.open("acme/plan"))["text"] == "Bob's good chapter" {
				break
			}
		}

		o.ann.reads("acme/plan", "Bob's good chapter")
		o.ann.hasLateWork("plan:1 ")
		if late := must.Get(o.ann.open("acme/plan").LateWork(o.ctx)); len(late) != 1 {
			t.Errorf("the document lists %v, want Bob's work", late)
		}
	})
}

func TestWorkspaceRemovalWithACutDiscardsLateWorkEverywhere(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		o.ann.add("spoilt")
		o.bob.add("his")
		settle()
		cut := must.Get(o.ann.open("acme/spoilt").Heads(o.ctx))
		edit(t, o.bob.open("acme/spoilt"), write(0, "a thief's"))
		edit(t, o.bob.open("acme/his"), write(0, "seen"))
		settle()
		o.workApart("acme/plan")

		w := o.ann.acme()
		_, _, err := w.Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{Cut: []commit.ID{{1}}})
		refuses(t, "an unknown commit", err, crdt.ErrMissing)
		hasRoles(t, w.Index(), commit.Owner, commit.Write)

		_, pending, err := w.Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{Cut: cut})
		if got := needsOf(pending); err != nil || got != "his:recovery-key " {
			t.Errorf("without the key the removal leaves %q: %v", got, err)
		}
		o.cem.SetOnline(true)
		settle()
		o.cem.reads("acme/spoilt", "")
		o.cem.reads("acme/plan", "good ")
		o.cem.reads("acme/his", "seen")
	})
}

func TestKeeperBringsTheWorkThatItHadConfirmed(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		o.expect("add keeper", o.ann.acme().Index().AddKeeper(o.ctx, keeper.address()), nil)
		o.expect("wait", o.ann.acme().WaitKept(o.ctx), nil)
		o.connect(keeper, o.bob)
		offline(o.ann, o.cem)
		edit(t, o.bob.open("acme/plan"), write(0, "confirmed"))
		o.expect("wait", o.bob.acme().WaitKept(o.ctx), nil)
		offline(o.bob, keeper)

		o.ann.SetOnline(true)
		o.ann.dismiss(o.bob, nil)
		keeper.SetOnline(true)
		settle()
		o.ann.reads("acme/plan", "confirmed")
		o.ann.hasLateWork("plan:1 ")
	})
}

func TestLateWorkCountsOnceWhenItsAuthorReturns(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		o.workApart("acme/plan")
		for _, role := range []commit.Role{commit.Read, commit.Write} {
			must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), role))
			o.cem.SetOnline(true)
			settle()
			o.ann.reads("acme/plan", "Bob's good chapter")
		}
		o.ann.hasLateWork("")
	})
}

func TestLateWorkOfAnUnlinkedDeviceStays(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		phone := o.person(4, replica.Options{})
		link(o.lab, o.ann, phone)
		o.connect(phone, o.cem)
		settle()
		offline(o.ann)
		edit(t, phone.open("acme/plan"), write(0, "on the train"))
		settle()
		offline(phone, o.bob, o.cem)

		o.ann.SetOnline(true)
		must.Get(o.ann.Unlink(o.ctx, phone.Author()))
		o.cem.SetOnline(true)
		settle()
		o.ann.reads("acme/plan", "on the train")
	})
}

func TestLatePurgeIsNotRepeated(t *testing.T) {
	inOffice(t, commit.Manage, commit.Write, func(t *testing.T, o *office) {
		plan := o.ann.open("acme/plan").ID().String()
		offline(o.ann)
		o.expect("delete", o.bob.acme().Delete(o.ctx, plan), nil)
		o.expect("purge", o.bob.acme().Purge(o.ctx, plan), nil)
		settle()
		offline(o.bob, o.cem)
		o.ann.SetOnline(true)
		o.ann.dismiss(o.bob, nil)

		o.cem.SetOnline(true)
		settle()
		must.Get(o.ann.acme().Restore(o.ctx, plan))
		settle()
		shows(t, o.cem.open("acme/plan"), "map[v:1]")
	})
}

func TestRecoveryCutsAWorkspace(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		heir := o.recoverAfter(func() { edit(t, o.ann.open("acme/plan"), write(0, "a thief's")) })
		o.connect(heir, o.cem)
		settle()
		heir.reads("acme/plan", "a thief's")

		terms := replica.RecoverOptions{Doc: heir.acme().Index().ID(), Lost: o.ann.Author()}
		terms.Cut = heir.hasLateWork("plan:1 ")[0].Cut
		_, _, err := heir.Recover(o.ctx, o.key, terms)
		o.expect("recover with a cut", err, nil)
		settle()
		shows(t, o.cem.open("acme/plan"), "map[v:1]")
	})
}
