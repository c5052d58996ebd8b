package replica_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// forge edits the index without the workspace's calls, as release 0.5.0 can.
func (p *person) forge(f func(*crdt.Tx)) { must.Succeed(p.l.t, p.acme().Forge(p.l.ctx, f)) }

// stopped opens the replica of the n-th person without running it, as a command without a daemon does.
func (p *person) stopped(n byte) *person {
	return &person{l: p.l, Replica: must.Get(replica.Open(p.l.ctx, replica.Options{Key: keyOf(n), Store: p.quit()}))}
}

func TestWorkspaceSettlesTheCompactedPageOfADemotedCreator(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		notes := o.bob.add("notes").ID().String()
		settle()
		index := o.ann.acme().Index()
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Read))
		fillPrivate(t, o.ann.open(notes))
		settle()
		o.compactAll(o.ann.open(notes))
		offline(o.bob, o.cem)

		dan := o.person(4, replica.Options{}) // who has never had Bob's commit
		o.admit(dan, commit.Manage)
		must.Get(index.SetRole(o.ctx, dan.Author(), commit.Owner))
		settle()
		dan.open("acme/notes")
		must.Get(dan.acme().Settle(o.ctx, replica.SettleOptions{Key: &o.key}))
		dan.hasPending("")
	})
}

func TestRevocationOfACompactedOldCopyKeepsWork(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		fillPrivate(t, o.ann.open("acme/plan"))
		settle()
		o.compactAll(o.ann.open("acme/plan"), o.cem.open("acme/plan"))
		offline(o.cem)
		o.bob.work(10, "acme/plan")
		o.ann.dismiss(o.bob, nil)
		o.ann.carry("acme", o.cem)
		settle()
		o.cem.hasPending("")
		o.cem.SetOnline(true)
		o.cem.hasWork("acme/plan")
		o.ann.hasLateWork("") // she had seen it
	})
}

func TestWorkspaceKeepsTheNameOfAVoidEntryAcrossARestart(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		offline(o.ann)
		o.bob.add("draft")
		o.expect("rename", o.bob.acme().Rename(o.ctx, "draft", "minutes"), nil)
		settle()
		o.ann.dismiss(o.bob, nil)
		stopped := o.cem.stopped(3)
		o.ann.carry("acme", stopped)
		stopped.Close()

		cem := o.person(3, replica.Options{Store: o.cem.store})
		settle()
		cem.open("acme/minutes")
	})
}

func TestWorkspaceRestoresErasedNames(t *testing.T) {
	for _, staysListed := range []bool{false, true} {
		inOffice(t, commit.Read, commit.Read, func(t *testing.T, o *office) {
			plan := o.ann.open("acme/plan").ID().String()
			fillPrivate(t, o.ann.acme().Index())
			o.compactAll(o.ann.acme().Index())
			o.ann.add("notes")
			stopped := o.ann.stopped(1)
			stopped.forge(func(tx *crdt.Tx) { tx.Remove("docs") })
			if staysListed {
				stopped.forge(func(tx *crdt.Tx) { tx.Map("docs").Map(plan).Make() })
			}
			stopped.Close()

			ann := o.person(1, replica.Options{Store: o.ann.store})
			settle()
			ann.open("acme/plan")
			ann.open("acme/notes")
		})
	}
}

func TestOnlyTheWorkspaceChangesItsList(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		o.expect("rename", o.ann.acme().Rename(o.ctx, "plan", "roadmap"), nil)
		ann := o.ann.stopped(1)
		defer ann.Close()
		index := ann.open("acme")
		erase := func(tx *crdt.Tx) error { tx.Remove("docs"); return nil }
		migrate := func(tx *crdt.Tx, _ []replica.Step) error {
			tx.Migrate("m", func() { tx.Set("title", 1) })
			tx.Map("kept").Set("a", 1)
			return nil
		}
		refuses(t, "Revert", failure(index.Revert(o.ctx, "", heads(t, index)...)), crdt.ErrReserved)
		refuses(t, "Undo", failure(index.Undo(o.ctx)), crdt.ErrReserved)
		refuses(t, "Update", failure(index.Update(o.ctx, erase)), crdt.ErrReserved)
		refuses(t, "Gather", failure(index.Gather(o.ctx, erase)), crdt.ErrReserved)
		refuses(t, "Transact", failure(index.Transact(o.ctx, "", migrate)), crdt.ErrReserved)

		edit(t, index, set("title", "Acme"))
		must.Get(index.Undo(o.ctx))
		edit(t, ann.open("acme/roadmap"), set("docs", 1))
	})
}

func TestForgetLeavesNoDocumentWithoutItsWorkspace(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		bob := o.bob.stopped(2)
		defer bob.Close()
		refuses(t, "the index", bob.Forget(o.ctx, "acme"), replica.ErrHasDocs)
		o.expect("a document by its name", bob.Forget(o.ctx, "acme/plan"), nil)
		o.expect("the index alone", bob.Forget(o.ctx, "acme"), nil)
	})
}
