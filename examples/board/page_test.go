package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"

	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/node"
)

// A user is a window on the page of a process.
type user struct {
	window
	process *process
}

func newUser(t *testing.T, b *chromium.Browser, dir, name, scheme string) *user {
	u := &user{window{b.NewWindow(), t}, start(t, dir)}
	u.Resize(1280, scheme)
	u.load("Page.navigate", object{"url": u.process.url.String()})
	u.enter(`$("#name")`, name)
	u.status("alone")
	return u
}

func (u *user) status(state string) {
	u.t.Helper()
	u.See(`$("#status").dataset.state`, state)
}

// mark selects the first occurrence of a passage in the notes, and behind puts the caret behind it.
func (u *user) mark(passage string) {
	u.Eval(`{ const s = $1, i = notes.value.indexOf(s); notes.focus(); notes.setSelectionRange(i, i + s.length) }`, passage)
}

func (u *user) behind(passage string) {
	u.mark(passage)
	u.Eval(`notes.selectionStart = notes.selectionEnd`)
}

// intercept runs JavaScript in place of the request for the next typing, which is message on socket. Its function send
// sends a message.
func (u *user) intercept(code string) {
	u.Eval(`{
		const real = WebSocket.prototype.send;
		WebSocket.prototype.send = async function (message) {
			const [socket, send] = [this, (text = message) => real.call(this, text)];
			if (JSON.parse(message).args?.action !== "type") return send();
			WebSocket.prototype.send = real;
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
	p.ann.See(expression, want)
	p.bob.See(expression, want)
}

// reset replaces the notes.
func (p pair) reset(text string) {
	p.t.Helper()
	p.ann.Eval(`notes.focus(); notes.select()`)
	p.ann.Write(text)
	p.see("notes.value", text)
	p.ann.See(`$("#status").dataset.state === "saving"`, false)
}

// TestTwoPeople is one story, since a browser is slow to start.
func TestTwoPeople(t *testing.T) {
	testbed.Long(t)
	b := chromium.Start(t)
	p := pair{t, newUser(t, b, t.TempDir(), "Ann", "light"), newUser(t, b, t.TempDir(), "Bob", "dark")}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"invite", p.invite}, {"cards", p.cards}, {"partition", p.partition}, {"markup", p.markup},
		{"typing", p.typing}, {"in flight", p.inFlight}, {"IME", p.compose}, {"undo", p.undo}, {"failures", p.failures},
		{"kill", p.kill}, {"boards", p.boards}, {"trash", p.trash}, {"members", p.members}, {"paste", p.paste},
	} {
		began := time.Now()
		step.run()
		t.Logf("%s: %.1f s", step.name, time.Since(began).Seconds())
	}
	p.see(`$("#toast").matches(".error:not([hidden])") && $("#toast").innerText`, false)
	p.bob.Call("Page.close", object{})
	p.ann.See(`all("#others .avatar").length`, 0)

	p.bob.window = window{b.NewWindow(), t}
	p.leave()
}

func (p pair) invite() {
	ann, bob := p.ann, p.bob
	ann.click(`$("#invite")`)
	ann.See(`$("#invite-dialog").open`, true)
	ticket := ann.Eval(`$("#ticket").value`).(string)
	ann.Look("invite")
	ann.Press("Escape")

	bob.click(`$("#boards")`)
	bob.Write("junk")
	bob.click(`$("#join")`)
	bob.See(`$("#join-error").innerText`, "You have not joined: that is not a ticket from Invite; copy all of it, and paste it again")
	bob.Look("join")
	bob.Eval(`$("#pasted").value = $1`, ticket)
	bob.load("Runtime.evaluate", object{"expression": `$("#join").click()`})
	ann.See(`all("#others .avatar").map((e) => e.title)`, []string{"Bob"})
	bob.See(`all("#others .avatar").map((e) => e.title)`, []string{"Ann"})
	ann.Eval(`$("#title").select()`)
	ann.Write("Weekend in Lisbon")
	ann.Press("Enter")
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
	bob.Eval(`card("Pack").focus()`)
	bob.Press("Shift+ArrowDown", "Shift+ArrowDown")
	p.see("layout()", "To do,Rent a car,Find a flat,Pack,Buy tram passes|Doing|Done,Book flights")
	bob.Press("ArrowUp", "Shift+ArrowRight")
	p.see("layout()", "To do,Rent a car,Pack,Buy tram passes|Doing,Find a flat|Done,Book flights")
	ann.See(`card("Find a flat").dataset.person`, "Bob")

	bob.Press("Enter") // renaming survives a move of the card
	bob.Write("Find a flat in Alfama, ")
	ann.drag(`card("Find a flat")`, `card("Book flights")`)
	bob.See(`column("Done").contains(card("Find a flat"))`, true)
	bob.Write("with a view")
	bob.Press("Enter", "Shift+ArrowLeft")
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
	must.Succeed(p.t, os.WriteFile(file, content, 0o644))
	ann.status("synced")
	bob.click(`$("#online")`)
	bob.status("offline")
	p.see(`all("#others .avatar, .caret").length`, 0)

	ann.drag(`card("Rent a car")`, `column("Done")`)
	bob.click(`card("Rent a car").querySelector("[data-action=delete]")`)
	ann.See(`column("Done").contains(card("Rent a car"))`, true)
	bob.See(`!!card("Rent a car")`, false)
	ann.drag(`card("Buy tram passes")`, `column("Doing")`)
	bob.drag(`card("Buy tram passes")`, `column("Done")`)
	ann.enter(`column("Maybe").querySelector("input")`, "Day trip to Sintra")
	bob.click(`column("Maybe").querySelector("[data-action=delete]")`)
	bob.drop(file, `card("Book flights")`)
	bob.See(`all(".download .name").length`, 1)
	ann.behind("14:10.")
	ann.Write(" Metro to the flat 🚇")
	bob.behind("queues.")
	bob.Write("\nPastéis in Belém 🥧, then fado in the evening.")
	ann.status("waiting")
	bob.status("offline")
	bob.Look("offline")

	bob.click(`$("#online")`)
	p.see("notes.value", "Friday\nLand at 14:10. Metro to the flat 🚇\n\nSaturday\nTram 28 to the castle, before the queues.\nPastéis in Belém 🥧, then fado in the evening.")
	p.see(`all(".card .title").map((e) => e.textContent.split(" ")[0]).sort().join()`, "Book,Buy,Day,Find,Pack")
	p.see(`layout().startsWith("No column,Day trip to Sintra|")`, true)
	p.see(`$("#status").dataset.state`, "synced")
	bob.See("layout()", ann.Eval("layout()"))
	ann.Look("stray")
	ann.drag(`card("Day trip to Sintra")`, `column("To do")`)
	p.see(`$("#strays").hidden`, true)

	ann.Call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": folder, "eventsEnabled": true})
	ann.Send("Runtime.evaluate", object{"expression": `$(".download").click()`})
	for m := ann.Next(); m.Method != "Browser.downloadProgress" || m.Params["state"] != "completed"; m = ann.Next() {
	}
	if got, err := os.ReadFile(filepath.Join(folder, "tickets.pdf")); !bytes.Equal(got, content) {
		p.t.Errorf("the download has %d bytes of %d: %v", len(got), len(content), err)
	}

	ann.behind("🚇")
	bob.mark("fado in the evening")
	ann.See(`[$(".caret")?.dataset.name, $(".layer mark")?.textContent]`, []string{"Bob", "fado in the evening"})
	ann.Write(", dinner at 8")
	bob.See(`$(".layer")?.firstChild.data.endsWith("dinner at 8")`, true)
	bob.See("notes.value.slice(notes.selectionStart, notes.selectionEnd)", "fado in the evening")
	ann.See(`$(".layer mark")?.textContent`, "fado in the evening")
	ann.Look("wide-light")
	bob.Look("wide-dark")
	ann.Resize(390, "light")
	ann.Look("narrow-light")
	ann.Resize(320, "light")
	ann.See(`$("#title").scrollWidth <= $("#title").clientWidth`, true)
	ann.Look("phone")
	ann.Resize(1280, "light")
}

func (p pair) markup() {
	const markup = `<img src=x onerror=alert(1)>`
	p.bob.enter(`column("Done").querySelector("input")`, markup)
	p.reset(markup)
	p.bob.See(`$(".layer")?.firstChild.data`, markup)
	p.see(`[!!card("`+markup+`"), all("main img").length]`, []any{true, 0})
}

// typing has both type and correct at full speed, with neighbouring carets.
func (p pair) typing() {
	p.reset("<|>")
	p.ann.Eval(`notes.setSelectionRange(0, 0)`)
	p.ann.Press("Backspace") // has no effect, nor on the next edit
	p.ann.behind("<")
	p.bob.behind("|")
	var hers, his string
	for i := range 12 {
		a, b := fmt.Sprint(i, "🙂"), fmt.Sprint("é", i)
		hers, his = hers+a, his+b
		p.ann.Write(a + "🙂")
		p.bob.Write(b)
		p.ann.Press("Backspace")
	}
	p.see("notes.value", "<"+hers+"|"+his+">")
	p.ann.See("notes.value[notes.selectionStart]", "|")
	p.bob.See("notes.value[notes.selectionStart]", ">")
}

// inFlight lets Bob's edit overtake the first of Ann's keystrokes, at the same place.
func (p pair) inFlight() {
	for _, c := range []struct{ ann, bob, between, want string }{
		{"", "", "(xMN)", "(xMNOB)"},
		{"", "x", "(xMN)", "(BMNO)"},
		{"x", "", "(MN)", "(MNOB)"},
	} {
		p.reset("(x)")
		p.ann.intercept(`await new Promise((go) => (window.release = go)); return send();`)
		for u, replaced := range map[*user]string{p.ann: c.ann, p.bob: c.bob} {
			if u.behind("x"); replaced != "" {
				u.mark(replaced)
			}
		}
		p.ann.Write("M")
		p.ann.Write("N")
		p.bob.Write("B")
		p.bob.status("synced") // Ann's device has it, and her page shows it with the answer
		p.ann.See("notes.value", c.between)
		p.ann.Eval("release()")
		p.bob.See(`notes.value.includes("N")`, true)
		p.ann.Write("O")
		p.see("notes.value", c.want)
	}
}

func (p pair) compose() {
	p.reset("one two")
	p.ann.behind("two")
	p.ann.Call("Input.imeSetComposition", object{"text": "に", "selectionStart": 1, "selectionEnd": 1})
	p.bob.mark("one")
	p.bob.Write("eleven")
	p.bob.enter(`column("Done").querySelector("input")`, "Later")
	p.ann.See(`!!card("Later")`, true) // so the text has arrived too
	p.ann.Call("Input.imeSetComposition", object{"text": "にほん", "selectionStart": 3, "selectionEnd": 3})
	p.ann.Write("日本")
	p.ann.Write("!")
	p.see("notes.value", "eleven two日本!")
}

func (p pair) undo() {
	p.reset("a b")
	p.bob.Eval(`card("Later").focus()`)
	p.bob.Press("Delete")
	p.see(`!!card("Later")`, false)
	p.bob.behind("b")
	p.bob.Write(" Bob")
	p.ann.behind("a")
	p.ann.Write(" Ann")
	p.see("notes.value", "a Ann b Bob")
	p.bob.Press("Ctrl+z")
	p.see("notes.value", "a Ann b")
	p.bob.click(`$("#undo")`)
	p.see(`column("Done").contains(card("Later") ?? null)`, true)
	p.bob.Press("Ctrl+Shift+Z", "Ctrl+y")
	p.see(`[notes.value, !!card("Later")]`, []any{"a Ann b Bob", false})
}

// failures loses a request, loses an answer, and refuses an edit.
func (p pair) failures() {
	p.reset("0")
	for i, code := range []string{`socket.close()`, `socket.onmessage = ({data}) => JSON.parse(data).done && socket.close(); send()`} {
		p.ann.intercept(code)
		p.ann.Write(fmt.Sprint(i + 1))
		p.ann.Write("-")
		p.see("notes.value", "01-2-"[:3+2*i])
		p.ann.status("synced")
	}
	p.ann.intercept(`const {id} = await JSON.parse(message); // an answer comes later than its request
		socket.onmessage({data: JSON.stringify({id, done: true, error: {code: "refused", message: "disk full"}})})`)
	p.ann.Write("3")
	p.ann.See(`[notes.value, $("#toast span").innerText]`, []string{"01-2-3", "The edit was not saved: disk full"})
	p.bob.See("notes.value", "01-2-3") // it is tried again
	p.ann.click(`$("#toast button")`)
}

func (p pair) kill() {
	ann, bob := p.ann, p.bob
	p.reset("first line\nthe middle of it all\nlast line")
	bob.behind("middle")
	ann.See(`all(".caret").length`, 1)
	bob.process.kill()
	bob.status("lost")
	bob.Write(" (typed meanwhile)")
	bob.Look("lost")
	ann.mark("first")
	ann.Write("top")
	ann.mark("last")
	ann.Write("bottom")
	ann.See(`all("#others .avatar, .caret").length`, 0)
	ann.status("waiting")
	bob.process = start(p.t, bob.process.dir, "-port", bob.process.url.Port())
	p.see("notes.value", "top line\nthe middle (typed meanwhile) of it all\nbottom line")
	bob.See("notes.value.slice(notes.selectionStart, notes.selectionStart + 6)", " of it")
	p.see(`[$("#status").dataset.state, all("#others .avatar").length]`, []any{"synced", 1})
}

func (p pair) boards() {
	ann, bob := p.ann, p.bob
	p.see(`card("Pack").querySelector(".author").textContent`, "Added by Ann")

	// A double click and a held key each delete one card.
	const todo = `all(".card .title", column("To do")).map((e) => e.textContent)`
	before := bob.Eval(todo).([]any)
	first := fmt.Sprintf("card(%q)", before[0])
	bob.doubleClick(first+`.querySelector("[data-action=delete]")`, "!"+first)
	bob.Eval(fmt.Sprintf("card(%q).focus()", before[1]))
	bob.Call("Input.dispatchKeyEvent", object{"type": "keyDown", "key": "Delete", "autoRepeat": true})
	bob.status("synced")
	p.see(todo, before[1:])

	// The form is submitted twice.
	bob.load("Runtime.evaluate", object{"expression": `$("#new-board input").value = "Packing"; $("#new-board").requestSubmit(); $("#new-board").requestSubmit()`})
	bob.See("document.title", "Packing")
	bob.enter(`column("To do").querySelector("input")`, "Socks")
	bob.See(`[!!card("Socks"), all("#tabs a").length]`, []any{true, 2})
	bob.click(`card("Socks").querySelector("[data-action=link]")`)
	bob.click(`$("#link-dialog button")`)
	bob.See(`card("Socks").querySelector(".link").textContent`, "→ Weekend in Lisbon")
	ann.See(`$("#tabs .unread")?.textContent`, "Packing")
	ann.click(`$("#boards")`)
	ann.See(`all("#board-list a").map((e) => e.textContent).sort()`, []string{"Packing", "Weekend in Lisbon"})
	ann.Press("Escape")
	ann.click(`card("Book flights").querySelector("[data-action=link]")`)
	ann.click(`$("#link-dialog button")`)
	ann.See(`card("Book flights").querySelector(".link").textContent`, "→ Packing")
	ann.Look("boards")
	ann.load("Runtime.evaluate", object{"expression": `card("Book flights").querySelector(".link").click()`})
	ann.See(`card("Socks")?.querySelector(".author").textContent`, "Added by Bob")
	for _, u := range []*user{ann, bob} {
		u.See(`all("#tabs a").map((e) => e.textContent)`, []string{"Packing", "Weekend in Lisbon"})
		u.load("Runtime.evaluate", object{"expression": `all("#tabs a")[1].click()`})
		u.status("synced")
	}

	// Undo outlasts the switch of boards, and the card keeps its author.
	bob.click(`$("#undo")`)
	p.see(todo, before)
	p.see(first+`.querySelector(".author").textContent`, "Added by Ann")
}

func (p pair) trash() {
	ann, bob := p.ann, p.bob
	const tabs = `all("#tabs a").map((e) => e.textContent)`
	bob.load("Runtime.evaluate", object{"expression": `$("#delete-board").click()`})
	bob.See("document.title", "Packing")
	p.see(tabs, []string{"Packing"})
	ann.See(`$("#deleted").hidden`, false)
	ann.Look("deleted")

	bob.See(`card("Socks").querySelector(".link").textContent`, "→ Weekend in Lisbon (in the trash)")
	bob.load("Runtime.evaluate", object{"expression": `card("Socks").querySelector(".link").click()`})
	bob.See(`[document.title, $("#deleted").hidden]`, []any{"Weekend in Lisbon", false})

	bob.click(`$("#trash")`)
	bob.See(`$("#trash-list span").textContent`, "Weekend in Lisbon (30 days left)")
	bob.Look("trash")
	bob.click(`$("#trash-list button")`)
	p.see(tabs, []string{"Packing", "Weekend in Lisbon"})
	ann.See(`$("#deleted").hidden`, true)
	bob.status("synced")
}

func (p pair) members() {
	ann, bob := p.ann, p.bob
	const names = `all("#member-list span").map((e) => e.textContent).sort()`
	ann.click(`$("#members")`)
	ann.See(names, []string{"Ann (you)", "Bob"})
	bob.See(`all("#member-list button").length`, 0)
	ann.Look("members")
	bob.click(`$("#online")`)
	bob.status("offline")
	bob.enter(`column("Done").querySelector("input")`, "Offline work")
	bob.See(`!!card("Offline work")`, true)

	ann.Eval(`void (window.confirm = (text) => (window.question = text))`)
	ann.click(`$("#member-list button")`)
	ann.See(`[question, $("#toast span").textContent].map((text) => text.includes("offline"))`, []bool{true, true})
	ann.See(names, []string{"Ann (you)"})
	ann.See(`$("#settle").hidden`, true) // Bob has added a board, which the workspace owns
	ann.Press("Escape")
	bob.click(`$("#online")`)
	bob.status("removed")
	bob.load("Page.reload", object{})
	bob.status("removed")
	bob.See(`$("#removed").hidden`, false)
	bob.enter(`column("Done").querySelector("input")`, "Refused")
	bob.See(`$("#toast span").textContent`, "The edit was not saved: you were removed from this workspace; ask for a new ticket, and paste it under Join…")
	bob.Look("removed")
	bob.click(`$("#toast button")`)
	ann.See(`!!card("Offline work")`, false)

	board := ann.Eval("location.hash.slice(1)").(string)
	must.Get(bob.process.call("join", board, must.Get(ann.process.call("invite", board, ""))))
	bob.See(names, []string{"Ann", "Bob (you)"})
	bob.See(`$("#removed").hidden`, true)
	p.see(`all("#others .avatar").length`, 1)
	p.see(`!!card("Offline work")`, true)
}

func (p pair) paste() {
	p.reset("[]")
	for _, u := range []*user{p.ann, p.bob} {
		u.Eval(`window.paste = ("and so on ".repeat(100) + "\n").repeat(2000); notes.focus()`)
	}
	p.ann.Eval(`notes.setRangeText(paste, 1, 1, "end"); notes.dispatchEvent(new InputEvent("input"))`)
	p.bob.See("notes.textLength > 2e6", true)
	p.bob.Eval("notes.setSelectionRange(0, 1)")
	p.ann.Write("A")
	p.bob.Write("B")
	p.see(`[notes.value[0], notes.value.slice(-2)]`, []string{"B", "A]"})
	p.see(`notes.value.slice(1, -2) === paste`, true)
	p.ann.See("notes.textLength - notes.selectionStart", 1)
	p.bob.See("notes.selectionStart", 1)
}

func (p pair) leave() {
	ann, bob := p.ann, p.bob
	bob.load("Page.navigate", object{"url": "http://" + bob.process.url.Host + "/?" + bob.process.url.RawQuery})
	bob.Eval(`$("#name-dialog").close()`)
	bob.status("synced") // the page has its tab, and nothing is left to deliver

	ann.See(`$("#leave").hidden`, true)
	bob.Eval(`void (window.confirm = () => true)`)
	bob.click(`$("#online")`)
	bob.status("offline")
	bob.click(`$("#members")`)
	if bob.Eval(`$("#leave").click(); $("#leaving").checkVisibility()`) != true {
		p.t.Error("leaving shows no progress")
	}
	bob.See(`[$("#members-error").innerText, $("#leaving").hidden]`, []any{"You have not left: you are offline; switch to Online, and try again", true})
	bob.Press("Escape")
	bob.click(`$("#online")`)
	bob.status("synced")

	bob.click(`$("#members")`)
	bob.load("Runtime.evaluate", object{"expression": `$("#leave").click()`})
	bob.See(`[document.title, $("#toast span").textContent]`, []string{"Our board", "That board is not on this device, so you see another one."})
	ann.See(`all("#member-list span").map((e) => e.textContent)`, []string{"Ann (you)"})

	// The board that Bob has added takes edits as before.
	ann.load("Runtime.evaluate", object{"expression": `all("#tabs a")[0].click()`})
	ann.See("document.title", "Packing")
	ann.enter(`column("To do").querySelector("input")`, "Shoes")
	ann.See(`[!!card("Shoes"), $("#locked").hidden]`, []bool{true, true})
}

// TestEarlierWorkspace has one of release 0.6.0, whose members own the boards that they add. The uploads share its browser.
func TestEarlierWorkspace(t *testing.T) {
	testbed.Long(t)
	const fixture = "../../testdata/workspace-0.6.0/"
	b, dir := chromium.Start(t), t.TempDir()
	n := must.Get(node.Open(t.Context(), node.Options{Repo: dir, Offline: true}))
	must.Get(n.Restore(t.Context(), []string{fixture + "backup.tar"}, node.RestoreOptions{Key: true}))
	must.Succeed(t, n.Close())

	ann := newUser(t, b, dir, "Ann", "light")
	ann.unlock(string(must.Get(os.ReadFile(fixture + "recovery.txt"))))
	ann.switchDuringUpload()
}

// unlock has Bob add a board and leave.
func (ann *user) unlock(key string) {
	board := ann.Eval("location.hash.slice(1)").(string)
	bob := start(ann.t, ann.t.TempDir(), "-join", must.Get(ann.process.call("invite", board, "")))
	his := must.Get(bob.call("board", board, "Bob's"))
	ann.See(`all("#tabs a").some((e) => e.textContent === "Bob's")`, true)
	ann.load("Runtime.evaluate", object{"expression": fmt.Sprintf("location.hash = %q", his)})
	ann.status("synced")
	must.Get(bob.call("leave", board, ""))

	ann.See(`$("#locked").hidden`, false)
	ann.click("notes")
	ann.Write("kept")
	ann.See(`$("#toast span").textContent`, "The edit was not saved: this board is read-only until the workspace's creator has confirmed a change of members")
	ann.Look("locked")

	// The typing is unsaved, so the test's clicks would wait.
	ann.Eval(`$("#locked button").click(); $("#key").value = "junk"; $("#settle button").click()`)
	ann.See(`$("#members-error").innerText.includes("not this workspace's recovery key")`, true)
	ann.See(`$("#settle button").checkVisibility()`, true)
	ann.Look("unlock")
	ann.Eval(`$("#key").value = $1; $("#settle button").click()`, key)
	ann.status("alone")
	ann.See(`[notes.value, $("#locked").hidden, $("#members-dialog").open]`, []any{"kept", true, false})
}

// switchDuringUpload switches boards, which must wait for the attachments.
func (ann *user) switchDuringUpload() {
	first := ann.Eval("location.hash")
	ann.load("Runtime.evaluate", object{"expression": `$("#new-board input").value = "Packing"; $("#new-board").requestSubmit()`})
	ann.See("document.title", "Packing")
	second := ann.Eval("location.hash")
	ann.enter(`column("To do").querySelector("input")`, "Socks")
	ann.See(`!!card("Socks")`, true)

	// The second upload is slow.
	ann.Eval(`{
		const [real, slow] = [fetch, Promise.withResolvers()];
		window.finish = slow.resolve;
		window.fetch = async (url, options) => {
			if (url.includes("name=b.txt")) await slow.promise;
			return real(url, options);
		};
		const dataTransfer = new DataTransfer();
		for (const name of ["a.txt", "b.txt", "c.txt"]) dataTransfer.items.add(new File([name], name));
		card("Socks").dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
	}`)
	ann.See(`all(".download .name").length`, 1)
	ann.status("saving")
	ann.Eval("location.hash = $1", first)
	ann.See(`$("#toast").innerText.includes("attachments")`, true)
	ann.load("Runtime.evaluate", object{"expression": "finish()"})
	ann.See("location.hash", first)

	ann.status("alone")
	ann.load("Runtime.evaluate", object{"expression": fmt.Sprintf("location.hash = %q", second)})
	ann.See(`all(".download .name").map((e) => e.textContent).sort()`, []string{"a.txt", "b.txt", "c.txt"})
}
