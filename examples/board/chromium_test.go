package main

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// patience bounds one wait, on a busy machine too.
const patience = time.Minute

// browser drives Chromium by the DevTools protocol: JSON messages on two pipes, each ended by a zero byte.
type browser struct {
	t    *testing.T
	pipe *os.File
	in   *bufio.Reader
	out  io.Writer
	id   int
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newBrowser(t *testing.T) *browser {
	program, err := exec.LookPath("chromium")
	if err != nil || runtime.GOOS == "windows" {
		t.Skip("needs chromium on the PATH of a Unix system")
	}
	// Not t.TempDir, which fails the test if a child of the browser is still writing there.
	profile, err := os.MkdirTemp("", "chromium")
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(profile) })
	cmd := exec.CommandContext(t.Context(), program, "--headless", "--remote-debugging-pipe", "--user-data-dir="+profile,
		"--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--blink-settings=primaryHoverType=2,availableHoverTypes=2", // as with a mouse
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "about:blank")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	commands, out, err := os.Pipe()
	check(t, err)
	defer commands.Close()
	in, answers, err := os.Pipe()
	check(t, err)
	defer answers.Close()
	cmd.ExtraFiles = []*os.File{commands, answers}
	cmd.Cancel, cmd.WaitDelay = out.Close, 10*time.Second // it quits when the pipe closes
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait(); in.Close() })
	return &browser{t: t, pipe: in, in: bufio.NewReader(in), out: out}
}

type message struct {
	ID      int    `json:"id"`
	Session string `json:"sessionId,omitempty"`
	Method  string `json:"method"`
	Params  object `json:"params"`
	Result  object `json:"result,omitempty"`
	Error   object `json:"error,omitempty"`
}

// A window is one page of the browser.
type window struct {
	*browser
	session string
}

func (b *browser) newWindow() window {
	w := window{browser: b}
	target := w.call("Target.createTarget", object{"url": "about:blank", "newWindow": true})
	w.session = w.call("Target.attachToTarget", object{"targetId": target["targetId"], "flatten": true})["sessionId"].(string)
	w.call("Page.enable", object{})
	w.call("Runtime.enable", object{})
	w.call("Emulation.setFocusEmulationEnabled", object{"enabled": true})
	return w
}

func (w window) send(method string, params object) int {
	w.id++
	data, err := json.Marshal(message{ID: w.id, Session: w.session, Method: method, Params: params})
	check(w.t, err)
	_, err = w.out.Write(append(data, 0))
	check(w.t, err)
	return w.id
}

// next reads a message. Errors of any page fail the test.
func (b *browser) next() (m message) {
	b.t.Helper()
	check(b.t, b.pipe.SetReadDeadline(time.Now().Add(2*patience)))
	data, err := b.in.ReadBytes(0)
	check(b.t, err)
	check(b.t, json.Unmarshal(data[:len(data)-1], &m))
	if m.Error != nil || m.Result["exceptionDetails"] != nil || m.Method == "Runtime.exceptionThrown" || m.Method == "Page.javascriptDialogOpening" {
		b.t.Fatalf("browser: %.2500s", data[:len(data)-1])
	}
	return m
}

func (w window) call(method string, params object) object {
	w.t.Helper()
	for id := w.send(method, params); ; {
		if m := w.next(); m.ID == id {
			return m.Result
		}
	}
}

// load calls a method that loads a page, and waits for the page.
func (w window) load(method string, params object) {
	w.t.Helper()
	w.send(method, params)
	for m := w.next(); m.Method != "Page.loadEventFired" || m.Session != w.session; m = w.next() {
	}
	w.eval(`
		window.$ = (selector) => document.querySelector(selector);
		window.all = (selector, root = document) => [...root.querySelectorAll(selector)];
		window.card = (title) => all(".card").find((e) => e.querySelector(".title").textContent === title);
		window.column = (title) => all(".column").find((e) => e.querySelector("h2").textContent === title);
		window.layout = () => all(".column:not([hidden])").map((c) => all("h2, .card .title", c).map((e) => e.textContent).join()).join("|");
		window.notes = $("#notes");`)
}

