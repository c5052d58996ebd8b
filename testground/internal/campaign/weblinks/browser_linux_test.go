//go:build campaign

package weblinks

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

type object = map[string]any

// browser shows a link's page at a phone's width.
type browser struct {
	lab
	folder string // of its downloads
	press  func() // the download button, by Tab and Enter

	call     func(method string, params object) object // in the browser's own protocol
	visit    func(url string)
	eval     func(expression string) object // the remote object
	setFiles func(input object, paths []string)
	capture  func() object
}

func (l lab) newBrowser() *browser {
	return &browser{lab: l, folder: filepath.Base(must.Get(os.MkdirTemp(l.dir, "browser")))}
}

func (b *browser) await(condition string) {
	b.Helper()
	testbed.Await(b, patience, condition, func() bool { return b.eval(condition)["value"] == true })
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
	window := chromium.StartOn(l.T, l.visitor.Do).NewWindow()
	b.call = window.Call
	b.call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": filepath.Join(l.dir, b.folder)})
	b.call("Emulation.setDeviceMetricsOverride", object{"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": true})
	b.eval = func(expression string) object {
		// A condition may throw until its page is ready.
		return b.call("Runtime.evaluate", object{"expression": "try {" + expression + "} catch {}"})["result"].(object)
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
	b.press = func() { window.Press("Tab", "Enter") }
	return b
}

// expect waits for a download, compares it with a file, and removes it.
func (b *browser) expect(name, original string) {
	path := filepath.Join(b.folder, name)
	testbed.Await(b, patience, "download", func() bool { return b.size(path) > 0 })
	b.sh(b.visitor, "cmp %s %s; rm %[1]s", path, original)
}
