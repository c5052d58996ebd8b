package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// A user is a window on the page of a process.
type user struct {
	window
	process *process
}

func newUser(b *browser, name, scheme string) *user {
	u := &user{b.newWindow(), start(b.t, b.t.TempDir())}
	u.resize(1280, scheme)
	u.load("Page.navigate", object{"url": u.process.url.String()})
	u.enter(`$("#name")`, name)
	u.status("alone")
	return u
}

func (u *user) status(state string) {
	u.t.Helper()
	u.see(`$("#status").dataset.state`, state)
}

// mark selects the first occurrence of a passage in the notes, and behind puts the caret behind it.
func (u *user) mark(passage string) {
	u.eval(`{ const s = $1, i = notes.value.indexOf(s); notes.focus(); notes.setSelectionRange(i, i + s.length) }`, passage)
}

func (u *user) behind(passage string) {
	u.mark(passage)
	u.eval(`notes.selectionStart = notes.selectionEnd`)
}

// intercept runs JavaScript in place of the request for the next typing. Its function send sends the request.
func (u *user) intercept(code string) {
	u.eval(`{
		const real = fetch;
		window.fetch = async (url, options) => {
			const send = () => real(url, options);
			if (!url.endsWith("/type")) return send();
			window.fetch = real;
			` + code + `
		};
	}`)
}

type pair struct {
	t        *testing.T
	ann, bob *user
}

func (p pair) see(expression string, want any) {
	p.t.Helper()
	p.ann.see(expression, want)
	p.bob.see(expression, want)
}

// reset replaces the notes.
func (p pair) reset(text string) {
	p.t.Helper()
	p.ann.eval(`notes.focus(); notes.select()`)
	p.ann.write(text)
	p.see("notes.value", text)
}

// TestTwoPeople is one story, since a browser is slow to start.
func TestTwoPeople(t *testing.T) {
	testbed.Long(t)
	b := newBrowser(t)
	p := pair{t, newUser(b, "Ann", "light"), newUser(b, "Bob", "dark")}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"invite", p.invite}, {"cards", p.cards}, {"partition", p.partition}, {"markup", p.markup}, {"deltas", p.deltas},
		{"typing", p.typing}, {"in flight", p.inFlight}, {"IME", p.compose}, {"undo", p.undo}, {"failures", p.failures},
		{"kill", p.kill}, {"members", p.members}, {"paste", p.paste},
	} {
		began := time.Now()
		step.run()
		t.Logf("%s: %.1f s", step.name, time.Since(began).Seconds())
	}
	p.see(`$("#toast").matches(".error:not([hidden])") && $("#toast").innerText`, false)
	p.bob.call("Page.close", object{})
	p.ann.see(`all("#others .avatar").length`, 0)
}

func (p pair) invite() {
	ann, bob := p.ann, p.bob
	ann.click(`$("#invite")`)
	ann.see(`$("#invite-dialog").open`, true)
	ticket := ann.eval(`$("#ticket").value`).(string)
	ann.look("invite")
	ann.press("Escape")

	bob.click(`$("#boards")`)
	bob.write("junk")
	bob.click(`$("#join")`)
	bob.see(`$("#join-error").innerText.includes("ticket")`, true)
	bob.look("join")
	bob.eval(`$("#pasted").value = $1`, ticket)
	bob.load("Runtime.evaluate", object{"expression": `$("#join").click()`})
	ann.see(`all("#others .avatar").map((e) => e.title)`, []string{"Bob"})
	bob.see(`all("#others .avatar").map((e) => e.title)`, []string{"Ann"})
	ann.eval(`$("#title").select()`)
	ann.write("Weekend in Lisbon")
	ann.press("Enter")
	p.see("document.title", "Weekend in Lisbon")
}

