package control_test

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestRichText(t *testing.T) {
	ctx, ann := patient(t), newDevice(t, nil, 0)
	at := control.DocPath{Doc: "board", Path: "/notes"}
	edit := func(o control.EditOptions, delta string) string {
		t.Helper()
		applied, err := ann.EditRichText(ctx, at, strings.NewReader(delta), o)
		if err != nil || !applied.Changed {
			t.Fatalf("%s: %+v, %v", delta, applied, err)
		}
		return applied.Version
	}
	expect := func(got []byte, want string) {
		t.Helper()
		if string(got) != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	seen := edit(control.EditOptions{}, `{"ops":[{"insert":"😀 fox"}]}`)
	deltas := nextOf(t, ann.RichTextChanges(ctx, at, ""))
	expect(deltas().Ops, `[{"insert":"😀 fox"}]`)
	plain := ann.edit(control.EditOptions{}, `{"action":"splice","path":["notes"],"pos":2,"text":"red "}`)
	expect(deltas().Ops, `[{"retain":3},{"insert":"red "}]`)
	edit(control.EditOptions{Base: seen, Origin: "tab"}, `[{"retain":3},{"retain":3,"attributes":{"bold":true}}]`)
	expect(deltas().Ops, `[{"retain":7},{"retain":3,"attributes":{"bold":true}}]`)

	// Routes that know nothing of formats neither show nor erase them.
	expect(nextOf(t, ann.DocChanges(ctx, "board", plain.Version, ""))().Ops, `[]`)
	whole, err := ann.GetDoc(ctx, control.DocPath{Doc: "board"})
	must.Succeed(t, err)
	_, err = ann.SetDoc(ctx, control.DocPath{Doc: "board", Path: "/"}, strings.Replace(string(whole), "fox", "foxes", 1))
	must.Succeed(t, err)
	expect(deltas().Ops, `[{"retain":10},{"insert":"es","attributes":{"bold":true}}]`)

	reader := newDevice(t, ann, app.Read)
	s, err := reader.ReadRichText(ctx, at, "")
	must.Succeed(t, err)
	expect(s.Value, `[{"insert":"😀 red "},{"insert":"foxes","attributes":{"bold":true}}]`)
	_, err = ann.UndoDoc(ctx, "board", "tab")
	must.Succeed(t, err)
	s, err = ann.ReadRichText(ctx, at, "")
	must.Succeed(t, err)
	expect(s.Value, `[{"insert":"😀 red foxes"}]`)

	edit(control.EditOptions{Formats: "line-height=line"}, `[{"insert":"a\n","attributes":{"line-height":2}},{"delete":12}]`)
	s, err = ann.ReadRichText(ctx, at, "")
	must.Succeed(t, err)
	expect(s.Value, `[{"insert":"a"},{"insert":"\n","attributes":{"line-height":2}}]`)
	edit(control.EditOptions{}, `[{"insert":"😀"}]`)

	for _, c := range [][3]string{
		{"/notes", `[{"retain":1},{"delete":1}]`, "position"},
		{"/notes", `[{"insert":"a","attributes":{"<":1}}]`, "value"},
		{"/notes", `[{"insert":1}]`, "value"},
		{"/notes", `[`, "value"},
		{"/cards", `[{"insert":"a"}]`, "path"},
	} {
		_, err := ann.EditRichText(ctx, control.DocPath{Doc: "board", Path: c[0]}, strings.NewReader(c[1]), control.EditOptions{})
		if err == nil || control.Explain(err).Reason != c[2] {
			t.Errorf("%v: %v", c, err)
		}
	}
}
