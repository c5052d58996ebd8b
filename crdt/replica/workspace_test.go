package replica_test

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// office is Ann's workspace "acme" with her document "plan". Bob and Cem have joined it.
type office struct {
	*lab
	ann, bob, cem *person
	key           replica.RecoveryKey
}

func inOffice(t *testing.T, bob, cem commit.Role, f func(t *testing.T, o *office)) {
	inLab(t, func(l *lab) {
		o := &office{lab: l, key: replica.NewRecoveryKey()}
		o.ann, o.bob, o.cem = l.trio()
		must.Get(o.ann.CreateWorkspace(l.ctx, "acme", replica.PrivateOptions{Recovery: o.key.Card()}))
		o.ann.add("plan")
		o.admit(o.bob, bob)
		o.admit(o.cem, cem)
		l.connect(o.ann, o.bob, o.cem)
		settle()
		f(l.t, o)
	})
}

func (o *office) admit(p *person, role commit.Role) {
	must.Get(p.Join(o.ctx, pastedTicket(o.ann.acme().Index().Share(o.ctx, role)), "acme"))
}

// CreateWorkspace creates the earlier kind, whose members own their documents. It has every state of a new one, which
// follows from it by OwnNewDocs, and also the removals that wait for the recovery key.
func (p *person) CreateWorkspace(ctx context.Context, name string, o replica.PrivateOptions) (*replica.Workspace, error) {
	return p.CreateEarlierWorkspace(ctx, name, o)
}

func (p *person) acme() *replica.Workspace { return must.Get(p.Workspace(p.l.ctx, "acme")) }

func (p *person) add(name string) *replica.Doc {
	d := must.Get(p.acme().Create(p.l.ctx, name))
	edit(p.l.t, d, set("v", 1))
	return d
}

func (p *person) dismiss(who *person, key *replica.RecoveryKey) {
	p.l.t.Helper()
	_, _, err := p.acme().Remove(p.l.ctx, who.Author(), replica.WorkspaceRemoveOptions{Key: key})
	p.l.expect("remove", err, nil)
}

func needsOf(pending []replica.PendingDoc) (text string) {
	for _, d := range pending {
		text += fmt.Sprintf("%s:%s ", d.Name, d.Need)
	}
	return text
}

func (p *person) hasPending(want string) {
	p.l.t.Helper()
	if got := needsOf(must.Get(p.acme().Pending(p.l.ctx))); got != want {
		p.l.t.Errorf("pending: %q, want %q", got, want)
	}
}

func tryEdit(d *replica.Doc) error {
	return failure(d.Update(context.Background(), func(tx *crdt.Tx) error { tx.Set("v", 2); return nil }))
}

// carry takes one document to another person, without the network.
func (p *person) carry(name string, to *person) *replica.Doc {
	from := p.open(name)
	return must.Get(to.Restore(p.l.ctx, from, replica.RestoreOptions{Name: from.Name()}))
}

func offline(people ...*person) {
	for _, p := range people {
		p.SetOnline(false)
	}
}

func TestWorkspaceSharesPresentAndFutureDocuments(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		notes := o.bob.add("notes")
		shows(t, must.Get(o.cem.acme().Open(o.ctx, notes.ID().String())), "map[v:1]")
		hasRoles(t, o.cem.open("acme/plan"), commit.Owner, commit.Write, commit.Read)
		refuses(t, "a reader's document", failure(o.cem.acme().Create(o.ctx, "")), crdt.ErrRole)
		refuses(t, "a taken name", failure(o.bob.acme().Create(o.ctx, "plan")), replica.ErrName)
		refuses(t, "a guest", failure(notes.InviteCard(o.ctx, deviceOf(9, 9), commit.Read)), replica.ErrInWorkspace)
		refuses(t, "a ticket", failure(notes.Share(o.ctx, commit.Read)), replica.ErrInWorkspace)

		settle()
		next, stop := iter.Pull2(o.cem.acme().Watch(o.ctx))
		defer stop()
		next()
		edit(t, notes, set("v", 2))
		if d, err, _ := next(); err != nil || d.Name != "notes" {
			t.Errorf("the watch yields %v, %v", d, err)
		}

		o.expect("forget", o.cem.acme().Forget(o.ctx), nil)
		settle()
		if n := len(o.cem.Docs()); n != 0 {
			t.Errorf("%d documents are left", n)
		}
	})
}