func (p pair) cards() {
	ann, bob := p.ann, p.bob
	for _, title := range []string{"Book flights", "Rent a car", "Find a flat", "Buy tram passes", "Pack"} {
		ann.enter(`column("To do").querySelector("input")`, title)
	}
	ann.drag(`card("Book flights")`, `column("Done")`)
	p.see("layout()", "To do,Rent a car,Find a flat,Buy tram passes,Pack|Doing|Done,Book flights")
	ann.drag(`card("Pack")`, `card("Rent a car")`)
	p.see("layout()", "To do,Pack,Rent a car,Find a flat,Buy tram passes|Doing|Done,Book flights")
	bob.eval(`card("Pack").focus()`)
	bob.press("Shift+ArrowDown", "Shift+ArrowDown")
	p.see("layout()", "To do,Rent a car,Find a flat,Pack,Buy tram passes|Doing|Done,Book flights")
	bob.press("ArrowUp", "Shift+ArrowRight")
	p.see("layout()", "To do,Rent a car,Pack,Buy tram passes|Doing,Find a flat|Done,Book flights")
	ann.see(`card("Find a flat").dataset.person`, "Bob")

	bob.press("Enter") // renaming survives a move of the card
	bob.write("Find a flat in Alfama, ")
	ann.drag(`card("Find a flat")`, `card("Book flights")`)
	bob.see(`column("Done").contains(card("Find a flat"))`, true)
	bob.write("with a view")
	bob.press("Enter", "Shift+ArrowLeft")
	ann.enter(`$("#new-column input")`, "Maybe")
	p.see("layout()", "To do,Rent a car,Pack,Buy tram passes|Doing,Find a flat in Alfama, with a view|Done,Book flights|Maybe")
	ann.drag(`column("Maybe").firstElementChild`, `column("Done").querySelector("h2")`)
	p.see(`layout().endsWith("Maybe|Done,Book flights")`, true)
}

func (p pair) partition() {
	ann, bob := p.ann, p.bob
	p.reset("Friday\nLand at 14:10.\n\nSaturday\nTram 28 to the castle, before the queues.")
	content, folder := []byte(strings.Repeat(rand.Text(), 12_000)), p.t.TempDir()
	file := filepath.Join(p.t.TempDir(), "tickets.pdf")
	check(p.t, os.WriteFile(file, content, 0o644))
	ann.status("synced")
	bob.click(`$("#online")`)
	bob.status("offline")
	p.see(`all("#others .avatar, .caret").length`, 0)

	ann.drag(`card("Rent a car")`, `column("Done")`)
	bob.click(`card("Rent a car").querySelector("[data-action=delete]")`)
	ann.see(`column("Done").contains(card("Rent a car"))`, true)
	bob.see(`!!card("Rent a car")`, false)
	ann.drag(`card("Buy tram passes")`, `column("Doing")`)
	bob.drag(`card("Buy tram passes")`, `column("Done")`)
	ann.enter(`column("Maybe").querySelector("input")`, "Day trip to Sintra")
	bob.click(`column("Maybe").querySelector("[data-action=delete]")`)
	bob.drop(file, `card("Book flights")`)
	bob.see(`all(".download .name").length`, 1)
	ann.behind("14:10.")
	ann.write(" Metro to the flat 🚇")
	bob.behind("queues.")
	bob.write("\nPastéis in Belém 🥧, then fado in the evening.")
	ann.status("waiting")
	bob.status("offline")
	bob.look("offline")

	bob.click(`$("#online")`)
	p.see("notes.value", "Friday\nLand at 14:10. Metro to the flat 🚇\n\nSaturday\nTram 28 to the castle, before the queues.\nPastéis in Belém 🥧, then fado in the evening.")
	p.see(`all(".card .title").map((e) => e.textContent.split(" ")[0]).sort().join()`, "Book,Buy,Day,Find,Pack")
	p.see(`layout().startsWith("No column,Day trip to Sintra|")`, true)
	p.see(`$("#status").dataset.state`, "synced")
	bob.see("layout()", ann.eval("layout()"))
	ann.look("stray")
	ann.drag(`card("Day trip to Sintra")`, `column("To do")`)
	p.see(`$("#strays").hidden`, true)

	ann.call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": folder, "eventsEnabled": true})
	ann.send("Runtime.evaluate", object{"expression": `$(".download").click()`})
	for m := ann.next(); m.Method != "Browser.downloadProgress" || m.Params["state"] != "completed"; m = ann.next() {
	}
	if got, err := os.ReadFile(filepath.Join(folder, "tickets.pdf")); !bytes.Equal(got, content) {
		p.t.Errorf("the download has %d bytes of %d: %v", len(got), len(content), err)
	}

	ann.behind("🚇")
	bob.mark("fado in the evening")
	ann.see(`[$(".caret")?.dataset.name, $(".layer mark")?.textContent]`, []string{"Bob", "fado in the evening"})
	ann.write(", dinner at 8")
	bob.see(`$(".layer")?.firstChild.data.endsWith("dinner at 8")`, true)
	bob.see("notes.value.slice(notes.selectionStart, notes.selectionEnd)", "fado in the evening")
	ann.see(`$(".layer mark")?.textContent`, "fado in the evening")
	ann.look("wide-light")
	bob.look("wide-dark")
	ann.resize(390, "light")
	ann.look("narrow-light")
	ann.resize(1280, "light")
}

