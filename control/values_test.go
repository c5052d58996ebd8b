package control_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

type card struct {
	Title string   `json:"title"`
	Notes app.Text `json:"notes"`
	File  app.Blob `json:"file"`
}

type board struct {
	Notes  app.Text       `json:"notes"`
	Cards  app.List[card] `json:"cards"`
	Visits app.Counter    `json:"visits"`
}

// A device has the document "board", as a Go app and through the control API.
type device struct {
	*control.Client
	t   *testing.T
	app *app.App
	api http.Handler
	doc *app.Doc[board]
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// newDevice creates the document, or joins that of an owner.
func newDevice(t *testing.T, owner *device, role app.Role) *device {
	ctx := patient(t)
	a, err := app.Open(ctx, "", app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "values"})
	must.Succeed(t, err)
	d := &device{t: t, app: a, api: control.New(a.Node(), control.Options{})}
	d.Client = control.Local(d.api)
	t.Cleanup(func() { d.Close(); a.Close() })
	if owner == nil {
		d.doc, err = app.Create[board](ctx, a, "board")
		must.Succeed(t, err)
		return d
	}
	ticket, err := owner.doc.Invite(ctx, role)
	must.Succeed(t, err)
	d.doc, err = app.Join[board](ctx, a, ticket, "board")
	must.Succeed(t, err)
	d.pull(owner)
	return d
}

func (d *device) read(path, version string) control.Snapshot {
	d.t.Helper()
	s, err := d.ReadDoc(patient(d.t), control.DocPath{Doc: "board", Path: path}, control.ReadOptions{Version: version})
	must.Succeed(d.t, err)
	return s
}

func (d *device) has(path, want string) {
	d.t.Helper()
	if got := string(d.read(path, "").Value); got != want {
		d.t.Errorf("%s is %.300s, want %.300s", path, got, want)
	}
}

func (d *device) edit(o control.EditOptions, ops string, args ...any) control.Applied {
	d.t.Helper()
	applied, err := d.EditDoc(patient(d.t), "board", strings.NewReader("["+fmt.Sprintf(ops, args...)+"]"), o)
	must.Succeed(d.t, err)
	return applied
}

// pull waits for the latest version of another device.
func (d *device) pull(from *device) {
	d.t.Helper()
	must.Succeed(d.t, d.WaitDoc(patient(d.t), "board", from.read("", "").Version, control.UntilReceived, 0))
}

// nextOf returns a function that waits for the next item of a stream.
func nextOf[T any](t *testing.T, stream iter.Seq2[T, error]) func() T {
	next, stop := iter.Pull2(stream)
	t.Cleanup(stop)
	return func() T {
		t.Helper()
		v, err, ok := next()
		if err != nil || !ok {
			t.Fatalf("the stream has ended: %v", err)
		}
		return v
	}
}

func TestAGoAppAndAClientShareADocument(t *testing.T) {
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Write)
	var id app.ID
	_, err := ann.doc.Update(ctx, func(b *board) error {
		id = b.Cards.Append(card{Title: "Milk", Notes: app.NewText("😀 it is old")})
		return nil
	})
	must.Succeed(t, err)
	bob.pull(ann)
	seen := bob.read("", "").Version
	cursor, err := bob.DocCursor(ctx, control.DocPath{Doc: "board", Path: "/cards/" + string(id) + "/notes"}, seen, 6, "utf16")
	must.Succeed(t, err)
	_, err = ann.doc.Update(ctx, func(b *board) error {
		return b.Cards.Update(id, func(c *card) { c.Notes.Set("Oh 😀 it is very old") })
	})
	must.Succeed(t, err)
	bob.pull(ann)

	applied := bob.edit(control.EditOptions{Base: seen, Unit: "utf16"}, `{"action":"splice","path":["cards",%q,"notes"],"pos":9,"len":3,"text":"new"},
		{"action":"insert","path":["cards",""],"index":0,"value":{"title":"Tea"}}, {"action":"add","path":"/visits","delta":2}`, id)
	must.Succeed(t, bob.WaitDoc(ctx, "board", applied.Version, control.UntilSynced, 0))
	must.Succeed(t, ann.doc.Wait(ctx, app.Version(applied.Version)))
	s, err := ann.doc.Read(ctx)
	must.Succeed(t, err)
	first, tea := s.Value.Cards.At(0)
	if milk, _ := s.Value.Cards.Get(id); s.Check() != nil || string(first) != applied.IDs[0] || tea.Title != "Tea" || milk.Notes.String() != "Oh 😀 it is very new" {
		t.Errorf("the app reads %s, %q and %q: %v", first, tea.Title, milk.Notes, s.Check())
	}
	hers, err := ann.doc.Locate(ctx, app.Cursor{Version: app.Version(cursor.Version), Path: cursor.Path, Pos: cursor.Pos}, "")
	must.Succeed(t, err)
	his, err := bob.LocateCursor(ctx, "board", cursor, "")
	if want := (control.Position{Version: applied.Version, Runes: 8, UTF16: 9, Bytes: 11}); err != nil || his != want || hers.UTF16 != 9 {
		t.Errorf("the cursor is at %+v and %+v, want %+v: %v", hers, his, want, err)
	}
}

