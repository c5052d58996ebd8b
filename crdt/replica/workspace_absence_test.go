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

// recoverAfter gives a new device copies of the index and of "plan", lets Ann work, and recovers while everyone is away.
func (o *office) recoverAfter(work func()) (heir *person) {
	heir = o.person(4, replica.Options{})
	index := o.ann.carry("acme", heir)
	o.ann.carry("acme/plan", heir)
	work()
	settle()
	o.ann.quit()
	_, _, err := heir.Recover(o.ctx, o.key, replica.RecoverOptions{Doc: index.ID()})
	o.expect("recover", err, nil)
	settle()
	return heir
}

func (p *person) hasLostEdits(want int) {
	p.l.t.Helper()
	if got := len(must.Get(p.acme().Index().LostWork(p.l.ctx)).Edits); got != want {
		p.l.t.Errorf("%d edits are lost, want %d", got, want)
	}
}

func TestWorkspaceSyncsWithAMemberWhoMissedTheRecovery(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		heir := o.recoverAfter(func() { edit(t, o.ann.open("acme/plan"), set("v", 2)) })
		o.connect(heir, o.cem)
		time.Sleep(10 * time.Second) // of virtual time
		o.cem.hasPending("")
		heir.hasLostEdits(0)
		shows(t, heir.open("acme/plan"), "map[v:2]")
	})
}

func TestWorkspaceReappliesLostWorkInAllDocuments(t *testing.T) {
	for _, role := range []commit.Role{commit.Write, commit.Read} { // a reader sends no key, and lists no document
		inOffice(t, commit.Write, role, func(t *testing.T, o *office) {
			heir := o.recoverAfter(func() {
				o.ann.dismiss(o.bob, nil)
				o.ann.add("later")
				edit(t, o.ann.open("acme/plan"), set("v", 2))
			})
			offline(o.bob)
			o.connect(heir, o.cem)
			must.Get(heir.acme().Index().Reapply(o.ctx, replica.ReapplyOptions{Key: &o.key}))
			shows(t, heir.open("acme/plan"), "map[v:2]")
			heir.hasPending("")
			heir.hasLostEdits(0)

			settle()
			o.cem.hasPending("")
			shows(t, o.cem.open("acme/plan"), "map[v:2]")
			shows(t, o.cem.open("acme/later"), "map[v:1]")
			shows(t, heir.carry("acme/plan", o.bob), "map[v:1]")
		})
	}
}

func TestWorkspaceRecoveryKeepsLostEdits(t *testing.T) {
	for _, role := range []commit.Role{commit.Write, commit.Read} {
		inOffice(t, commit.Write, role, func(t *testing.T, o *office) {
			heir := o.recoverAfter(func() { edit(t, o.ann.open("acme/plan"), set("v", 2)) })
			offline(o.bob)
			o.connect(heir, o.cem)
			time.Sleep(time.Minute) // of virtual time
			for _, p := range []*person{heir, o.cem} {
				p.hasPending("")
				shows(t, p.open("acme/plan"), "map[v:2]")
			}
		})
	}
}

func TestWorkspaceReappliesNoWorkOfARemovedCreator(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		heir := o.recoverAfter(func() {})
		o.connect(heir, o.bob)
		settle()
		notes := o.bob.add("notes")
		settle()
		offline(o.bob)
		edit(t, notes, set("v", 2))
		must.Get(heir.acme().Index().Confirm(o.ctx)) // Cem has not answered since the restore
		heir.dismiss(o.bob, &o.key)
		o.bob.carry("acme/notes", heir)

		heir.hasLostEdits(0)
		must.Get(heir.acme().Index().Reapply(o.ctx, replica.ReapplyOptions{Key: &o.key}))
		shows(t, heir.open("acme/notes"), "map[v:1]")
	})
}

