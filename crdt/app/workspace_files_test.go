package app_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

type wikiPage struct {
	Board
	Body   app.RichText
	Link   string // the ID of another page
	Photo  app.Blob
	Large  int64
	Ratio  float64
	Raw    []byte
	Grid   [3]int
	Labels map[string]string
	Asides app.Map[app.RichText]
}

func (wikiPage) Formats() app.Formats { return app.Formats{"mention": "fixed"} }

const photoContent = "not a picture"

// writeWikiPage gives a page a value of every kind, and a deleted card.
func writeWikiPage(ctx context.Context, d *app.Doc[wikiPage], link string) {
	photo := must(d.Attach(ctx, strings.NewReader(photoContent), "../CON.jpg"))
	var deleted app.ID
	update(ctx, d, func(p *wikiPage) {
		p.Name = "Launch <b> 🚀"
		p.Link = link
		p.Photo = photo
		p.Large = math.MaxInt64
		p.Ratio = 2
		p.Raw = []byte{0, 255}
		p.Grid[1] = 7
		p.Labels = map[string]string{"$text": "a key like a tag"}
		p.Votes += 3
		p.Cards.Append(Card{Title: "stays", Tags: []string{"a", "b"}})
		deleted = p.Cards.Append(Card{Title: "a deleted secret"})
		must(p.Topics.Append(must(p.Topics.Append("", "top")), "below"))
		p.Asides.Set("fox", boldFox())
		p.Body = must(app.NewRichText(app.Delta{
			{Insert: "Title"},
			{Insert: "\n", Attributes: app.Attributes{"header": 1}},
			{Embed: map[string]any{"image": photo}},
			{Insert: "see", Attributes: app.Attributes{"link": "page:" + link}},
			{Insert: " @ann", Attributes: app.Attributes{"mention": "ann"}},
		}))
	})
	undo := d.Editor(app.EditorOptions{})
	must(undo.Update(ctx, func(p *wikiPage) error { return p.Cards.Delete(deleted) }))
}

func jsonOf(ctx context.Context, d *app.Doc[wikiPage]) string {
	return string(must(json.Marshal(must(d.Read(ctx)).Value)))
}

func hasPhoto(t *testing.T, d *app.Doc[wikiPage]) {
	t.Helper()
	ctx := patient(t)
	content := must(d.OpenAttachment(ctx, must(d.Read(ctx)).Value.Photo))
	defer content.Close()
	same(t, string(must(io.ReadAll(content))), photoContent)
}

// mentionStaysFixed checks the growth of a format, which the page's JSON does not show.
func mentionStaysFixed(t *testing.T, d *app.Doc[wikiPage]) {
	t.Helper()
	ctx := patient(t)
	update(ctx, d, func(p *wikiPage) { check(p.Body.Append("!")) })
	delta := must(d.Read(ctx)).Value.Body.Delta()
	same(t, delta[len(delta)-1], app.DeltaOp{Insert: "!"})
}

// A wiki is two devices in a workspace, in which Ann has written "plan" with a link to a page without a name.
type wiki struct {
	ann, bob       *app.App
	hers, his      *app.Workspace
	plan, appendix *app.Doc[wikiPage]
}

func newWiki(t *testing.T) *wiki {
	ctx := patient(t)
	x := &wiki{ann: device(t, ""), bob: device(t, "")}
	x.hers = must(x.ann.CreateWorkspace(ctx, "acme"))
	x.appendix = must(app.CreateIn[wikiPage](ctx, x.hers, ""))
	x.plan = must(app.CreateIn[wikiPage](ctx, x.hers, "plan"))
	writeWikiPage(ctx, x.plan, x.appendix.ID())
	x.his = must(x.bob.JoinWorkspace(ctx, must(x.hers.Invite(ctx, app.Write)), "acme"))
	must(app.LoadIn[wikiPage](ctx, x.his, x.appendix.ID()))
	check(must(app.LoadIn[wikiPage](ctx, x.his, "plan")).Wait(ctx, must(x.plan.Read(ctx)).Version))
	return x
}

