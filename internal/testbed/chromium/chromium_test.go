package chromium_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

func TestHitFollowsAnElementThatMoves(t *testing.T) {
	testbed.Long(t)
	w := chromium.Start(t).NewWindow()
	w.Eval(`
		window.clicked = [];
		document.body.innerHTML = "<button id=other hidden>Other</button><button id=wanted>Wanted</button>";
		document.body.onclick = (event) => clicked.push(event.target.id);
		null`)

	w.Hit("wanted", func() {
		left := w.Eval("wanted.offsetLeft + 5")
		top := w.Eval("wanted.offsetTop + 5")
		w.Eval("other.hidden = false") // the first time, that puts it under the pointer
		for _, typ := range []string{"mousePressed", "mouseReleased"} {
			w.Call("Input.dispatchMouseEvent", map[string]any{"type": typ, "x": left, "y": top, "button": "left", "clickCount": 1})
		}
	})
	w.See("clicked", []string{"wanted"})
}
