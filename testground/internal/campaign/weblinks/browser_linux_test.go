package weblinks

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

type object = map[string]any

// browser shows a link's page at a phone's width.
// It does without package chromium, because the same tests drive Firefox, which needs a socket.
type browser struct {
	lab
	socket  *websocket.Conn
	calls   float64
	session any    // of Chromium's tab
	folder  string // of its downloads
	press   func() // the download button, by Tab and Enter

	visit    func(url string)
	eval     func(expression string) object // the remote object
	setFiles func(input object, paths []string)
	capture  func() object
}

func (l lab) newBrowser() *browser {
	return &browser{lab: l, folder: filepath.Base(must.Get(os.MkdirTemp(l.dir, "browser")))}
}

func (b *browser) connect(p *process.Process, path string) {
	address := regexp.MustCompile(`ws://\S+`)
	dialer := websocket.Dialer{NetDialContext: b.visitor.DialContext}
	socket, _, err := dialer.Dial(address.FindString(must.Get(p.Await(b.Context(), address.MatchString)))+path, nil)
	b.socket = must.Get(socket, err)
	b.Cleanup(func() { socket.Close() })
}

// call speaks the DevTools protocol and WebDriver BiDi, whose messages have the same form.
func (b *browser) call(method string, params object) object {
	b.calls++
	request := object{"id": b.calls, "method": method, "params": params}
	if b.session != nil {
		request["sessionId"] = b.session
	}
	must.Do(b.socket.WriteJSON(request))
	for b.socket.SetReadDeadline(time.Now().Add(patience)); ; {
		var m object
		if err := b.socket.ReadJSON(&m); err != nil || m["error"] != nil {
			b.Fatal(method, m, err)
		}
		if m["id"] == b.calls {
			return m["result"].(object)
		}
	}
}

func (b *browser) await(condition string) {
	b.Helper()
	b.until(condition, func() bool { return b.eval(condition)["value"] == true })
}

func (b *browser) see(text string) {
	b.Helper()
	b.await(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

// choose gives files of the lab to an input.
func (b *browser) choose(selector string, names ...string) {
	var paths []string
	for _, name := range names {
		paths = append(paths, filepath.Join(b.dir, name))
	}
	b.setFiles(b.eval(fmt.Sprintf("document.querySelector(%q)", selector)), paths)
}

// look checks that the page fits the screen, and takes a screenshot.
func (b *browser) look(moment string) {
	if b.eval("document.documentElement.scrollWidth <= 360")["value"] != true {
		b.Errorf("%s: the page is wider than the screen", moment)
	}
	picture := b.capture() // in any case, since keys are lost before the first frame
	if *screenshots != "" {
		name := regexp.MustCompile(`\W`).ReplaceAllString(b.Name()+"-"+moment, "-") + ".png"
		must.Do(os.WriteFile(filepath.Join(*screenshots, name), must.Get(base64.StdEncoding.DecodeString(picture["data"].(string))), 0o600))
	}
}

func (l lab) chromium(link string) *browser {
	b := l.newBrowser()
	b.connect(l.start(l.visitor, "chromium --headless --no-sandbox --disable-gpu --disable-background-networking --ignore-certificate-errors "+
		"--remote-debugging-port=0 --user-data-dir=%s/profile", b.folder), "")
	b.call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": filepath.Join(l.dir, b.folder)})
	tab := b.call("Target.createTarget", object{"url": "about:blank"})["targetId"]
	b.session = b.call("Target.attachToTarget", object{"targetId": tab, "flatten": true})["sessionId"]
	b.call("Emulation.setDeviceMetricsOverride", object{"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": true})
	b.eval = func(expression string) object {
		return b.call("Runtime.evaluate", object{"expression": expression})["result"].(object)
	}
	b.visit = func(url string) {
		b.eval("window.isOld = true")
		b.call("Page.navigate", object{"url": url})
		b.await(`!window.isOld && document.readyState == "complete"`)
	}
	b.setFiles = func(input object, paths []string) {
		b.call("DOM.setFileInputFiles", object{"objectId": input["objectId"], "files": paths})
	}
	b.capture = func() object { return b.call("Page.captureScreenshot", object{}) }
	b.visit(link)
	b.look("start")
	b.press = func() {
		b.call("Input.dispatchKeyEvent", object{"type": "keyDown", "key": "Tab", "windowsVirtualKeyCode": 9})
		b.call("Input.dispatchKeyEvent", object{"type": "keyDown", "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r"})
	}
	return b
}

func (l lab) firefox(link string) *browser {
	b := l.newBrowser()
	folder := filepath.Join(l.dir, b.folder)
	prefs := fmt.Sprintf(`user_pref("browser.download.folderList", 2); user_pref("browser.download.dir", %q); user_pref("ui.systemUsesDarkTheme", 1);`, folder)
	must.Do(os.WriteFile(filepath.Join(folder, "user.js"), []byte(prefs), 0o600))
	b.connect(l.start(l.visitor, "firefox-esr --headless --no-remote --remote-debugging-port 0 --profile %s", folder), "/session")
	b.call("session.new", object{"capabilities": object{"alwaysMatch": object{"acceptInsecureCerts": true}}})
	tab := b.call("browsingContext.create", object{"type": "tab"})["context"]
	b.call("browsingContext.setViewport", object{"context": tab, "viewport": object{"width": 360, "height": 740}})
	b.eval = func(expression string) object {
		result, _ := b.call("script.evaluate", object{"expression": expression, "target": object{"context": tab}, "awaitPromise": false})["result"].(object)
		return result
	}
	b.visit = func(url string) {
		b.call("browsingContext.navigate", object{"context": tab, "url": url, "wait": "complete"})
	}
	b.setFiles = func(input object, paths []string) {
		b.call("input.setFiles", object{"context": tab, "element": object{"sharedId": input["sharedId"]}, "files": paths})
	}
	b.capture = func() object { return b.call("browsingContext.captureScreenshot", object{"context": tab}) }
	b.visit(link)
	b.look("start")
	b.press = func() {
		keys := []object{{"type": "keyDown", "value": "\ue004"}, {"type": "keyDown", "value": "\ue006"}}
		b.call("input.performActions", object{"context": tab, "actions": []object{{"type": "key", "id": "keys", "actions": keys}}})
	}
	return b
}

// expect waits for a download, compares it with a file, and removes it.
func (b *browser) expect(name, original string) {
	path := filepath.Join(b.folder, name)
	b.until("download", func() bool { return b.size(path) > 0 })
	b.sh(b.visitor, "cmp %s %s; rm %[1]s", path, original)
}