func TestCopiesOutliveTheirSource(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	want := jsonOf(ctx, x.plan)
	single := must(app.Copy(ctx, must(app.LoadIn[wikiPage](ctx, x.his, "plan")), "mine"))
	check(x.ann.Close())
	check(x.his.Forget(ctx))
	must(x.bob.Node().GC(ctx, node.GCOptions{}))
	same(t, jsonOf(ctx, single), want)
	hasPhoto(t, single)

	other := must(x.bob.CreateWorkspace(ctx, "other"))
	carol := must(device(t, "").JoinWorkspace(ctx, must(other.Invite(ctx, app.Write)), "other"))
	must(app.CopyIn(ctx, other, single, "plan"))
	check(x.bob.Forget(ctx, "mine"))
	must(x.bob.Node().GC(ctx, node.GCOptions{}))

	received := must(app.LoadIn[wikiPage](ctx, carol, "plan"))
	same(t, jsonOf(ctx, received), want)
	hasPhoto(t, received)
	mentionStaysFixed(t, received)
}

func TestACopyNeedsItsAttachments(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	plan := must(app.LoadIn[wikiPage](ctx, x.his, "plan"))
	x.bob.SetOnline(false)
	if _, err := app.CopyIn(ctx, x.his, plan, "copy"); err == nil {
		t.Error("a page is copied without its attachment")
	}
	same(t, len(must(x.his.Docs(ctx))), 2)
}

func TestAReaderTakesPagesOutButPutsNoneIn(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	w := must(device(t, "").JoinWorkspace(ctx, must(x.hers.Invite(ctx, app.Read)), "acme"))
	dir := filepath.Join(t.TempDir(), "acme")
	must(w.Export(ctx, dir, app.ExportOptions{}))
	own := must(app.Copy(ctx, must(app.LoadIn[wikiPage](ctx, w, "plan")), "mine"))

	if _, err := app.CopyIn(ctx, w, own, "copy"); !errors.Is(err, app.ErrRole) {
		t.Errorf("a reader's copy: %v, want %v", err, app.ErrRole)
	}
	if _, err := w.Import(ctx, dir); !errors.Is(err, app.ErrRole) {
		t.Errorf("a reader's import: %v, want %v", err, app.ErrRole)
	}
	same(t, len(must(w.Docs(ctx))), 2)
}

func TestAnImportEqualsItsExport(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	dir := filepath.Join(t.TempDir(), "acme")
	same(t, must(x.his.Export(ctx, dir, app.ExportOptions{})), nil)
	same(t, must(x.his.Export(ctx, dir+"-again", app.ExportOptions{Partial: true})), nil)
	check(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.Contains(string(must(os.ReadFile(path))), "a deleted secret") {
			t.Errorf("%s has a deleted card", path)
		}
		return err
	}))

	twin := must(device(t, "").CreateWorkspace(ctx, "twin"))
	created := must(twin.Import(ctx, dir))
	same(t, created, must(twin.Docs(ctx)))
	plan := must(app.LoadIn[wikiPage](ctx, twin, "plan"))
	rootOf := func(d *app.Doc[wikiPage]) string { return must(d.Read(ctx)).Value.Photo.Root.String() }
	renew := strings.NewReplacer(x.appendix.ID(), created[0].ID, rootOf(x.plan), rootOf(plan))
	same(t, jsonOf(ctx, plan), renew.Replace(jsonOf(ctx, x.plan)))
	hasPhoto(t, plan)
	mentionStaysFixed(t, plan)
}

