package app_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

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
