// Package chromium drives the pages of tests in a headless Chromium, which reaches only loopback or a network namespace.
package chromium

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

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// Patience bounds one wait, on a busy machine too.
const Patience = time.Minute

type object = map[string]any

// Browser drives Chromium by the DevTools protocol: JSON messages on two pipes, each ended by a zero byte.
type Browser struct {
	t    *testing.T
	pipe *os.File
	in   *bufio.Reader
	out  io.Writer
	id   int
}

// Start starts a browser that ends with the test, or skips the test if there is none.
func Start(t *testing.T) *Browser {
	return start(t, (*exec.Cmd).Start, "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
}

// StartOn is Start in a network namespace, where the browser reaches every address and accepts every certificate. on is
// the Do of a netns host.
func StartOn(t *testing.T, on func(func() error) error) *Browser {
	return start(t, func(cmd *exec.Cmd) error { return on(cmd.Start) }, "--ignore-certificate-errors")
}

func start(t *testing.T, launch func(*exec.Cmd) error, networkFlag string) *Browser {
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
		"--blink-settings=primaryHoverType=2,availableHoverTypes=2", // as with a mouse
		"--no-proxy-server", networkFlag, "about:blank")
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
	must.Succeed(t, launch(cmd))
	t.Cleanup(func() { cmd.Wait(); in.Close() })
	return &Browser{t: t, pipe: in, in: bufio.NewReader(in), out: out}
}

// Message is a command, its answer or an event.
type Message struct {
	ID      int    `json:"id"`
	Session string `json:"sessionId,omitempty"`
	Method  string `json:"method"`
	Params  object `json:"params"`
	Result  object `json:"result,omitempty"`
	Error   object `json:"error,omitempty"`
}

// A Window is one page of the browser.
type Window struct {
	*Browser
	session string
}

// NewWindow opens an empty window, which always has the focus.
func (b *Browser) NewWindow() Window {
	w := Window{Browser: b}
	target := w.Call("Target.createTarget", object{"url": "about:blank", "newWindow": true})
	w.session = w.Call("Target.attachToTarget", object{"targetId": target["targetId"], "flatten": true})["sessionId"].(string)
	w.Call("Page.enable", object{})
	w.Call("Runtime.enable", object{})
	w.Call("Emulation.setFocusEmulationEnabled", object{"enabled": true})
	return w
}

// Send sends a command, and returns its ID.
func (w Window) Send(method string, params object) int {
	w.id++
	data, err := json.Marshal(Message{ID: w.id, Session: w.session, Method: method, Params: params})
	must.Succeed(w.t, err)
	_, err = w.out.Write(append(data, 0))
	must.Succeed(w.t, err)
	return w.id
}

// Next reads a message. Errors of any page fail the test.
func (b *Browser) Next() (m Message) {
	b.t.Helper()
	must.Succeed(b.t, b.pipe.SetReadDeadline(time.Now().Add(2*Patience)))
	data, err := b.in.ReadBytes(0)
	must.Succeed(b.t, err)
	must.Succeed(b.t, json.Unmarshal(data[:len(data)-1], &m))
	if m.Error != nil || m.Result["exceptionDetails"] != nil || m.Method == "Runtime.exceptionThrown" || m.Method == "Page.javascriptDialogOpening" {
		b.t.Fatalf("browser: %.2500s", data[:len(data)-1])
	}
	return m
}

// Call sends a command, and waits for its result.
func (w Window) Call(method string, params object) object {
	w.t.Helper()
	for id := w.Send(method, params); ; {
		if m := w.Next(); m.ID == id {
			return m.Result
		}
	}
}

// Load calls a method that loads a page, and waits for the page.
func (w Window) Load(method string, params object) {
	w.t.Helper()
	w.Send(method, params)
	for m := w.Next(); m.Method != "Page.loadEventFired" || m.Session != w.session; m = w.Next() {
	}
}

// Eval evaluates JavaScript, in which $1, $2 and so on stand for the arguments.
func (w Window) Eval(code string, args ...any) any {
	w.t.Helper()
	for i, arg := range args {
		data, err := json.Marshal(arg)
		must.Succeed(w.t, err)
		code = strings.Replace(code, fmt.Sprint("$", i+1), string(data), 1)
	}
	r := w.Call("Runtime.evaluate", object{"expression": code, "awaitPromise": true, "returnByValue": true})
	return r["result"].(object)["value"]
}

// See waits until an expression has a value.
func (w Window) See(expression string, want any) {
	w.t.Helper()
	w.Eval(`new Promise((done, failed) => {
		const [want, get] = [JSON.stringify($1), () => JSON.stringify(`+expression+`)];
		const look = () => get() === want ? done(clearTimeout(timer)) : setTimeout(look, 20); // a field's value changes without an event
		const timer = setTimeout(() => failed("got " + get()?.slice(0, 400) + ", want " + want.slice(0, 400) + " in " + document.body.innerText.slice(0, 400)), $2);
		look();
	})`, want, Patience.Milliseconds())
}

// Hit calls click, which aims at an element and clicks there, until the click has reached the element. News from a server
// can move it after the aim, and the page does not see a click that misses for that reason.
func (w Window) Hit(element string, click func()) {
	w.t.Helper()
	for range 10 {
		w.Eval(`{
			window.aim = {missed: false, end: new AbortController()};
			const check = (event) => {
				aim.missed ||= !` + element + `?.contains(event.target);
				if (!aim.missed) return;
				event.preventDefault();
				event.stopImmediatePropagation();
			};
			for (const type of ["mousedown", "click"]) addEventListener(type, check, {capture: true, once: true, signal: aim.end.signal});
		}`)
		click()
		if w.Eval("aim.end.abort(), aim.missed") == false {
			return
		}
	}
	w.t.Fatalf("each click has missed %s: it is covered, or keeps moving", element)
}

// Press presses keys such as "Enter" and "Shift+ArrowUp".
func (w Window) Press(keys ...string) {
	w.t.Helper()
	for _, key := range keys {
		names := strings.Split(key, "+")
		key, modifiers := names[len(names)-1], 0
		for _, name := range names {
			modifiers |= map[string]int{"Ctrl": 2, "Shift": 8}[name]
		}
		event := object{"key": key, "modifiers": modifiers, "windowsVirtualKeyCode": map[string]int{"Backspace": 8, "Tab": 9, "Enter": 13, "Escape": 27}[key]}
		if key == "Enter" {
			event["text"] = "\r"
		}
		for _, event["type"] = range []string{"keyDown", "keyUp"} {
			w.Call("Input.dispatchKeyEvent", event)
		}
	}
}

// Write inserts text at the caret.
func (w Window) Write(text string) { w.Call("Input.insertText", object{"text": text}) }

// Resize sets the width in pixels, and the color scheme.
func (w Window) Resize(width int, scheme string) {
	w.Call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 760, "deviceScaleFactor": 1, "mobile": false})
	w.Call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
}

// Look checks that nothing is wider than the window, and takes a screenshot.
func (w Window) Look(name string) {
	w.t.Helper()
	w.See("document.documentElement.scrollWidth <= innerWidth", true)
	w.Screenshot(name)
}

// Screenshot saves a picture of the whole page, which go test -artifacts keeps.
func (w Window) Screenshot(name string) {
	w.t.Helper()
	picture := w.Call("Page.captureScreenshot", object{"captureBeyondViewport": true})
	png, err := base64.StdEncoding.DecodeString(picture["data"].(string))
	must.Succeed(w.t, err)
	must.Succeed(w.t, os.WriteFile(filepath.Join(w.t.ArtifactDir(), name+".png"), png, 0o644))
}
