package app_test

import (
	"errors"
	"iter"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestAnEditorHearsWhoHasDeletedHisPage(t *testing.T) {
	x := newTeam(t, app.Write)
	must(app.CreateIn[Card](x.ctx, x.ann, "plan"))
	plan := must(app.LoadIn[Card](x.ctx, x.bob, "plan"))
	next, stop := iter.Pull2(plan.WatchDeleted(x.ctx))
	defer stop()
	if deleted, err, _ := next(); deleted != nil || err != nil {
		t.Fatalf("in use: %+v, %v", deleted, err)
	}

	check(x.ann.Delete(x.ctx, "plan"))
	deleted, err, _ := next()
	if err != nil || deleted == nil || deleted.By.Device != x.annApp.Device() || deleted.By.Member == "" || deleted.By.Time.IsZero() {
		t.Fatalf("deleted: %+v, %v", deleted, err)
	}
	same(t, must(x.bob.Trash(x.ctx))[0].By, deleted.By)
	same(t, must(plan.Status(x.ctx)).Deleted.By, deleted.By)

	check(x.bob.Restore(x.ctx, "plan"))
	for deleted != nil {
		deleted, err, _ = next()
		check(err)
	}

	check(x.bob.Delete(x.ctx, "plan"))
	check(x.ann.CatchUp(x.ctx))
	same(t, must(x.ann.Trash(x.ctx))[0].By.Device, x.bobApp.Device())
	check(x.ann.Purge(x.ctx, "plan"))
	for ok := true; ok && err == nil; {
		_, err, ok = next()
	}
	if !errors.Is(err, app.ErrUnknown) {
		t.Errorf("purged: %v", err)
	}
}
