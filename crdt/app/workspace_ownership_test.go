package app_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestOnlyEarlierPagesNeedTheRecoveryKey(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	earlier := must(app.CreateIn[wikiPage](ctx, x.his, "earlier"))
	check(x.hers.OwnNewDocs(ctx))
	x.deliver(t)
	must(app.CreateIn[wikiPage](ctx, x.his, "later"))
	x.deliver(t)

	owned := []app.WorkspaceDoc{{ID: earlier.ID(), Name: "earlier"}}
	same(t, must(x.hers.Ownership(ctx)), app.Ownership{OwnsNew: true, Owned: owned})

	pending := must(x.hers.Remove(ctx, x.bob.Device(), app.RemoveOptions{})).Pending
	if len(pending) != 1 || pending[0].ID != earlier.ID() || pending[0].Need != app.NeedKey {
		t.Errorf("the removal leaves %+v", pending)
	}
	later := must(app.LoadIn[wikiPage](ctx, x.hers, "later"))
	update(ctx, later, func(p *wikiPage) { p.Name = "Ann's" })
	same(t, must(later.Read(ctx)).Value.Name, "Ann's")
}
