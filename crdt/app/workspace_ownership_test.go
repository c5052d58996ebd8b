package app_test

import (
	"errors"
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
)

// newEarlierTeam is newTeam with a workspace that release 0.6.0 has created, whose members own their documents. It also
// returns the recovery key.
func newEarlierTeam(t *testing.T) (*team, string) {
	const fixture = "../../testdata/workspace-0.6.0/"
	ctx, dir := patient(t), t.TempDir()
	n := must(node.Open(ctx, node.Options{Repo: dir, Offline: true}))
	must(n.Restore(ctx, []string{fixture + "backup.tar"}, node.RestoreOptions{Key: true}))
	check(n.Close())

	x := &team{ctx: ctx, annApp: device(t, dir), bobApp: device(t, "")}
	x.ann = must(x.annApp.Workspace(ctx, "acme"))
	x.bob = must(x.bobApp.JoinWorkspace(ctx, must(x.ann.Invite(ctx, app.Write)), "acme"))
	return x, string(must(os.ReadFile(fixture + "recovery.txt")))
}

func TestOnlyEarlierPagesNeedTheRecoveryKey(t *testing.T) {
	x, key := newEarlierTeam(t)
	create := func(page string) *app.Doc[Card] {
		must(app.CreateIn[Card](x.ctx, x.bob, page))
		check(x.bob.WaitDelivered(x.ctx))
		return must(app.LoadIn[Card](x.ctx, x.ann, page)) // Ownership lists a page only once its first fetch has ended
	}
	earlier := create("earlier")
	owned := []app.WorkspaceDoc{{ID: earlier.ID(), Name: "earlier"}}
	same(t, must(x.ann.Ownership(x.ctx)), app.Ownership{Owned: owned})

	check(x.ann.OwnNewDocs(x.ctx))
	check(x.ann.WaitDelivered(x.ctx))
	later := create("later")
	same(t, must(x.ann.Ownership(x.ctx)), app.Ownership{OwnsNew: true, Owned: owned})

	retitle := func(page *app.Doc[Card]) error {
		_, err := page.Update(x.ctx, func(c *Card) error { c.Title = "Ann's"; return nil })
		return err
	}
	pending := must(x.ann.Remove(x.ctx, x.bobApp.Device(), app.RemoveOptions{})).Pending
	if len(pending) != 1 || pending[0].ID != earlier.ID() || pending[0].Need != app.NeedKey {
		t.Errorf("the removal leaves %+v", pending)
	}
	check(retitle(later))
	if err := retitle(earlier); !errors.Is(err, app.ErrHeld) {
		t.Errorf("edit the page of a removed owner: %v", err)
	}

	if pending := must(x.ann.Settle(x.ctx, app.SettleOptions{Key: key})); len(pending) > 0 {
		t.Errorf("the recovery key leaves %+v", pending)
	}
	check(retitle(earlier))
}

func TestLeavingAnEarlierWorkspaceNamesOwnedPages(t *testing.T) {
	x, _ := newEarlierTeam(t)
	plan := must(app.CreateIn[Card](x.ctx, x.bob, "plan"))
	left := must(x.bob.Leave(x.ctx, app.LeaveOptions{}))
	same(t, left.Asked, true)
	same(t, left.Owned, []app.WorkspaceDoc{{ID: plan.ID(), Name: "plan"}})
}

func TestTheCreatorOfAPageIsRemovedWithoutTheRecoveryKey(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	must(app.CreateIn[wikiPage](ctx, x.his, "agenda"))
	x.deliver(t)
	if o := must(x.hers.Ownership(ctx)); !o.OwnsNew || len(o.Owned) > 0 {
		t.Errorf("the ownership is %+v", o)
	}

	if pending := must(x.hers.Remove(ctx, x.bob.Device(), app.RemoveOptions{})).Pending; len(pending) > 0 {
		t.Errorf("the removal leaves %+v", pending)
	}
	agenda := must(app.LoadIn[wikiPage](ctx, x.hers, "agenda"))
	update(ctx, agenda, func(p *wikiPage) { p.Name = "Ann's" })
	same(t, must(agenda.Read(ctx)).Value.Name, "Ann's")
}
