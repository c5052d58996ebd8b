package bridge_test

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A page is testdata/page in a window.
type page struct {
	chromium.Window
	device *device
}

func (d *device) newPage(b *chromium.Browser) page {
	p := page{b.NewWindow(), d}
	p.Call("Emulation.setDeviceMetricsOverride", object{"width": 100, "height": 50, "deviceScaleFactor": 1, "mobile": false}) // drawing is most of the cost
	p.Load("Page.navigate", object{"url": d.url + "/?token=" + token})
	p.loaded()
	return p
}

func (p page) loaded() {
	p.See("doc.get().connected", true)
	p.Eval("area.focus()")
}

func (p page) saved() { p.See("client.get().saved", true) }

func (p page) choose(start, end int) { p.Eval("area.setSelectionRange($1, $2)", start, end) }

// TestClient is one story, since a browser is slow to start.
func TestClient(t *testing.T) {
	testbed.Long(t)
	b := chromium.Start(t)
	d := newDevice(t, nil)
	p := d.newPage(b)
	reset := func(text string) {
		t.Helper()
		p.saved()
		d.replace(text)
		p.See("area.value", strings.ReplaceAll(text, "\r\n", "\n"))
	}
	stored := func(want string) {
		t.Helper()
		p.saved()
		if got := d.read().Body.String(); got != want {
			t.Fatalf("the document has %q, want %q", got, want)
		}
	}

	t.Log("the laws of deltas")
	p.Eval(`import("/p2pnode/delta.js").then(({ compose, tidy, transform }) => {
		let seed = 1;
		const random = (n) => (seed = (seed * 48271) % 2147483647) % n;
		const format = (...values) => [{}, {}, ...values.map((bold) => ({ bold }))][random(2 + values.length)];
		const insertion = () => ({ insert: ["a", "bc", { image: 1 }][random(3)], attributes: format(1, 2) });
		const edit = () => tidy([1, 2, 3, 4].map(() => [insertion(), { delete: random(4) }, { retain: random(4), attributes: format(1, 2, null) }][random(3)]));
		for (let i = 0; i < 2000; i++) {
			const [text, a, b] = [tidy(Array.from({ length: 12 }, insertion)), edit(), edit()], [a2, b2] = transform(a, b);
			const results = [[a, b2], [b, a2], [compose(a, b2)]].map((deltas) => JSON.stringify(deltas.reduce(compose, text)));
			if (new Set(results).size > 1) throw JSON.stringify({ text, a, b, results });
		}
	})`)

	t.Log("stores, as Svelte and React use them; calls and edits")
	p.See("location.search", "")
	p.Eval(`{
		const { subscribe, get } = client.watch("note");
		window.counts = [];
		window.stop = subscribe(({ value }) => counts.push(value?.value.Count));
		if (counts.length !== 1 || get() !== get()) throw "a store calls at once, and keeps its object";
		doc.sync.subscribe(() => {});
	}`)
	got := p.Eval(`(async () => [await client.call("double", 21), await doc.edit("add", 2), doc.get().value.Count, await doc.edit("add", -1).catch((e) => e.message)].join())()`)
	if got != "42,,2,negative" {
		t.Errorf("got %v", got)
	}
	p.See("counts.at(-1)", 2)
	p.Eval("stop(); doc.undo()")
	p.See("[doc.get().value.Count, doc.get().redo, counts.at(-1), doc.sync.get()?.delivered]", []any{0, 1, 2, true})

	t.Log("a named undo history outlasts its Doc, and no other has its steps")
	p.Eval(`(async () => {
		const first = client.open("note", { history: "tab" });
		await first.edit("add", 5);
		first.close();
	})()`)
	p.See("[doc.get().value.Count, doc.get().undo]", []int{5, 0})
	p.Eval(`(async () => {
		const second = client.open("note", { history: "tab" });
		await second.undo();
		second.close();
	})()`)
	p.See("doc.get().value.Count", 0)

	t.Log("line ends of Windows")
	reset("a\r\nb\r\n")
	p.choose(3, 3)
	p.Write("\nc")
	stored("a\r\nb\r\nc\r\n")
	d.splice(0, 0, "0\r\n")
	p.See("area.value", "0\na\nb\nc\n")
	p.Press("Backspace", "Backspace")
	stored("0\r\na\r\nb\r\n")

	t.Log("undo restores the selection")
	reset("one two")
	p.choose(0, 3)
	p.Press("Backspace", "Ctrl+z")
	p.See("[area.value, area.selectionStart, area.selectionEnd]", []any{"one two", 0, 3})

	t.Log("redo in a Russian layout, while a German one has its own Z")
	const ctrl, shift = 2, 8
	p.Call("Input.dispatchKeyEvent", object{"type": "rawKeyDown", "key": "Я", "code": "KeyZ", "modifiers": ctrl | shift})
	p.See("area.value", " two")
	p.Call("Input.dispatchKeyEvent", object{"type": "rawKeyDown", "key": "z", "code": "KeyY", "modifiers": ctrl})
	p.See("area.value", "one two")

	t.Log("a lost answer and a restart")
	reset("a")
	p.choose(1, 1)
	d.mute()
	p.Write("b")
	p.Write("c")
	p.See("client.get().saved", false)
	d.restart()
	stored("abc")

	t.Log("refused typing stays, and so does typing whose version is gone")
	spoil := func(old, new string) {
		p.Eval(`{
			const [{ send }, old, spoilt] = [WebSocket.prototype, $1, $2];
			WebSocket.prototype.send = function (message) {
				if (message.includes('"type"')) [WebSocket.prototype.send, message] = [send, message.replace(old, spoilt)];
				send.call(this, message);
			};
			window.errors = new Set();
			doc.subscribe(({ error }) => error && errors.add(error.code));
		}`, old, new)
	}
	spoil(`"retain":`, `"retain":9`)
	p.Write("d")
	p.See("[...errors]", []string{"refused"})
	p.Write("e")
	stored("abcde")
	spoil(`"base":"`, `"base":"x`)
	p.Write("f")
	stored("abcdef")
	p.See("[errors.size, area.value]", []any{0, "abcdef"})

	t.Log("a value without JSON does not stop the typing")
	must.Get(d.doc.Update(t.Context(), func(n *Note) error { n.Ratio = math.Inf(1); return nil }))
	p.See(`doc.get().error?.message.includes("Inf")`, true)
	p.Write("g")
	stored("abcdefg")
	must.Get(d.doc.Update(t.Context(), func(n *Note) error { n.Ratio = 1; return nil }))
	p.See(`[doc.get().error, doc.get().value.Ratio]`, []any{nil, 1})

	t.Log("ten tabs save")
	reset("")
	p.Eval("void (window.tabs = [window])")
	for range 9 { // the tabs that a page opens share its process, which is cheaper
		p.Call("Runtime.evaluate", object{"expression": `tabs.push(open("/"))`, "userGesture": true})
	}
	p.See("tabs.every((tab) => tab.doc?.get().connected)", true)
	p.Eval(`tabs.forEach(({ doc, area, document }, i) => {
		doc.setPresence({ name: "<b>" + i });
		area.focus();
		document.execCommand("insertText", false, String(i));
	})`)
	p.See(`tabs.every(({ client, area }) => client.get().saved && [...area.value].sort().join("") === "0123456789")`, true)
	p.See(`[...document.querySelectorAll(".caret")].map((e) => e.textContent).sort().join("")`, "<b>1<b>2<b>3<b>4<b>5<b>6<b>7<b>8<b>9")

	t.Log("a hostile presence")
	for _, state := range []any{1, object{"state": object{"name": 1}, "selection": []object{{"path": []string{"Body"}, "pos": -5}, {"path": []string{"Body"}, "version": "x"}}}} {
		defer must.Get(app.Enter(t.Context(), d.doc, state)).Close()
	}
	p.See("doc.get().people.length", 12)
	must.Succeed(t, d.doc.Replica().SetPresence(t.Context(), "bytes", []byte("{\"state\": \"\xff\"}")))
	p.See(`doc.get().people.find((p) => p.session === "bytes")?.state`, "\ufffd")

	t.Log("without the token, and from another origin")
	p.Load("Page.navigate", object{"url": d.url + "/?token=wrong"})
	p.See("[client.get().connection, area.value]", []string{"refused", ""})
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html>") }))
	defer other.Close()
	p.Load("Page.navigate", object{"url": other.URL})
	if got := p.Eval(`new Promise((done) => Object.assign(new WebSocket($1), { onopen: () => done("open"), onclose: () => done("closed") }))`, d.socketURL()+"?token="+token); got != "closed" {
		t.Errorf("another origin's socket is %v", got)
	}
}
