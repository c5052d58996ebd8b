package app_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestValuesSurviveJSON(t *testing.T) {
	type value struct {
		Files []app.Blob
		None  app.Blob
		Any   map[string]any
		Body  app.RichText
	}
	ctx, d := create[value](t)
	secret := must(d.Attach(ctx, strings.NewReader("salaries"), "salaries.txt"))
	menu := must(d.Attach(ctx, strings.NewReader("soup"), "menu.txt"))
	v := update(ctx, d, func(v *value) {
		v.Files = []app.Blob{secret, menu}
		v.Any = map[string]any{"file": menu, "bytes": []byte{1}, "large": int64(1<<60 + 1)}
		check(v.Body.Apply(app.Delta{{Embed: map[string]any{"file": menu}}}))
	})
	shown := must(json.Marshal(must(d.Read(ctx)).Value))
	same(t, update(ctx, d, func(v *value) { check(json.Unmarshal(shown, v)) }), v)
	same(t, update(ctx, d, func(v *value) { *v = value{}; check(json.Unmarshal(shown, v)) }), v)

	update(ctx, d, func(v *value) { check(json.Unmarshal(must(json.Marshal([]app.Blob{menu})), &v.Files)) })
	got := must(d.Read(ctx)).Value
	if len(got.Files) != 1 || got.Files[0] != menu {
		t.Errorf("the files are %v", got.Files)
	}

	var named, removed app.Blob
	check(json.Unmarshal(must(json.Marshal(got.Body.Delta()[0].Embed["file"])), &named))
	file := must(d.OpenAttachment(ctx, named))
	defer file.Close()
	same(t, string(must(io.ReadAll(file))), "soup")

	check(json.Unmarshal(must(json.Marshal(secret)), &removed))
	_, err := d.OpenAttachment(ctx, removed)
	failsWith(t, err, app.ErrNotFound)
	_, err = d.Update(ctx, func(v *value) error { v.None = removed; return nil })
	failsWith(t, err, app.ErrValue)
	_, err = d.Update(ctx, func(v *value) error { return v.Body.Apply(app.Delta{{Embed: map[string]any{"file": secret}}}) })
	failsWith(t, err, app.ErrValue)
}

// A page uploads a picture, and may embed it before it has seen the version that stores it.
func TestAnEmbedMayNameAnAttachmentNewerThanItsBase(t *testing.T) {
	type note struct {
		Picture app.Blob
		Body    app.RichText
	}
	ctx, d := create[note](t)
	onScreen := update(ctx, d, func(n *note) { check(n.Body.Set("lake\n")) })
	picture := must(d.Attach(ctx, strings.NewReader("GIF89a"), "lake.gif"))
	update(ctx, d, func(n *note) { n.Picture = picture })

	must(d.Edit(ctx, onScreen, func(n *note) error { return n.Body.Apply(app.Delta{{Embed: map[string]any{"picture": picture}}}) }))
	if got := must(d.Read(ctx)).Value; got.Picture != picture || got.Body.Delta()[0].Embed == nil {
		t.Errorf("the note is %v, want the picture and its embed", got)
	}
}

func TestAReaderMayMigrate(t *testing.T) {
	ctx, p := patient(t), newChores(t)
	reader := must(app.Join[chores](ctx, device(t, ""), must(p.ann.Invite(ctx, app.Read)), "doc"))
	same(t, must(reader.ReadAt(ctx, must(reader.Migrate(ctx, "split", splitLines)))).Value.Total, 1)
	check(reader.Wait(ctx, must(p.ann.Migrate(ctx, "split", splitLines))))
	same(t, must(reader.Read(ctx)).Value.Total, 11)
}

type letter struct{ Body app.RichText }

func (letter) Formats() app.Formats {
	return app.Formats{"line-height": app.Line, "mention": app.Fixed, "link": app.Growing}
}

type misdeclared struct{ Body app.RichText }

func (misdeclared) Formats() app.Formats { return app.Formats{"bold": "wide"} }

func TestDeclaredFormats(t *testing.T) {
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[letter](ctx, a, "doc"))
	plain := loadAs[struct{ Body app.Text }](t, a)
	update(ctx, d, func(v *letter) {
		v.Body = must(app.NewRichText(app.Delta{{Insert: "Ann", Attributes: app.Attributes{"mention": "a", "link": "x"}}}))
	})
	update(ctx, d, func(v *letter) { check(v.Body.Format(app.Runes, 1, 0, "line-height", 2)) })
	check(d.Wait(ctx, update(ctx, plain, func(v *struct{ Body app.Text }) { v.Body.Set("Ann!\nHello") })))
	same(t, app.Markup(must(d.Read(ctx)).Value.Body), "[link=x,mention=a|Ann][link=x|!][line-height=2,link=x|\n][link=x|Hello]")

	_, err := app.Create[misdeclared](ctx, a, "other")
	failsWith(t, err, app.ErrType)
}

func TestAnUndoRestoresItsSelectionAndLeavesTheFormatsOfAnotherEditor(t *testing.T) {
	ctx, d := create[richPage](t)
	first, second := d.Editor(app.EditorOptions{}), d.Editor(app.EditorOptions{})
	before := must(d.Cursor(ctx, "", app.Runes, 0, "Body"))
	first.Select(before)
	must(first.Update(ctx, func(v *richPage) error {
		return v.Body.Apply(app.Delta{{Insert: "Note: ", Attributes: app.Attributes{"bold": true}}})
	}))
	must(second.Update(ctx, func(v *richPage) error { return v.Body.Append("geese") }))

	after := must(d.Cursor(ctx, "", app.Runes, 6, "Body"))
	first.Select(after)
	must(first.Undo(ctx))
	same(t, app.Markup(must(d.Read(ctx)).Value.Body), "[bold|geese]")
	same(t, first.Selection(), []app.Cursor{before})
	must(first.Redo(ctx))
	same(t, first.Selection(), []app.Cursor{after})
}
