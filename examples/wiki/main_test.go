package main

import (
	"bufio"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestTheGuideQuotesThisProgram(t *testing.T) {
	guide := string(must.Get(os.ReadFile("../../docs/guides/shared-editor.md")))
	for _, c := range []struct {
		language, file string
		linesMax       int
	}{{"go", "pages.go", 20}, {"js", "page/main.js", 50}} {
		code := regexp.MustCompile("(?ms)^```" + c.language + "\n(.*?)^```").FindStringSubmatch(guide)[1]
		if !strings.HasSuffix(string(must.Get(os.ReadFile(c.file))), code) || strings.Count(code, "\n") > c.linesMax {
			t.Errorf("the guide's first code in %s is not the end of %s, or exceeds %d lines", c.language, c.file, c.linesMax)
		}
	}
}

// start runs the program, opens its page, and returns the ticket that it has printed, if any.
func start(t *testing.T, b *chromium.Browser, args ...string) (w chromium.Window, ticket string) {
	args = append([]string{t.TempDir()}, args...)
	printed, out := io.Pipe()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		out.CloseWithError(run(t.Context(), args, app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true}, out))
	})

	lines := bufio.NewScanner(printed)
	for lines.Scan() {
		switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
		case "Ticket":
			ticket = rest
		case "Open":
			w = b.NewWindow()
			w.Load("Page.navigate", map[string]any{"url": rest})
			w.Eval(`void (window.$ = (selector) => document.querySelector(selector))`)
			return w, ticket
		}
	}
	t.Fatalf("the program has printed no address: %v", lines.Err())
	return w, ""
}

func TestTwoPeople(t *testing.T) {
	testbed.Long(t)
	b := chromium.Start(t)
	ann, ticket := start(t, b)
	bob, _ := start(t, b, ticket)
	write := func(w chromium.Window, field, text string) {
		w.Eval(`$($1).focus()`, field)
		w.Write(text)
	}
	add := func(name string) {
		before := ann.Eval("location.hash").(string)
		write(ann, "#name", name)
		ann.Press("Enter")
		ann.See(`[location.hash === "`+before+`", $("textarea").hidden, $("textarea").value, $("p").textContent]`, []any{false, false, "", "Saved"})
	}

	write(ann, "#me", "Ann")
	add("Trip")
	write(ann, "textarea", "Lisbon")
	bob.See(`$("a")?.textContent`, "Trip")
	bob.Eval(`$("a").click()`)
	bob.See(`[$("textarea").value, $(".caret")?.textContent, $(".caret")?.previousSibling.data]`, []string{"Lisbon", "Ann", "Lisbon"})
	write(bob, "textarea", "To ")
	ann.See(`$("textarea").value`, "To Lisbon")
	bob.See(`$(".caret")?.previousSibling.data`, "To Lisbon")
	bob.Screenshot("caret")

	add("<b>Food")
	write(ann, "textarea", "Bread")
	bob.See(`$("ul").innerText`, "<b>Food\nTrip")
	bob.Eval(`$("a").click()`)
	bob.See(`$("textarea").value`, "Bread")
}