func TestPresenceIsSharedWithAGoApp(t *testing.T) {
	type state struct{ Name string }
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Read)
	_, err := app.Enter(ctx, ann.doc, state{"Ann"})
	must.Succeed(t, err)
	must.Succeed(t, ann.doc.Replica().SetPresence(ctx, "broken", []byte("\"\xff\"")))
	must.Succeed(t, bob.SetPresence(ctx, "board", "tab", json.RawMessage("{\"Name\":\n\"Bob\"}")))
	his, hers := nextOf(t, bob.Presences(ctx, "board")), nextOf(t, app.Presences[state](ctx, ann.doc))
	states := map[string]bool{}
	for len(states) < 3 {
		for _, p := range his().Presences {
			states[string(p.State)] = p.Local
		}
	}
	if got := fmt.Sprint(states); got != `map[null:false {"Name":"Ann"}:false {"Name":"Bob"}:true]` {
		t.Errorf("the client sees %s", got)
	}
	for !strings.Contains(fmt.Sprint(hers()), "tab false {Bob}") {
	}
	must.Succeed(t, bob.SetPresence(ctx, "board", "tab", nil))
	for len(hers()) > 2 {
	}
}

func TestEachOriginUndoesItsOwnEdits(t *testing.T) {
	ctx, d := patient(t), newDevice(t, nil, 0)
	start := d.read("", "").Version
	for _, e := range [][2]string{{"left", "a"}, {"left", "b"}, {"right", "c"}} {
		d.edit(control.EditOptions{Origin: e[0], NewGroup: true}, `{"action":"splice","path":["notes"],"pos":0,"text":%q}`, e[1])
	}
	undone, err := d.UndoDoc(ctx, "board", "left")
	if d.has("/notes", `{"$text":"ca"}`); err != nil || undone.Undo != 1 || undone.Redo != 1 {
		t.Errorf("undo: %+v, %v", undone, err)
	}
	_, err = d.RedoDoc(ctx, "board", "left")
	must.Succeed(t, err)
	d.has("/notes", `{"$text":"cba"}`)
	next := nextOf(t, d.DocChanges(ctx, "board", start, ""))
	for _, want := range []string{"left", "left", "right", "left", "left"} {
		c := next()
		if c.From != start || c.Origin != want || !c.Local || len(c.Authors) != 1 || c.Authors[0] != d.app.Device() {
			t.Errorf("change %+v, want one of %s after %s", c, want, start)
		}
		start = c.To
	}
}

func TestALargePasteIsOneChange(t *testing.T) {
	testbed.SlowUnderRace(t)
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Read)
	next := nextOf(t, bob.DocChanges(ctx, "board", "", ""))
	next()
	paste := strings.Repeat("zwei Wörter ", 170_000)
	for _, send := range []func() (any, error){
		func() (any, error) {
			return ann.edit(control.EditOptions{}, `{"action":"splice","path":["edit"],"pos":0,"text":%q}`, paste), nil
		},
		func() (any, error) {
			return ann.PutText(ctx, control.DocPath{Doc: "board", Path: "/text"}, strings.NewReader(paste))
		},
		func() (any, error) {
			return ann.SetDoc(ctx, control.DocPath{Doc: "board", Path: "/set"}, `"`+paste+`"`)
		},
	} {
		_, err := send()
		must.Succeed(t, err)
		c := next()
		for string(c.Ops) == "[]" {
			c = next()
		}
		if !strings.HasSuffix(string(c.Ops), `"value":{"$text":"`+paste+`"}}]`) {
			t.Fatalf("a change has %d bytes of a paste of %d: %.80s", len(c.Ops), len(paste), c.Ops)
		}
	}
}

func TestAttachmentsMoveWithoutTheirKey(t *testing.T) {
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Write)
	value, err := ann.UploadAttachment(ctx, "board", "plan.txt", strings.NewReader("the plan"))
	must.Succeed(t, err)
	var v map[string]map[string]any
	if must.Succeed(t, json.Unmarshal(value, &v)); len(v["$attachment"]) != 3 {
		t.Errorf("the upload is %s, want only root, name and size", value)
	}
	root := v["$attachment"]["root"].(string)
	held := ann.edit(control.EditOptions{}, `{"action":"set","path":["file"],"value":%s}`, value).Version
	bob.pull(ann)
	bob.edit(control.EditOptions{}, `{"action":"delete","path":["file"]},{"action":"set","path":["files"],"value":[%s]}`, value)
	bob.edit(control.EditOptions{}, `{"action":"delete","path":["files"]}`)
	_, err = bob.CreatePrivateDoc(ctx, "other", "")
	must.Succeed(t, err)
	for _, doc := range []string{"board", "other"} {
		_, err = bob.EditDoc(ctx, doc, strings.NewReader(`[{"action":"set","path":["x"],"value":`+string(value)+`}]`), control.EditOptions{})
		if codeOf(err) != control.CodeNotFound {
			t.Errorf("%s takes an attachment that it does not hold: %v", doc, err)
		}
	}
	bob.edit(control.EditOptions{}, `{"action":"insert","path":["cards","a"],"value":{"file":{"$attachment":{"root":%q,"version":%q,"name":"b.txt"}}}}`, root, held)
	bob.has("/cards/a/file", strings.Replace(string(value), "plan.txt", "b.txt", 1))
	data, err := bob.DownloadAttachment(ctx, "board", root, "", control.CatOptions{Offset: 4})
	must.Succeed(t, err)
	defer data.Close()
	if text, err := io.ReadAll(data); err != nil || string(text) != "plan" {
		t.Errorf("download: %q, %v", text, err)
	}
}

