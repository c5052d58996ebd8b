//go:build campaign

package weblinks

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

func (l lab) firefox(link string) *browser {
	b := l.newBrowser()
	folder := filepath.Join(l.dir, b.folder)
	prefs := fmt.Sprintf(`user_pref("browser.download.folderList", 2); user_pref("browser.download.dir", %q); user_pref("ui.systemUsesDarkTheme", 1);`, folder)
	must.Do(os.WriteFile(filepath.Join(folder, "user.js"), []byte(prefs), 0o600))
	b.call = l.dialBiDi(l.start(l.visitor, "firefox-esr --headless --no-remote --remote-debugging-port 0 --profile %s", folder))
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

// dialBiDi connects to Firefox by WebDriver BiDi, and returns a function that sends a command and waits for its result.
func (l lab) dialBiDi(firefox *process.Process) func(method string, params object) object {
	address := regexp.MustCompile(`ws://\S+`)
	line := must.Get(firefox.Await(l.Context(), address.MatchString))
	dialer := websocket.Dialer{NetDialContext: l.visitor.DialContext}
	socket, _, err := dialer.Dial(address.FindString(line)+"/session", nil)
	must.Succeed(l, err)
	l.Cleanup(func() { socket.Close() })

	var id float64
	return func(method string, params object) object {
		id++
		must.Do(socket.WriteJSON(object{"id": id, "method": method, "params": params}))
		must.Do(socket.SetReadDeadline(time.Now().Add(patience)))
		for {
			var m object
			if err := socket.ReadJSON(&m); err != nil || m["error"] != nil {
				l.Fatalf("%s: got %v and %v, want a result", method, m, err)
			}
			if m["id"] == id {
				return m["result"].(object)
			}
		}
	}
}