func (p pair) markup() {
	const markup = `<img src=x onerror=alert(1)>`
	p.bob.enter(`column("Done").querySelector("input")`, markup)
	p.reset(markup)
	p.bob.see(`$(".layer")?.firstChild.data`, markup)
	p.see(`[!!card("`+markup+`"), all("main img").length]`, []any{true, 0})
}

// deltas checks the laws of delta.js on random edits.
func (p pair) deltas() {
	p.ann.eval(`import("./delta.js").then(({ apply, compose, diff, realign, splice, splices, transform }) => {
		let seed = 1;
		const random = (n) => (seed = (seed * 48271) % 2147483647) % n;
		const word = (n) => Array.from({ length: random(n) }, () => ["a", "b", "c", "🙂", "🙃"][random(5)]).join("");
		const edit = (text) => [1, 2, 3].reduce((delta) => {
			const points = [...apply(text, delta)], at = random(points.length + 1);
			return compose(delta, splice(points.slice(0, at).join("").length, points.slice(at, at + random(4)).join("").length, word(4)));
		}, []);
		const replay = (text, delta) => splices(delta).reduce((t, s) => (t.slice(0, s.pos) + s.text + t.slice(s.pos + s.len)).toWellFormed(), text);
		for (let i = 0; i < 3000; i++) {
			const text = word(40), a = edit(text), b = edit(text), [x, y] = [apply(text, a), apply(text, b)], [a2, b2] = transform(a, b);
			const laws = [apply(x, b2) === apply(y, a2), replay(text, compose(a, b2)) === apply(x, b2), replay(x, diff(x, y)) === y, replay(x, realign(text, a, b)) === y];
			if (laws.includes(false)) throw JSON.stringify({ laws, text, a, b });
		}
	})`)
}

// typing has both type and correct at full speed, with neighbouring carets.
func (p pair) typing() {
	p.reset("<|>")
	p.ann.eval(`notes.setSelectionRange(0, 0)`)
	p.ann.press("Backspace") // has no effect, nor on the next edit
	p.ann.behind("<")
	p.bob.behind("|")
	var hers, his string
	for i := range 12 {
		a, b := fmt.Sprint(i, "🙂"), fmt.Sprint("é", i)
		hers, his = hers+a, his+b
		p.ann.write(a + "🙂")
		p.bob.write(b)
		p.ann.press("Backspace")
	}
	p.see("notes.value", "<"+hers+"|"+his+">")
	p.ann.see("notes.value[notes.selectionStart]", "|")
	p.bob.see("notes.value[notes.selectionStart]", ">")
}

// inFlight lets Bob's edit overtake the first of Ann's keystrokes, at the same place.
func (p pair) inFlight() {
	for _, c := range []struct{ ann, bob, between, want string }{
		{"", "", "(xMNB)", "(xMNOB)"},
		{"", "x", "(BMN)", "(MNOB)"},
		{"x", "", "(MNB)", "(MNOB)"},
	} {
		p.reset("(x)")
		p.ann.intercept(`await new Promise((go) => (window.release = go)); return send();`)
		for u, replaced := range map[*user]string{p.ann: c.ann, p.bob: c.bob} {
			if u.behind("x"); replaced != "" {
				u.mark(replaced)
			}
		}
		p.ann.write("M")
		p.ann.write("N")
		p.bob.write("B")
		p.ann.see("notes.value", c.between)
		p.ann.eval("release()")
		p.bob.see(`notes.value.includes("N")`, true)
		p.ann.write("O")
		p.see("notes.value", c.want)
	}
}

func (p pair) compose() {
	p.reset("one two")
	p.ann.behind("two")
	p.ann.call("Input.imeSetComposition", object{"text": "に", "selectionStart": 1, "selectionEnd": 1})
	p.bob.mark("one")
	p.bob.write("eleven")
	p.bob.enter(`column("Done").querySelector("input")`, "Later")
	p.ann.see(`!!card("Later")`, true) // so the text has arrived too
	p.ann.call("Input.imeSetComposition", object{"text": "にほん", "selectionStart": 3, "selectionEnd": 3})
	p.ann.write("日本")
	p.ann.write("!")
	p.see("notes.value", "eleven two日本!")
}