// eval evaluates JavaScript, in which $1, $2 and so on stand for the arguments.
func (w window) eval(code string, args ...any) any {
	w.t.Helper()
	for i, arg := range args {
		data, err := json.Marshal(arg)
		check(w.t, err)
		code = strings.Replace(code, fmt.Sprint("$", i+1), string(data), 1)
	}
	r := w.call("Runtime.evaluate", object{"expression": code, "awaitPromise": true, "returnByValue": true})
	return r["result"].(object)["value"]
}

// see waits until an expression has a value.
func (w window) see(expression string, want any) {
	w.t.Helper()
	w.eval(`new Promise((done, failed) => {
		const [want, get] = [JSON.stringify($1), () => JSON.stringify(`+expression+`)];
		const look = () => get() === want ? done(clearTimeout(timer)) : setTimeout(look, 20); // a field's value changes without an event
		const timer = setTimeout(() => failed("got " + get()?.slice(0, 400) + ", want " + want.slice(0, 400) + " in " + document.body.innerText.slice(0, 400)), $2);
		look();
	})`, want, patience.Milliseconds())
}

// point returns a point near the top of an element, once the page's own edits have stopped moving it.
func (w window) point(element string) (x, y any) {
	w.t.Helper()
	w.see(element+`?.checkVisibility() && $("#status").dataset.state !== "saving"`, true)
	p := w.eval(`{
		const e = ` + element + `;
		e.scrollIntoView({block: "nearest", inline: "nearest"});
		const r = e.getBoundingClientRect();
		[r.x + r.width / 2, r.y + Math.min(r.height / 2, 8)]
	}`).([]any)
	return p[0], p[1]
}

func (w window) mouse(element string, types ...string) {
	w.t.Helper()
	x, y := w.point(element)
	for _, typ := range types {
		w.call("Input.dispatchMouseEvent", object{"type": typ, "x": x, "y": y, "button": "left", "clickCount": 1})
	}
}

func (w window) click(element string) {
	w.t.Helper()
	w.mouse(element, "mousePressed", "mouseReleased")
}

func (w window) drag(from, to string) {
	w.t.Helper()
	w.mouse(from, "mousePressed")
	w.mouse(to, "mouseMoved", "mouseMoved", "mouseReleased")
}

// drop drags a file from the disk onto an element.
func (w window) drop(file, element string) {
	w.t.Helper()
	x, y := w.point(element)
	for _, typ := range []string{"dragEnter", "dragOver", "drop"} {
		w.call("Input.dispatchDragEvent", object{"type": typ, "x": x, "y": y, "data": object{"items": []any{}, "files": []string{file}, "dragOperationsMask": 1}})
	}
}

// press presses keys such as "Enter" and "Shift+ArrowUp".
func (w window) press(keys ...string) {
	w.t.Helper()
	for _, key := range keys {
		names := strings.Split(key, "+")
		key, modifiers := names[len(names)-1], 0
		for _, name := range names {
			modifiers |= map[string]int{"Ctrl": 2, "Shift": 8}[name]
		}
		event := object{"key": key, "modifiers": modifiers, "windowsVirtualKeyCode": map[string]int{"Backspace": 8, "Enter": 13, "Escape": 27}[key]}
		if key == "Enter" {
			event["text"] = "\r"
		}
		for _, event["type"] = range []string{"keyDown", "keyUp"} {
			w.call("Input.dispatchKeyEvent", event)
		}
	}
}

func (w window) write(text string) { w.call("Input.insertText", object{"text": text}) }

// enter types a line into a field.
func (w window) enter(field, text string) {
	w.t.Helper()
	w.click(field)
	w.write(text)
	w.press("Enter")
}

func (w window) resize(width int, scheme string) {
	w.call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 760, "deviceScaleFactor": 1, "mobile": false})
	w.call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
}

// look checks that nothing is wider than the window, and takes a screenshot, which go test -artifacts keeps.
func (w window) look(name string) {
	w.t.Helper()
	w.see("document.documentElement.scrollWidth <= innerWidth", true)
	png, err := base64.StdEncoding.DecodeString(w.call("Page.captureScreenshot", object{})["data"].(string))
	check(w.t, err)
	check(w.t, os.WriteFile(filepath.Join(w.t.ArtifactDir(), name+".png"), png, 0o644))
}
