package app_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

type (
	richPage  struct{ Body app.RichText }
	plainPage struct{ Body app.Text }
)

func ExampleRichText() {
	var text app.RichText
	text.Append("Picnic\nBring bread")
	text.Format(app.Runes, 0, 0, "header", 1)
	text.Format(app.Runes, 13, 5, "bold", true)
	before := text
	text.Append(" rolls")
	out := json.NewEncoder(os.Stdout)
	out.Encode(text.Delta())
	out.Encode(text.Since(before))
	// Output:
	// [{"insert":"Picnic"},{"insert":"\n","attributes":{"header":1}},{"insert":"Bring "},{"insert":"bread rolls","attributes":{"bold":true}}]
	// [{"retain":18},{"insert":" rolls","attributes":{"bold":true}}]
}

func boldFox() app.RichText {
	return must(app.NewRichText(app.Delta{{Insert: "The "}, {Insert: "fox", Attributes: app.Attributes{"bold": true}}, {Insert: " jumped."}}))
}

func showsRich(t *testing.T, d *app.Doc[richPage], want string) {
	t.Helper()
	s := must(d.Read(patient(t)))
	check(s.Check())
	same(t, app.Markup(s.Value.Body), want)
}

func TestRichTextReplacesATextOrAString(t *testing.T) {
	ctx := patient(t)
	p := newPair(t, func(v *plainPage) { v.Body.Set("The fox jumped.") })
	ann, bob := loadAs[richPage](t, p.apps[0]), loadAs[richPage](t, p.apps[1])
	p.apps[1].SetOnline(false)
	update(ctx, ann, func(v *richPage) { v.Body = boldFox() })
	update(ctx, bob, func(v *richPage) { check(v.Body.Format(app.Runes, 8, 6, "link", "x")) })
	update(ctx, p.bob, func(v *plainPage) { v.Body.Set("The red foxes jumped high.") })
	p.apps[1].SetOnline(true)
	same(t, p.sync().Body, "The red foxes jumped high.")
	showsRich(t, ann, "The red [bold|foxes] [link=x|jumped] high.")
	same(t, must(loadAs[map[string]any](t, p.apps[0]).Read(ctx)).Value, map[string]any{"Body": "The red foxes jumped high."})

	a := device(t, "")
	update(ctx, must(app.Create[struct{ Body string }](ctx, a, "doc")), func(v *struct{ Body string }) { v.Body = "The fox" })
	d := loadAs[richPage](t, a)
	update(ctx, d, func(v *richPage) { check(v.Body.Format(app.Runes, 4, 3, "bold", true)) })
	showsRich(t, d, "The [bold|fox]")
}

func TestRichTextReportsChangesAndKeepsCursors(t *testing.T) {
	ctx, d := create[richPage](t)
	seen := update(ctx, d, func(v *richPage) { v.Body = boldFox() })
	cursor := must(d.Cursor(ctx, seen, app.UTF16, 4, "Body"))
	update(ctx, d, func(v *richPage) { check(v.Body.Insert(0, "😀")) })
	editor := d.Editor(app.EditorOptions{})
	must(editor.Edit(ctx, seen, func(v *richPage) error { return v.Body.Format(app.UTF16, 4, 2, "bold", nil) }))
	last := must(editor.Undo(ctx))
	shown := must(d.ReadAt(ctx, seen)).Value.Body
	var got []string
	for c, err := range d.Changes(ctx, seen) {
		check(err)
		got = append(got, fmt.Sprintf("%s %s", c.Ops[0].Action, must(json.Marshal(c.Value.Body.Since(shown)))))
		shown = c.Value.Body
		if c.To == last {
			break
		}
	}
	same(t, got, []string{
		`splice [{"insert":"😀"}]`,
		`format [{"retain":6},{"retain":2,"attributes":{"bold":null}}]`,
		`format [{"retain":6},{"retain":2,"attributes":{"bold":true}}]`,
	})
	same(t, must(d.Locate(ctx, cursor, "")).UTF16, 6)
}

func TestRichTextInCollections(t *testing.T) {
	type book struct {
		Pages  app.List[richPage]
		ByName map[string]app.RichText
		Cover  *richPage
	}
	ctx, d := create[book](t)
	update(ctx, d, func(b *book) { b.Cover = &richPage{boldFox()} })
	update(ctx, d, func(b *book) {
		b.Pages.Append(*b.Cover)
		check(json.Unmarshal(must(json.Marshal(map[string]any{"a": b.Cover.Body})), &b.ByName))
	})
	editor := d.Editor(app.EditorOptions{})
	must(editor.Update(ctx, func(b *book) error { *b = book{}; return nil }))
	for _, step := range []func() (app.Version, error){
		func() (app.Version, error) { return editor.Undo(ctx) },
		func() (app.Version, error) { must(editor.Redo(ctx)); return editor.Undo(ctx) },
	} {
		b := must(d.ReadAt(ctx, must(step()))).Value
		_, page := b.Pages.At(0)
		same(t, []app.RichText{page.Body, b.ByName["a"], b.Cover.Body}, []app.RichText{boldFox(), boldFox(), boldFox()})
	}
}