func TestAnOfflineEditIsNotSynced(t *testing.T) {
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Write)
	_, err := bob.SetDocsOnline(ctx, false)
	must.Succeed(t, err)
	version := bob.edit(control.EditOptions{}, `{"action":"set","path":["far"],"value":[{"$float":"Infinity"}]}`).Version
	if err := bob.WaitDoc(ctx, "board", version, "", 50*time.Millisecond); codeOf(err) != control.CodeTimeout {
		t.Errorf("wait while offline: %v", err)
	}
	if _, err := ann.ReadDoc(ctx, control.DocPath{Doc: "board"}, control.ReadOptions{Version: version}); codeOf(err) != control.CodeStale {
		t.Errorf("read a version that has not arrived: %v", err)
	}
	_, err = bob.SetDocsOnline(ctx, true)
	must.Succeed(t, err)
	must.Succeed(t, bob.WaitDoc(ctx, "board", version, "", 0))
	if v, err := ann.GetDoc(ctx, control.DocPath{Doc: "board", Path: "/far"}); err != nil || string(v) != `[{"$float":"Infinity"}]` {
		t.Errorf("doc/get: %s, %v", v, err)
	}
}

func TestRefusalsHaveAStatusAndChangeNothing(t *testing.T) {
	d := newDevice(t, nil, 0)
	reader, foreign := newDevice(t, d, app.Read), newDevice(t, nil, 0).read("", "").Version
	before := d.edit(control.EditOptions{}, `{"action":"set","path":["t"],"value":{"$tree":[{"id":"a","value":1},{"id":"b","parent":"a","value":1}]}}`).Version
	const add = `{"action":"add","path":["visits"],"delta":1}`
	for _, test := range []struct {
		on          *device
		request, op string
		status      int
		want        string
	}{
		{d, "POST edit?base=" + foreign, add, 409, `"reason":"version"`},
		{d, "POST edit?base=x", add, 400, `"param":"base"`},
		{d, "POST edit?unit=words", add, 400, `"param":"unit"`},
		{d, "POST edit?", `{"action":"splice","path":["notes"],"pos":1}`, 400, `"reason":"position"`},
		{d, "POST edit?", `{"action":"move","path":["t","a"],"parent":"b"}`, 400, `"reason":"cycle"`},
		{d, "POST edit?", `{"action":"delete","path":["t","c"]}`, 404, `"reason":"path"`},
		{d, "POST edit?", `{"action":"set","path":["o","$list"],"value":{}}`, 400, `"reason":"value"`},
		{d, "POST edit?", `{"action":"delete","path":[]}`, 400, `"reason":"value"`},
		{d, "POST edit?", strings.Repeat(" ", 2*crdt.TransactionSizeMax), 413, `"reason":"too-large"`},
		{reader, "POST edit?", add, 403, `"code":4`},
		{d, "POST undo?origin=new", "", 404, `"reason":"no-undo"`},
		{d, "GET changes?after=" + foreign, "", 409, `"reason":"version"`},
		{d, "GET read?path=/none", "", 404, `"reason":"path"`},
		{d, "GET cursor?path=/notes&pos=-1", "", 400, `"param":"pos"`},
		{d, "GET locate?cursor={}", "", 400, `"param":"cursor"`},
		{d, "POST presence?session=a&state=x", "", 400, `"param":"state"`},
		{d, "POST presence?session=a&state=" + strings.Repeat("1", 5000), "", 400, `"code":2`},
		{d, "POST wait?until=kept", "", 404, "keeper"},
		{d, "POST online?", "", 400, `"param":"online"`},
	} {
		server := httptest.NewServer(test.on.api)
		method, route, _ := strings.Cut(test.request, " ")
		r, err := http.NewRequestWithContext(patient(t), method, server.URL+"/api/v1/doc/"+route+"&doc=board", strings.NewReader("["+add+","+test.op+"]"))
		must.Succeed(t, err)
		response, err := server.Client().Do(r)
		must.Succeed(t, err)
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if server.Close(); response.StatusCode != test.status || !strings.Contains(string(body), test.want) {
			t.Errorf("%.40s %.60s: %d %s", test.request, test.op, response.StatusCode, body)
		}
	}
	if after := d.read("", "").Version; after != before {
		t.Error("a refused edit has changed the document")
	}
}