func TestAnExportTakesAnyName(t *testing.T) {
	ctx, a := patient(t), device(t, "")
	w := must(a.CreateWorkspace(ctx, "acme"))
	long := strings.Repeat("長", 83)
	for _, name := range []string{"Plan", "plan", `a*b?"c"|<d>:\`, "..", "NUL", "-rf ", long, long + "2"} {
		d := must(app.CreateIn[wikiPage](ctx, w, name))
		empty := must(d.Attach(ctx, strings.NewReader(""), name+".pdf"))
		update(ctx, d, func(p *wikiPage) { p.Name, p.Photo = name, empty })
	}

	dir := filepath.Join(t.TempDir(), "acme")
	must(w.Export(ctx, dir, app.ExportOptions{}))
	same(t, len(must(filepath.Glob(filepath.Join(dir, "attachments", "*.pdf")))), 8)
	twin := must(a.CreateWorkspace(ctx, "twin"))
	created := must(twin.Import(ctx, dir))
	same(t, len(created), 8)
	for _, entry := range created {
		page := must(must(app.LoadIn[wikiPage](ctx, twin, entry.Name)).Read(ctx)).Value
		same(t, []string{page.Name, page.Photo.Name}, []string{entry.Name, entry.Name + ".pdf"})
	}
}

func TestAnExportIsWholeOrSaysWhatItLacks(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	x.bob.SetOnline(false)
	parent := t.TempDir()
	dir := filepath.Join(parent, "acme")
	if _, err := x.his.Export(ctx, dir, app.ExportOptions{}); err == nil {
		t.Error("an export succeeds without an attachment")
	}
	same(t, len(must(os.ReadDir(parent))), 0)

	same(t, must(x.his.Export(ctx, dir, app.ExportOptions{Partial: true})), []app.WorkspaceDoc{{ID: x.plan.ID(), Name: "plan"}})
	if _, err := x.his.Export(ctx, dir, app.ExportOptions{Partial: true}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second export to the folder: %v, want %v", err, fs.ErrExist)
	}
}

func TestAnImportChangesNothingUnlessAllIsValid(t *testing.T) {
	testbed.SlowUnderRace(t)
	ctx := patient(t)
	w := must(device(t, "").CreateWorkspace(ctx, "acme"))
	must(app.CreateIn[wikiPage](ctx, w, "taken"))
	secret := filepath.Join(t.TempDir(), "secret.json")
	check(os.WriteFile(secret, []byte(`{"password":"x"}`), 0o600))

	for name, c := range map[string]struct {
		entry, page string
		want        error
	}{
		"a name with a slash":    {`"name":"CI/CD","file":"b.json"`, `{}`, app.ErrName},
		"a missing page":         {`"file":"c.json"`, `{}`, app.ErrNoExport},
		"a truncated page":       {`"file":"b.json"`, `{"a":`, app.ErrNoExport},
		"a page without keys":    {`"file":"b.json"`, `[1]`, app.ErrNoExport},
		"a missing attachment":   {`"file":"b.json"`, `{"a":{"$attachment":{"root":"x"}}}`, app.ErrNoExport},
		"a delta that retains":   {`"file":"b.json"`, `{"a":{"$delta":[{"retain":5}]}}`, app.ErrNoExport},
		"a key that is too long": {`"file":"b.json"`, `{"` + strings.Repeat("k", 1<<16) + `":1}`, app.ErrNoExport},
		"too many edits":         {`"file":"b.json"`, `{"a":{"$text":"` + strings.Repeat("x", crdt.TransactionSizeMax) + `"}}`, crdt.ErrFull},
		"too many values":        {`"file":"b.json"`, `{"a":[` + strings.Repeat("0,", 2<<20) + `0]}`, crdt.ErrFull},
		"a path to the outside":  {fmt.Sprintf(`"file":%q`, secret), `{}`, app.ErrNoExport},
		"a link to the outside":  {`"file":"link.json"`, `{}`, app.ErrNoExport},
	} {
		dir := t.TempDir()
		manifest := `{"format":1,"pages":[{"name":"a","file":"a.json"},{` + c.entry + `}]}`
		for file, content := range map[string]string{"workspace.json": manifest, "a.json": `{}`, "b.json": c.page} {
			check(os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600))
		}
		_ = os.Symlink(secret, filepath.Join(dir, "link.json")) // without the right to link, the page is missing

		if _, err := w.Import(ctx, dir); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if docs := must(w.Docs(ctx)); len(docs) != 1 {
			t.Fatalf("%s: the workspace has %v", name, docs)
		}
	}
}

func TestAnImportNumbersTakenNames(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	w := must(device(t, "").CreateWorkspace(ctx, "acme"))
	long := strings.Repeat("é", 127)
	for _, name := range []string{"plan", long} {
		must(app.CreateIn[Card](ctx, w, name))
	}
	var pages []string
	for _, name := range []string{"plan", "plan (2)", "notes", "notes", long} {
		pages = append(pages, fmt.Sprintf(`{"name":%q,"file":"page.json"}`, name))
	}
	check(os.WriteFile(filepath.Join(dir, "workspace.json"), []byte(`{"format":1,"pages":[`+strings.Join(pages, ",")+`]}`), 0o600))
	check(os.WriteFile(filepath.Join(dir, "page.json"), []byte(`{"Title":"imported"}`), 0o600))

	var names []string
	for _, d := range must(w.Import(ctx, dir)) {
		names = append(names, d.Name)
	}
	same(t, names, []string{"plan (3)", "plan (2)", "notes", "notes (2)", strings.Repeat("é", 125) + " (2)"})
	same(t, must(must(app.LoadIn[Card](ctx, w, "plan")).Read(ctx)).Value.Title, "")

	if _, err := w.Import(ctx, dir); !errors.Is(err, app.ErrName) || len(must(w.Docs(ctx))) != 7 {
		t.Errorf("repeat the import: %v, and the workspace has %v", err, must(w.Docs(ctx)))
	}
}

type commentedPage struct {
	Cards    app.List[Card]
	Body     app.Text
	Start    app.Cursor
	Comments app.List[struct{ At app.Cursor }]
	Ranges   []app.Cursor
	Links    []string
}

// places returns the positions of a page's cursors, after an edit of its text.
func places(ctx context.Context, d *app.Doc[commentedPage]) (list []int) {
	update(ctx, d, func(p *commentedPage) { check(p.Body.Insert(p.Body.Len()-6, "a ")) })
	p := must(d.Read(ctx)).Value
	cursors := append([]app.Cursor{p.Start}, p.Ranges...)
	for _, comment := range p.Comments.All() {
		cursors = append(cursors, comment.At)
	}
	for _, c := range cursors {
		list = append(list, must(d.Locate(ctx, c, "")).Runes)
	}
	return list
}

func TestStoredCursorsOutliveAnExportAndACopy(t *testing.T) {
	ctx, ann := patient(t), device(t, "")
	w := must(ann.CreateWorkspace(ctx, "acme"))
	page := must(app.CreateIn[commentedPage](ctx, w, "plan"))
	v := update(ctx, page, func(p *commentedPage) { check(p.Body.Append("Ship 🚀 on Friday")) })
	start, day := must(page.Cursor(ctx, v, app.Runes, 0, "Body")), must(page.Cursor(ctx, v, app.Runes, 10, "Body"))
	afterOn := day
	afterOn.Left = true
	update(ctx, page, func(p *commentedPage) {
		p.Start, p.Ranges = start, []app.Cursor{afterOn, day}
		p.Comments.Append(struct{ At app.Cursor }{day})
		check(p.Body.Insert(0, "We: "))
	})

	dir := filepath.Join(t.TempDir(), "acme")
	must(w.Export(ctx, dir, app.ExportOptions{}))
	second := must(ann.CreateWorkspace(ctx, "second"))
	must(second.Import(ctx, dir))
	imported := must(app.LoadIn[commentedPage](ctx, second, "plan"))
	inside, outside := must(app.CopyIn(ctx, w, imported, "copy")), must(app.Copy(ctx, page, "single"))
	for _, d := range []*app.Doc[commentedPage]{page, imported, inside, outside} {
		same(t, places(ctx, d), []int{4, 14, 16, 16})
	}
}

func TestALinkToAMergedTwinOutlivesAnExport(t *testing.T) {
	ctx, x := patient(t), newWiki(t)
	x.bob.SetOnline(false)
	links := []string{must(app.CreateIn[commentedPage](ctx, x.hers, "today")).ID(), must(app.CreateIn[commentedPage](ctx, x.his, "today")).ID()}
	x.bob.SetOnline(true)
	check(x.his.WaitDelivered(ctx))
	must(x.hers.Merge(ctx, "today"))
	update(ctx, must(app.CreateIn[commentedPage](ctx, x.hers, "home")), func(p *commentedPage) { p.Links = links })

	dir := filepath.Join(t.TempDir(), "acme")
	must(x.hers.Export(ctx, dir, app.ExportOptions{}))
	second := must(x.ann.CreateWorkspace(ctx, "second"))
	must(second.Import(ctx, dir))
	today := must(app.LoadIn[commentedPage](ctx, second, "today")).ID()
	same(t, must(must(app.LoadIn[commentedPage](ctx, second, "home")).Read(ctx)).Value.Links, []string{today, today})
}

func TestAPurgeFreesOnlyTheAttachmentsThatNoDocumentLists(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	ann := device(t, dir)
	w := must(ann.CreateWorkspace(ctx, "acme"))
	copied, single := must(app.CreateIn[wikiPage](ctx, w, "copied")), must(app.CreateIn[wikiPage](ctx, w, "single"))
	writeWikiPage(ctx, copied, "")
	writeWikiPage(ctx, single, "")
	must(app.CopyIn(ctx, w, copied, "copy"))
	for _, name := range []string{"copied", "single"} {
		check(w.Delete(ctx, name))
	}
	check(w.Purge(ctx, "copied", "single"))
	check(ann.Close())

	// The next start goes on where Close has interrupted it.
	ann = device(t, dir)
	testbed.Await(t, time.Minute, "the garbage to go", func() bool {
		return must(ann.Node().GC(ctx, node.GCOptions{DryRun: true})).Removed == 0
	})
	hasPhoto(t, must(app.LoadIn[wikiPage](ctx, must(ann.Workspace(ctx, "acme")), "copy")))
}