func TestRichTextSurvivesTheDocumentsUpkeep(t *testing.T) {
	ctx := patient(t)
	p := newPair(t, func(v *richPage) { v.Body = boldFox() })
	ann := p.apps[0]
	update(ctx, p.bob, func(v *richPage) { check(v.Body.Format(app.Runes, 8, 6, "link", "x")) })
	p.sync()
	must(p.ann.Revoke(ctx, p.apps[1].Device(), app.RevokeOptions{}))
	want := "The [bold|fox] [link=x|jumped]."
	for range 2 {
		for range 20 {
			update(ctx, p.ann, func(v *richPage) { check(v.Body.Insert(0, ">")) })
			want = ">" + want
		}
		if c := must(p.ann.Replica().CompactNow(ctx)); c.Forgotten == 0 {
			t.Fatal(c.Reason)
		}
		showsRich(t, p.ann, want)
	}
	reader := must(app.Join[richPage](ctx, device(t, ""), must(p.ann.Invite(ctx, app.Read)), "doc"))
	showsRich(t, reader, want)
	if _, err := reader.Update(ctx, func(v *richPage) error { return v.Body.Format(app.Runes, 0, 1, "bold", true) }); err == nil {
		t.Error("a reader has formatted the text")
	}

	must(p.ann.Replica().ForkPrivate(ctx, "fork", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
	showsRich(t, must(app.Load[richPage](ctx, ann, "fork")), want)

	var archive bytes.Buffer
	check(p.ann.Replica().Export(ctx, &archive))
	check(ann.Forget(ctx, "doc"))
	must(must(ann.Node().Docs()).Import(ctx, &archive, "doc"))
	showsRich(t, loadAs[richPage](t, ann), want)
}

func TestRichTextSurvivesARestartAndABackup(t *testing.T) {
	ctx, dir, file := patient(t), t.TempDir(), filepath.Join(t.TempDir(), "backup")
	a := device(t, dir)
	d := must(app.Create[richPage](ctx, a, "doc"))
	first := update(ctx, d, func(v *richPage) { v.Body = boldFox() })
	update(ctx, d, func(v *richPage) { check(v.Body.Delete(0, 5)) })
	check(a.Close())
	a = device(t, dir)
	d = loadAs[richPage](t, a)
	showsRich(t, d, "[bold|ox] jumped.")
	same(t, must(d.ReadAt(ctx, first)).Value.Body, boldFox())
	var backup bytes.Buffer
	check(a.Node().Backup(ctx, &backup, nil))
	check(os.WriteFile(file, backup.Bytes(), 0o600))
	check(a.Forget(ctx, "doc"))
	must(a.Node().Restore(ctx, []string{file}, node.RestoreOptions{}))
	showsRich(t, loadAs[richPage](t, a), "[bold|ox] jumped.")
}

// keystrokes returns functions that type into 100,000 characters: plain ones, and ones with 5,000 marks. The node is in
// memory, since a disk would hide the difference.
func keystrokes(t testing.TB) (plain, rich func(i int)) {
	ctx, a := patient(t), device(t, "")
	var content app.Delta
	for i := range 5000 {
		content = append(content, app.DeltaOp{Insert: "Some plain "}, app.DeltaOp{Insert: "and fancy", Attributes: app.Attributes{[]string{"bold", "italic", "link"}[i%3]: true}})
	}
	text := must(app.NewRichText(content))
	p, r := must(app.Create[plainPage](ctx, a, "")), must(app.Create[richPage](ctx, a, ""))
	update(ctx, p, func(v *plainPage) { v.Body.Set(text.String()) })
	update(ctx, r, func(v *richPage) { v.Body = text })
	plain = func(i int) { update(ctx, p, func(v *plainPage) { check(v.Body.Insert(i*7919%100_000, "x")) }) }
	rich = func(i int) { update(ctx, r, func(v *richPage) { check(v.Body.Insert(i*7919%100_000, "x")) }) }
	return plain, rich
}

// Allocated bytes stand in for time, which a busy machine distorts.
func TestRichTextKeystrokesDoNotCopyAllMarks(t *testing.T) {
	testbed.SlowUnderRace(t)
	allocated := func(keystroke func(int)) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range 200 {
			keystroke(i)
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / 200
	}
	plain, rich := keystrokes(t)
	if p, r := allocated(plain), allocated(rich); r > 2*p {
		t.Errorf("a keystroke allocates %d bytes, and %d in a plain text", r, p)
	}
}

func BenchmarkRichTextKeystroke(b *testing.B) {
	plain, rich := keystrokes(b)
	for k, keystroke := range []func(int){plain, rich} {
		b.Run([]string{"plain", "rich"}[k], func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				keystroke(i)
			}
		})
	}
}

func BenchmarkRichTextReadAfterToggles(b *testing.B) {
	ctx, a := patient(b), device(b, "")
	for _, toggles := range []int{0, 10_000} {
		d := must(app.Create[richPage](ctx, a, ""))
		update(ctx, d, func(v *richPage) { check(v.Body.Append(strings.Repeat("word ", 200))) })
		for i := range 1 + toggles {
			update(ctx, d, func(v *richPage) { check(v.Body.Format(app.Runes, 5, 4, "bold", i%2 == 0)) })
		}
		b.Run(fmt.Sprint(toggles), func(b *testing.B) {
			for b.Loop() {
				must(d.Read(ctx)).Value.Body.Delta()
			}
		})
	}
}
