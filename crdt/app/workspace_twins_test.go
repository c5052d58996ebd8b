package app_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// twinsOf has Ann and Bob create "today" while apart. Each of the results is on its creator's device.
func twinsOf[T any](t *testing.T, x *wiki) (page, twin *app.Doc[T]) {
	ctx := patient(t)
	x.bob.SetOnline(false)
	page, twin = must(app.CreateIn[T](ctx, x.hers, "today")), must(app.CreateIn[T](ctx, x.his, "today"))
	x.bob.SetOnline(true)
	must(app.LoadIn[T](ctx, x.hers, twin.ID()))
	must(app.LoadIn[T](ctx, x.his, page.ID()))
	if must(x.hers.Twins(ctx))[0].ID == page.ID() {
		return twin, page
	}
	return page, twin
}

func (x *wiki) deliver(t *testing.T) {
	check(x.hers.WaitDelivered(patient(t)))
	check(x.his.WaitDelivered(patient(t)))
}

func TestAnEmptyPageBecomesItsTwin(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	page, twin := twinsOf[wikiPage](t, x)
	merge := func() {
		t.Helper()
		x.deliver(t)
		same(t, must(x.hers.Merge(ctx, twin.ID())), app.Merged{Page: app.WorkspaceDoc{ID: page.ID(), Name: "today"}})
		x.deliver(t)
		same(t, jsonOf(ctx, page), jsonOf(ctx, twin))
		same(t, must(x.his.Twins(ctx)), nil)
	}
	writeWikiPage(ctx, twin, x.plan.ID())
	merge()
	must(x.ann.Node().GC(ctx, node.GCOptions{}))
	must(x.bob.Node().GC(ctx, node.GCOptions{}))
	hasPhoto(t, page)

	update(ctx, twin, func(p *wikiPage) {
		p.Name = ""
		p.Votes -= 5
		p.Labels = map[string]string{"late": "label"}
		p.Cards.Append(Card{Title: "late"})
		check(p.Body.Apply(app.Delta{{Insert: "🚀 "}, {Retain: 3, Attributes: app.Attributes{"bold": true}}, {Delete: 2}}))
	})
	x.deliver(t)
	dir := filepath.Join(t.TempDir(), "acme")
	must(x.hers.Export(ctx, dir, app.ExportOptions{}))
	same(t, len(must(filepath.Glob(filepath.Join(dir, "pages", "today*")))), 2)
	merge()
	mentionStaysFixed(t, page)
}

type dailyNote struct {
	Body  app.RichText
	Tasks []string
	Cups  app.Counter
	Mood  string
	Due   time.Time
}

func TestConcurrentMergesCountOnce(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	page, twin := twinsOf[dailyNote](t, x)
	bold := app.DeltaOp{Insert: "page", Attributes: app.Attributes{"bold": true}}
	italic := app.DeltaOp{Insert: "twin", Attributes: app.Attributes{"italic": true}}
	due := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	update(ctx, page, func(n *dailyNote) {
		*n = dailyNote{Body: must(app.NewRichText(app.Delta{bold})), Tasks: []string{"pack"}, Cups: 1, Mood: "calm"}
	})
	update(ctx, twin, func(n *dailyNote) {
		*n = dailyNote{Body: must(app.NewRichText(app.Delta{italic})), Tasks: []string{"book"}, Cups: 2, Mood: "busy", Due: due}
	})
	x.deliver(t)

	x.bob.SetOnline(false)
	for _, w := range []*app.Workspace{x.hers, x.his} {
		same(t, must(w.Merge(ctx, "today")).Conflicts, []app.Conflict{{Twin: twin.ID(), Path: []string{"Mood"}}})
	}
	x.bob.SetOnline(true)
	x.deliver(t)
	testbed.Await(t, time.Minute, "the correction", func() bool { return must(page.Read(ctx)).Value.Cups == 3 })

	got := must(page.Read(ctx)).Value
	same(t, got.Body.Delta(), app.Delta{italic, {Insert: "\n"}, bold})
	same(t, []any{len(got.Tasks), got.Mood, got.Due}, []any{2, "calm", due})
}

type day struct {
	Status, Mood, Place string
	Body                app.RichText
	Cards               app.List[Card]
	Goal                app.Counter
	Hours               [2]int
}

func dayTemplate(d *day) error {
	d.Status, d.Mood, d.Place, d.Goal = "empty", "unknown", "home", 5
	d.Cards.Append(Card{Title: "stretch"})
	d.Cards.Append(Card{Title: "plan"})
	return d.Body.Apply(app.Delta{{Insert: "Agenda", Attributes: app.Attributes{"bold": true}}, {Insert: "\nNotes\n"}})
}

func TestConcurrentMergesKeepATemplatesAmount(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	page, twin := twinsOf[day](t, x)
	for _, doc := range []*app.Doc[day]{page, twin} {
		must(doc.Migrate(ctx, "template", dayTemplate))
		update(ctx, doc, func(d *day) { d.Goal++ })
	}
	x.deliver(t)
	x.bob.SetOnline(false)
	must(x.hers.Merge(ctx, "today"))
	must(x.his.Merge(ctx, "today"))
	x.bob.SetOnline(true)
	x.deliver(t)
	testbed.Await(t, time.Minute, "the correction", func() bool {
		return len(must(x.hers.Twins(ctx))) == 0 && must(page.Read(ctx)).Value.Goal == 7
	})
}

func TestATemplateCountsOnce(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	page, twin := twinsOf[day](t, x)
	must(page.Migrate(ctx, "template", dayTemplate))
	must(twin.Migrate(ctx, "template", dayTemplate))
	remove := func(d *day, title string) {
		for id, c := range d.Cards.All() {
			if c.Title == title {
				check(d.Cards.Delete(id))
			}
		}
	}
	update(ctx, page, func(d *day) {
		d.Mood, d.Goal = "", d.Goal+1
		remove(d, "stretch")
		check(d.Body.Apply(app.Delta{{Retain: 13}, {Insert: "hers\n"}}))
	})
	update(ctx, twin, func(d *day) {
		d.Status, d.Place, d.Goal = "done", "", d.Goal+2
		d.Cards.Append(Card{Title: "ship"})
		check(d.Body.Apply(app.Delta{{Retain: 7}, {Insert: "call\n"}, {Retain: 6}, {Insert: "his"}}))
	})
	merge := func(body string) {
		t.Helper()
		x.deliver(t)
		same(t, must(x.hers.Merge(ctx, "today")).Conflicts, nil)
		x.deliver(t)
		d := must(page.Read(ctx)).Value
		same(t, []any{d.Status, d.Mood, d.Place, d.Goal, titles(d.Cards)}, []any{"done", "", "", 8, []string{"plan", "ship"}})
		same(t, d.Body.Delta(), app.Delta{{Insert: "Agenda", Attributes: app.Attributes{"bold": true}}, {Insert: body}})
		same(t, must(x.his.Twins(ctx)), nil)
	}
	merge("\ncall\nNotes\nhis\nhers\n")

	update(ctx, twin, func(d *day) { check(d.Body.Apply(app.Delta{{Retain: 12}, {Delete: 6}})) })
	merge("\ncall\nhis\nhers\n")
}