func (p pair) undo() {
	p.reset("a b")
	p.bob.eval(`card("Later").focus()`)
	p.bob.press("Delete")
	p.see(`!!card("Later")`, false)
	p.bob.behind("b")
	p.bob.write(" Bob")
	p.ann.behind("a")
	p.ann.write(" Ann")
	p.see("notes.value", "a Ann b Bob")
	p.bob.press("Ctrl+z")
	p.see("notes.value", "a Ann b")
	p.bob.click(`$("#undo")`)
	p.see(`column("Done").contains(card("Later") ?? null)`, true)
	p.bob.press("Ctrl+Shift+Z", "Ctrl+y")
	p.see(`[notes.value, !!card("Later")]`, []any{"a Ann b Bob", false})
}

// failures loses a request, loses an answer, and refuses an edit.
func (p pair) failures() {
	p.reset("0")
	for i, code := range []string{`throw new TypeError()`, `await send(); throw new TypeError()`} {
		p.ann.intercept(code)
		p.ann.write(fmt.Sprint(i + 1))
		p.ann.write("-")
		p.see("notes.value", "01-2-"[:3+2*i])
		p.ann.status("synced")
	}
	p.ann.intercept(`return new Response("disk full", {status: 400})`)
	p.ann.write("3")
	p.ann.see(`[notes.value, $("#toast span").innerText]`, []string{"01-2-", "The edit was not saved: disk full"})
	p.ann.click(`$("#toast button")`)
}

func (p pair) kill() {
	ann, bob := p.ann, p.bob
	p.reset("first line\nthe middle of it all\nlast line")
	bob.behind("middle")
	ann.see(`all(".caret").length`, 1)
	bob.process.kill()
	bob.status("lost")
	bob.write(" (typed meanwhile)")
	bob.look("lost")
	ann.mark("first")
	ann.write("top")
	ann.mark("last")
	ann.write("bottom")
	ann.see(`all("#others .avatar, .caret").length`, 0)
	ann.status("waiting")
	bob.process = start(p.t, bob.process.dir, "-port", bob.process.url.Port())
	p.see("notes.value", "top line\nthe middle (typed meanwhile) of it all\nbottom line")
	bob.see("notes.value.slice(notes.selectionStart, notes.selectionStart + 6)", " of it")
	p.see(`[$("#status").dataset.state, all("#others .avatar").length]`, []any{"synced", 1})
}

func (p pair) members() {
	ann, bob := p.ann, p.bob
	const names = `all("#member-list span").map((e) => e.textContent).sort()`
	ann.click(`$("#members")`)
	ann.see(names, []string{"Ann (you)", "Bob"})
	bob.see(`all("#member-list button").length`, 0)
	ann.look("members")
	ann.eval(`void (window.confirm = () => true)`)
	ann.click(`$("#member-list button")`)
	ann.see(names, []string{"Ann (you)"})
	bob.status("removed")
	bob.load("Page.reload", object{})
	bob.status("removed")
	bob.see(`$("#removed").hidden`, false)
	bob.look("removed")

	tab, _, _ := ann.process.open("")
	ticket, err := io.ReadAll(ann.process.request("POST", tab+"/invite", "{}").Body)
	check(p.t, err)
	tab, _, _ = bob.process.open("")
	bob.process.request("POST", tab+"/join", `{"text": `+string(ticket)+`}`)
	bob.see(names, []string{"Ann", "Bob (you)"})
	bob.see(`$("#removed").hidden`, true)
	p.see(`all("#others .avatar").length`, 1)
}

func (p pair) paste() {
	p.reset("[]")
	for _, u := range []*user{p.ann, p.bob} {
		u.eval(`window.paste = ("and so on ".repeat(100) + "\n").repeat(2000); notes.focus()`)
	}
	p.ann.eval(`notes.setRangeText(paste, 1, 1, "end"); notes.dispatchEvent(new InputEvent("input"))`)
	p.bob.see("notes.textLength > 2e6", true)
	p.bob.eval("notes.setSelectionRange(0, 1)")
	p.ann.write("A")
	p.bob.write("B")
	p.see(`[notes.value[0], notes.value.slice(-2)]`, []string{"B", "A]"})
	p.see(`notes.value.slice(1, -2) === paste`, true)
	p.ann.see("notes.textLength - notes.selectionStart", 1)
	p.bob.see("notes.selectionStart", 1)
}
