package main

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

// A window shows the board's page.
type window struct {
	chromium.Window
	t *testing.T
}

// load calls a method that loads the page, and defines the functions that the test's expressions use.
func (w window) load(method string, params object) {
	w.t.Helper()
	w.Load(method, params)
	w.Eval(`
		window.$ = (selector) => document.querySelector(selector);
		window.all = (selector, root = document) => [...root.querySelectorAll(selector)];
		window.card = (title) => all(".card").find((e) => e.querySelector(".title").textContent === title);
		window.column = (title) => all(".column").find((e) => e.querySelector("h2").textContent === title);
		window.layout = () => all(".column:not([hidden])").map((c) => all("h2, .card .title", c).map((e) => e.textContent).join()).join("|");
		window.notes = $("#notes");`)
}

// point returns a point near the top of an element, once the page's own edits have stopped moving it.
func (w window) point(element string) (x, y any) {
	w.t.Helper()
	w.See(element+`?.checkVisibility() && $("#status").dataset.state !== "saving"`, true)
	p := w.Eval(`{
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
		w.Call("Input.dispatchMouseEvent", object{"type": typ, "x": x, "y": y, "button": "left", "clickCount": 1})
	}
}

func (w window) click(element string) {
	w.t.Helper()
	w.Hit(element, func() { w.mouse(element, "mousePressed", "mouseReleased") })
}

// doubleClick makes its second click once an expression is true, as a slow hand would, at the place of the first.
func (w window) doubleClick(element, between string) {
	w.t.Helper()
	x, y := w.point(element)
	click := func(count int) {
		for _, typ := range []string{"mouseMoved", "mousePressed", "mouseReleased"} {
			w.Call("Input.dispatchMouseEvent", object{"type": typ, "x": x, "y": y, "button": "left", "clickCount": count})
		}
	}
	click(1)
	w.See(between, true)
	click(2)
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
		w.Call("Input.dispatchDragEvent", object{"type": typ, "x": x, "y": y, "data": object{"items": []any{}, "files": []string{file}, "dragOperationsMask": 1}})
	}
}

// enter types a line into a field.
func (w window) enter(field, text string) {
	w.t.Helper()
	w.click(field)
	w.Write(text)
	w.Press("Enter")
}