func TestWorkspaceRemovesACreatorWithTheKey(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		phone := o.person(4, replica.Options{})
		link(o.lab, o.bob, phone)
		notes := o.bob.add("notes")
		spare := pastedTicket(o.ann.acme().Index().Share(o.ctx, commit.Write))
		settle()
		hasRoles(t, phone.open("acme/plan"), commit.Owner, commit.Write, commit.Write, commit.Write)

		o.ann.dismiss(o.bob, nil)
		settle()
		o.cem.hasPending("notes:recovery-key ")
		refuses(t, "an edit that Bob could read", tryEdit(o.cem.open("acme/notes")), replica.ErrHeld)
		refuses(t, "Bob's edit", tryEdit(notes), replica.ErrRemoved)
		refuses(t, "an open ticket", failure(o.bob.Join(o.ctx, spare, "")), replica.ErrRedeemed)
		o.expect("presence", o.cem.open("acme/notes").SetPresence(o.ctx, "tab", []byte("1")), nil)
		time.Sleep(time.Second) // of virtual time
		for list := range notes.Presences(o.ctx) {
			if len(list) > 0 {
				t.Errorf("Bob sees %v", list)
			}
			break
		}

		refuses(t, "another key", failure(o.ann.acme().Settle(o.ctx, replica.SettleOptions{Key: new(replica.NewRecoveryKey())})), replica.ErrRecoveryKey)
		o.ann.dismiss(o.bob, &o.key)
		o.ann.hasPending("")
		for _, name := range []string{"acme/plan", "acme/notes"} {
			o.expect("edit", tryEdit(o.cem.open(name)), nil)
			shows(t, o.cem.carry(name, o.bob), "map[v:1]")
			shows(t, o.cem.carry(name, phone), "map[v:1]")
		}

		o.admit(o.bob, commit.Write)
		settle()
		shows(t, notes, "map[v:2]")
		o.expect("an edit after a new invitation", tryEdit(notes), nil)
		phone.isLinkedWith(2, 4)
	})
}

// Bob drops the index, and so asks for his document as if nothing had happened.
func TestWorkspaceServesNoRemovedCreator(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		notes := o.bob.add("notes")
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		o.expect("add keeper", o.ann.acme().Index().AddKeeper(o.ctx, keeper.address()), nil)
		settle()
		offline(o.bob)
		o.expect("forget", o.bob.acme().ForgetIndex(o.ctx), nil)
		o.expect("edit", tryEdit(o.cem.open("acme/notes")), nil)
		o.ann.dismiss(o.bob, nil)
		settle()

		keeper = o.keeperFor(keeper.quit(), replica.KeepOptions{}, o.ann)
		o.bob.SetOnline(true)
		o.connect(o.ann, o.bob, o.cem, keeper)
		refuses(t, "Bob's sync", notes.Sync(o.ctx), replica.ErrUnreachable)
		settle()
		shows(t, notes, "map[v:1]")
	})
}

func TestWorkspaceRemovalReachesALateDocument(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		offline(o.cem)
		o.ann.dismiss(o.bob, nil)
		late := o.cem.add("late")
		o.ann.carry("acme", o.cem)
		refuses(t, "Ann's document", tryEdit(o.cem.open("acme/plan")), replica.ErrHeld)
		o.expect("Cem's own document", tryEdit(late), nil)
		shows(t, o.cem.carry("acme/late", o.bob), "map[v:1]")
	})
}

func TestWorkspaceManagerWithAnOldIndexGrantsNothing(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		offline(o.cem)
		o.ann.dismiss(o.bob, nil)
		plan := o.ann.carry("acme/plan", o.cem)
		settle()
		o.cem.hasPending("plan:index ")
		hasRoles(t, plan, commit.Owner, commit.None, commit.Manage)
	})
}

func TestWorkspaceIsForcedPastALostChange(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		offline(o.cem)
		must.Get(o.cem.acme().Index().InviteCard(o.ctx, deviceOf(4, 4), commit.Read))
		settle()
		plan := o.cem.carry("acme/plan", o.ann)
		must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{Key: &o.key}))
		o.ann.hasPending("plan:index ")
		must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{Key: &o.key, Force: true}))
		hasRoles(t, plan, commit.Owner, commit.Write, commit.Manage, commit.None)
		o.expect("edit", tryEdit(o.bob.open("acme/plan")), nil)
	})
}

func TestWorkspaceRemovalGoesOnAfterACrash(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		o.ann.add("other")
		settle()
		offline(o.cem)
		edit(t, o.bob.open("acme/plan"), set("v", "Bob's"))
		settle()

		// Only the index gets the removal, since this replica does not run.
		store := o.ann.quit()
		halfway := &person{l: o.lab, Replica: must.Get(replica.Open(o.ctx, replica.Options{Key: keyOf(1), Store: store}))}
		must.Get(halfway.acme().Index().Remove(o.ctx, o.bob.Author(), replica.RemoveOptions{}))
		halfway.hasPending("other:manager plan:manager ")
		halfway.carry("acme", o.cem)
		halfway.Close()
		settle()
		o.cem.hasPending("") // its revocation lacks Bob's edit, which Ann repeats

		ann := o.person(1, replica.Options{Store: store})
		o.cem.SetOnline(true)
		o.connect(ann, o.cem)
		settle()
		o.cem.hasPending("")
		shows(t, o.cem.open("acme/plan"), "map[v:Bob's]")
	})
}

