package ui_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

type object = map[string]any

// A browser shows the page, and finds its elements by CSS selectors.
type browser struct {
	chromium.Window
	t *testing.T
}

func newBrowser(t *testing.T) *browser {
	b := &browser{Window: chromium.Start(t).NewWindow(), t: t}
	b.Call("Browser.grantPermissions", object{"permissions": []string{"clipboardReadWrite", "clipboardSanitizedWrite"}})
	return b
}

func (b *browser) open(url string) {
	b.t.Helper()
	b.Send("Page.navigate", object{"url": url})
	for b.Next().Method != "Page.frameNavigated" {
	}
}

// see waits until an element is visible and contains the text.
func (b *browser) see(selector, text string) {
	b.t.Helper()
	b.See(fmt.Sprintf(`((e, text) => {
		if (!e?.checkVisibility()) return null;
		const content = e.matches("input, textarea") ? e.value : e.innerText;
		return content.includes(text) ? text : content;
	})(document.querySelector(%q), %q)`, selector, text), text)
}

// await polls for a result outside the page.
func (b *browser) await(what string, done func() bool) {
	b.t.Helper()
	for began := time.Now(); !done(); {
		if time.Since(began) > chromium.Patience {
			b.t.Fatalf("waited %v in vain for %s", chromium.Patience, what)
		}
		b.Eval("new Promise((done) => setTimeout(done, 50))") // unlike a sleep, it reports the page's errors
	}
}

// input sends events of the given types to the middle of an element.
func (b *browser) input(selector, method string, event object, types ...string) {
	b.t.Helper()
	maps.Copy(event, b.Eval(`{
		const e = document.querySelector($1);
		e.scrollIntoView({block: "center"});
		const r = e.getBoundingClientRect();
		({x: r.x + r.width / 2, y: r.y + r.height / 2})
	}`, selector).(object))
	for _, event["type"] = range types {
		b.Call(method, event)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.Hit(fmt.Sprintf("document.querySelector(%q)", selector), func() {
		b.input(selector, "Input.dispatchMouseEvent", object{"button": "left", "clickCount": 1}, "mousePressed", "mouseReleased")
	})
}

// copy clicks an element and returns what that puts on the clipboard.
func (b *browser) copy(selector string) (text string) {
	b.t.Helper()
	b.Eval(`navigator.clipboard.writeText("")`)
	b.click(selector)
	b.await("text on the clipboard", func() bool {
		text = b.Eval("navigator.clipboard.readText()").(string)
		return text != ""
	})
	return text
}

func (b *browser) focused(selector string) bool {
	return b.Eval("document.activeElement.matches($1)", selector).(bool)
}

// tabTo presses Tab until an element has the focus.
func (b *browser) tabTo(selector string) {
	b.t.Helper()
	for i := 0; !b.focused(selector); i++ {
		if i == 60 {
			b.t.Fatalf("Tab does not reach %s", selector)
		}
		b.Press("Tab")
	}
}

// enter uses a control by keyboard: it types text, if any, and presses Enter.
func (b *browser) enter(selector, text string) {
	b.t.Helper()
	b.see(selector, "")
	b.tabTo(selector)
	if text != "" {
		b.Write(text)
	}
	b.Press("Enter")
}

// drop drags files from the disk onto the page.
func (b *browser) drop(files ...string) {
	b.t.Helper()
	data := object{"items": []any{}, "files": files, "dragOperationsMask": 1}
	b.input("h1", "Input.dispatchDragEvent", object{"data": data}, "dragEnter", "dragOver", "drop")
}
