package ui_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// patience bounds a whole session with the browser, on a busy machine too.
const patience = 3 * time.Minute

type object = map[string]any

// browser drives one tab of Chromium by the DevTools protocol: JSON messages on two pipes,
// each ended by a zero byte.
type browser struct {
	t       *testing.T
	in      *bufio.Reader
	out     io.Writer
	session string
	id      int
}

func newBrowser(t *testing.T) *browser {
	program, err := exec.LookPath("chromium")
	if err != nil || runtime.GOOS == "windows" {
		t.Skip("needs chromium on the PATH of a Unix system")
	}
	// Not t.TempDir, which fails the test if a child of the browser is still writing there.
	profile, err := os.MkdirTemp("", "chromium")
	must.Succeed(t, err)
	t.Cleanup(func() { os.RemoveAll(profile) })
	cmd := exec.CommandContext(t.Context(), program, "--headless", "--remote-debugging-pipe", "--user-data-dir="+profile,
		"--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "about:blank")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	commands, out, err := os.Pipe()
	must.Succeed(t, err)
	defer commands.Close()
	in, answers, err := os.Pipe()
	must.Succeed(t, err)
	defer answers.Close()
	cmd.ExtraFiles = []*os.File{commands, answers}
	cmd.Cancel, cmd.WaitDelay = out.Close, 10*time.Second // it quits when the pipe closes
	must.Succeed(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait(); in.Close() })
	must.Succeed(t, in.SetReadDeadline(time.Now().Add(patience)))

	b := &browser{t: t, in: bufio.NewReader(in), out: out}
	tab := b.call("Target.createTarget", object{"url": "about:blank"})
	b.session = b.call("Target.attachToTarget", object{"targetId": tab["targetId"], "flatten": true})["sessionId"].(string)
	b.call("Page.enable", object{})
	b.call("Runtime.enable", object{})
	b.call("Emulation.setFocusEmulationEnabled", object{"enabled": true})
	b.call("Browser.grantPermissions", object{"permissions": []string{"clipboardReadWrite", "clipboardSanitizedWrite"}})
	return b
}

type message struct {
	ID      int    `json:"id"`
	Session string `json:"sessionId,omitempty"`
	Method  string `json:"method"`
	Params  object `json:"params"`
	Result  object `json:"result,omitempty"`
	Error   object `json:"error,omitempty"`
}

func (b *browser) send(method string, params object) int {
	b.id++
	data, err := json.Marshal(message{ID: b.id, Session: b.session, Method: method, Params: params})
	must.Succeed(b.t, err)
	_, err = b.out.Write(append(data, 0))
	must.Succeed(b.t, err)
	return b.id
}

// next reads a message. Errors of the page fail the test.
func (b *browser) next() (m message) {
	b.t.Helper()
	data, err := b.in.ReadBytes(0)
	must.Succeed(b.t, err)
	must.Succeed(b.t, json.Unmarshal(data[:len(data)-1], &m))
	switch {
	case m.Error != nil, m.Result["exceptionDetails"] != nil, m.Method == "Runtime.exceptionThrown", m.Method == "Page.javascriptDialogOpening":
		b.t.Fatalf("browser: %s", data[:len(data)-1])
	}
	return m
}

func (b *browser) call(method string, params object) object {
	b.t.Helper()
	for id := b.send(method, params); ; {
		if m := b.next(); m.ID == id {
			return m.Result
		}
	}
}

func (b *browser) open(url string) {
	b.t.Helper()
	b.send("Page.navigate", object{"url": url})
	for b.next().Method != "Page.frameNavigated" {
	}
}

func (b *browser) eval(format string, args ...any) any {
	b.t.Helper()
	r := b.call("Runtime.evaluate", object{"expression": fmt.Sprintf(format, args...), "awaitPromise": true, "returnByValue": true})
	return r["result"].(object)["value"]
}

// see waits until an element has the text.
func (b *browser) see(selector, text string) {
	b.t.Helper()
	b.eval(`new Promise((done, failed) => {
		const look = () => document.querySelector(%q)?.checkVisibility() && content(document.querySelector(%[1]q)).includes(%q) && done();
		const content = (e) => e.matches("input, textarea") ? e.value : e.innerText;
		setInterval(look, 50); // a field's value changes without an event
		setTimeout(() => failed("not on the page: " + document.body.innerText), %d);
		look();
	})`, selector, text, (patience / 3).Milliseconds())
}

// until waits for a JavaScript condition.
func (b *browser) until(condition string) {
	b.t.Helper()
	b.eval("new Promise((done) => setInterval(() => (%s) && done(), 50))", condition)
}

// input sends events of the given types to the middle of an element.
func (b *browser) input(selector, method string, event object, types ...string) {
	b.t.Helper()
	maps.Copy(event, b.eval(`{
		const e = document.querySelector(%q);
		e.scrollIntoView({block: "center"});
		const r = e.getBoundingClientRect();
		({x: r.x + r.width / 2, y: r.y + r.height / 2})
	}`, selector).(object))
	for _, event["type"] = range types {
		b.call(method, event)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.input(selector, "Input.dispatchMouseEvent", object{"button": "left", "clickCount": 1}, "mousePressed", "mouseReleased")
}

// copy clicks an element and returns what that puts on the clipboard.
func (b *browser) copy(selector string) (text string) {
	b.t.Helper()
	b.eval(`navigator.clipboard.writeText("")`)
	b.click(selector)
	for text == "" { // patience ends this
		text = b.eval("navigator.clipboard.readText()").(string)
	}
	return text
}

// press presses Tab, Enter or Escape.
func (b *browser) press(key string) {
	b.t.Helper()
	event := object{"key": key, "windowsVirtualKeyCode": map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key]}
	if key == "Enter" {
		event["text"] = "\r"
	}
	for _, event["type"] = range []string{"keyDown", "keyUp"} {
		b.call("Input.dispatchKeyEvent", event)
	}
}

func (b *browser) focused(selector string) bool {
	return b.eval("document.activeElement.matches(%q)", selector).(bool)
}

// tabTo presses Tab until an element has the focus.
func (b *browser) tabTo(selector string) {
	b.t.Helper()
	for i := 0; !b.focused(selector); i++ {
		if i == 60 {
			b.t.Fatalf("Tab does not reach %s", selector)
		}
		b.press("Tab")
	}
}

// enter uses a control by keyboard: it types text, if any, and presses Enter.
func (b *browser) enter(selector, text string) {
	b.t.Helper()
	b.see(selector, "")
	b.tabTo(selector)
	if text != "" {
		b.write(text)
	}
	b.press("Enter")
}

func (b *browser) write(text string) { b.call("Input.insertText", object{"text": text}) }

// drop drags files from the disk onto the page.
func (b *browser) drop(files ...string) {
	b.t.Helper()
	data := object{"items": []any{}, "files": files, "dragOperationsMask": 1}
	b.input("h1", "Input.dispatchDragEvent", object{"data": data}, "dragEnter", "dragOver", "drop")
}

func (b *browser) screenshot(name string) {
	png, err := base64.StdEncoding.DecodeString(b.call("Page.captureScreenshot", object{"captureBeyondViewport": true})["data"].(string))
	must.Succeed(b.t, err)
	must.Succeed(b.t, os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), png, 0o644))
}