func TestWorkspaceIsRecoveredOnlyAsAWhole(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		index := o.ann.acme().Index()
		o.expect("add keeper", index.AddKeeper(o.ctx, keeper.address()), nil)
		o.expect("wait", o.ann.acme().WaitKept(o.ctx), nil)
		settle()
		keeper = o.keeperFor(keeper.quit(), replica.KeepOptions{}, o.ann)

		heir := o.person(4, replica.Options{})
		if ids := must.Get(heir.ListRecoverable(o.ctx, o.key, keeper.address())); !slices.Equal(ids, []commit.ID{index.ID()}) {
			t.Errorf("the keeper lists %v, want only the workspace", ids)
		}
		terms := replica.RecoverOptions{Doc: o.ann.open("acme/plan").ID(), Name: "acme"}
		terms.From = append(terms.From, keeper.address())
		_, _, err := heir.Recover(o.ctx, o.key, terms)
		refuses(t, "one document", err, replica.ErrInWorkspace)
		terms.Doc = index.ID()
		_, _, err = heir.Recover(o.ctx, o.key, terms)
		o.expect("recover", err, nil)
		heir.hasPending("")
	})
}

func TestWorkspaceOpensANewDocumentAfterAPause(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		dan := o.dialling(4, nil)
		o.admit(dan, commit.Read)
		settle()
		dan.SetPaused(true)
		for _, c := range dan.host.Network().Conns() {
			c.Close()
		}
		o.ann.add("notes")
		settle()
		refuses(t, "while paused", failure(dan.acme().Open(o.ctx, "notes")), replica.ErrUnknown, replica.ErrOffline)
		dan.SetPaused(false)
		o.expect("open", failure(dan.acme().Open(o.ctx, "notes")), nil)
	})
}

func TestWorkspaceReportsTheDocumentOfADemotedWriter(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		offline(o.bob)
		notes := o.bob.add("notes")
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.bob.SetOnline(true)
		settle()
		o.bob.hasPending(":copy ")
		shows(t, must.Get(notes.ForkPrivate(o.ctx, "mine", replica.PrivateOptions{Recovery: o.key.Card()})), "map[v:1]")
		o.expect("forget", o.bob.Forget(o.ctx, notes.ID().String()), nil)
		o.bob.hasPending("")
	})
}

func TestWorkspaceNamesIgnoreNormalisation(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		for name, other := range map[string]string{"caf\u00e9": "cafe\u0301", "the\u0301": "th\u00e9"} {
			o.ann.add(name)
			o.expect("open", failure(o.bob.acme().Open(o.ctx, other)), nil)
			refuses(t, "the other spelling", failure(o.bob.acme().Create(o.ctx, other)), replica.ErrName)
		}
	})
}

// Only its first commit ties an unlisted document to the workspace, and after a restart nothing has loaded that.
func TestWorkspaceFindsAnUnlistedDocumentAfterARestart(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		notes := o.bob.add("notes")
		settle()
		options := replica.Options{Key: keyOf(1), Store: o.ann.quit()}

		stopped := &person{l: o.lab, Replica: must.Get(replica.Open(o.ctx, options))}
		stopped.forge(func(tx *crdt.Tx) { tx.Map("docs").Remove(notes.ID().String()) })
		stopped.Close()

		ann := &person{l: o.lab, Replica: must.Get(replica.Open(o.ctx, options))}
		defer ann.Close()
		ann.dismiss(o.bob, nil)
		ann.hasPending(":recovery-key ")
	})
}

func TestWorkspaceReportsAVoidRemoval(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		void := func() []crdt.Device { settle(); return must.Get(o.cem.acme().VoidRemovals(o.ctx)) }
		must.Get(o.cem.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		areDevices(t, "after a demotion", void())

		offline(o.cem)
		o.cem.dismiss(o.bob, nil)
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Manage))
		o.cem.SetOnline(true)
		areDevices(t, "after a concurrent promotion", void(), 2)

		o.ann.dismiss(o.bob, nil)
		areDevices(t, "after the owner's removal", void())
		o.admit(o.bob, commit.Write)
		areDevices(t, "after a new invitation", void())
	})
}
