package app_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestStoredCursorsAndVersionsSurviveCompactions(t *testing.T) {
	type page struct {
		Body     app.Text
		Bookmark app.Cursor
	}
	ctx, dir := patient(t), t.TempDir()
	a := device(t, dir)
	d := must(app.Create[page](ctx, a, "doc"))
	first := update(ctx, d, func(p *page) { p.Body.Set("one two three") })
	inTwo, inThree := must(d.Cursor(ctx, first, app.Runes, 5, "Body")), must(d.Cursor(ctx, first, app.Runes, 10, "Body"))
	update(ctx, d, func(p *page) { p.Bookmark = inThree; check(p.Body.Delete(4, 4)) })
	for range 2 {
		for range 20 {
			update(ctx, d, func(p *page) { check(p.Body.Insert(0, ">")) })
		}
		if c := must(d.Replica().CompactNow(ctx)); c.Forgotten == 0 {
			t.Fatal(c.Reason)
		}
	}
	check(a.Close())
	d = loadAs[page](t, device(t, dir))
	joined := must(app.Join[page](ctx, device(t, ""), must(d.Invite(ctx, app.Read)), "doc"))
	for _, d := range []*app.Doc[page]{d, joined} {
		check(d.Wait(ctx, first))
		s := must(d.Read(ctx))
		same(t, must(d.Locate(ctx, s.Value.Bookmark, s.Version)).Runes, 46)
		same(t, must(d.Locate(ctx, inTwo, s.Version)).Runes, 44)
	}
}

func TestStatusNamesTheWriterWhoBlocksCompaction(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*Board) {})
	bob := p.apps[1].Device()
	check(p.ann.SetName(ctx, bob, "Bob"))
	p.apps[0].SetOnline(false)
	for range 20 {
		update(ctx, p.ann, func(b *Board) { b.Votes++ })
	}
	must(p.ann.Replica().Compact(ctx))
	same(t, withoutPeers(t, must(p.ann.Status(ctx))), app.Status{Blockers: []app.Blocker{{Device: bob, Member: bob, Name: "Bob"}}})

	check(p.ann.SetRole(ctx, bob, app.Read))
	must(p.ann.Replica().Compact(ctx))
	s := must(p.ann.Status(ctx))
	same(t, []any{len(s.Blockers), time.Until(s.CompactionDue).Round(time.Hour)}, []any{0, 30 * 24 * time.Hour})
}