func TestWorkspaceIgnoresForgedEntries(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		diary := must.Get(o.ann.CreatePrivate(o.ctx, "diary", replica.PrivateOptions{Recovery: o.key.Card()}))
		bait := must.Get(o.bob.CreatePrivate(o.ctx, "", replica.PrivateOptions{Recovery: o.key.Card(), Members: []commit.Grant{{Card: o.ann.Card(), Role: commit.Write}}}))
		plan := o.bob.open("acme/plan").ID()
		o.bob.forge(func(tx *crdt.Tx) {
			docs := tx.Map("docs")
			for name, id := range map[string]commit.ID{"diary": diary.ID(), "bait": bait.ID(), "lost": {1}} {
				docs.Map(id.String()).Set("name", name)
			}
			docs.Set("junk", 1)
			docs.Remove(plan.String())
		})
		settle()

		hasRoles(t, diary, commit.Owner, commit.None, commit.None)
		refuses(t, "a foreign document", failure(o.ann.acme().Open(o.ctx, "bait")), replica.ErrUnknown)
		refuses(t, "a lost document", failure(o.ann.acme().Open(o.ctx, "lost")), replica.ErrUnreachable)
		o.ann.hasPending("lost:fetch ")
		o.expect("unlist", o.ann.acme().Unlist(o.ctx, "lost"), nil)
		if docs := must.Get(o.ann.acme().Docs(o.ctx)); len(docs) != 1 || docs[0].Name != "plan" || o.ann.has(bait) != nil {
			t.Errorf("the workspace lists %v, or has kept the bait", docs)
		}
	})
}

func TestWorkspaceTravelsThroughAKeeper(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		o.expect("add keeper", o.ann.acme().Index().AddKeeper(o.ctx, keeper.address()), nil)
		o.expect("wait", o.ann.acme().WaitKept(o.ctx), nil)
		settle()
		o.ann.quit()
		offline(o.cem)
		notes := o.bob.add("notes")
		o.expect("wait", notes.WaitKept(o.ctx), nil)
		shows(t, keeper.has(notes), "map[]")
		o.bob.quit()
		o.cem.SetOnline(true)
		shows(t, o.cem.open("acme/notes"), "map[v:1]")

		// Ann's new device has only the recovery key.
		offline(o.cem)
		heir := o.person(4, replica.Options{})
		terms := replica.RecoverOptions{Doc: o.cem.acme().Index().ID(), Name: "acme"}
		terms.From = append(terms.From, keeper.address())
		_, _, err := heir.Recover(o.ctx, o.key, terms)
		o.expect("recover", err, nil)
		heir.hasPending("")
		shows(t, heir.open("acme/notes"), "map[v:1]")
		hasRoles(t, heir.open("acme/plan"), commit.None, commit.Write, commit.Read, commit.Owner)

		settle()
		heir.dismiss(keeper, nil)
		keeper.expectKept(0)
	})
}

func TestWorkspaceOutlastsCompaction(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		fillPrivate(t, o.bob.add("notes"))
		fillPrivate(t, o.bob.acme().Index())
		settle()
		for _, name := range []string{"acme", "acme/notes"} {
			o.compactAll(o.ann.open(name), o.cem.open(name))
		}
		o.ann.dismiss(o.bob, nil)
		refuses(t, "an edit that Bob could read", tryEdit(o.ann.open("acme/notes")), replica.ErrHeld)
		must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{Key: &o.key}))
		fillPrivate(t, o.ann.open("acme/notes"))
		o.compactAll(o.ann.open("acme/notes"))

		dan := o.person(4, replica.Options{})
		o.admit(dan, commit.Write)
		o.expect("edit", tryEdit(dan.open("acme/notes")), nil)
		within(t, time.Minute, dan.open("acme/notes"), o.ann.open("acme/notes"))
	})
}

func TestWorkspaceDropsAnUnlinkedDevice(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		phone := o.person(4, replica.Options{})
		link(o.lab, o.ann, phone)
		notes := phone.add("notes")
		settle()
		u := must.Get(o.ann.Unlink(o.ctx, phone.Author()))
		if len(u.Remains) != 1 || u.Remains[0].ID() != notes.ID() {
			t.Errorf("the phone remains in %d documents, want its own", len(u.Remains))
		}
		o.ann.hasPending("notes:recovery-key ")
	})
}
