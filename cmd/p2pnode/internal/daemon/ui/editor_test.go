package ui_test

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestAKeyNeverReplacesAPeersText(t *testing.T) {
	testbed.Long(t)
	u := newUser(t, 1280, "light")
	u.visit("documents")
	u.enter("#doc-name", "notes")
	storeRecoveryKey(t, u)
	u.enter("textarea", "start")
	u.see("#docs", "3 commits") // the members, a key and the edit

	peer := control.Local(control.New(u.node, control.Options{}))
	defer peer.Close()
	at := control.DocPath{Doc: "notes", Path: "/body"}
	arrive := func(text string) {
		must.Get(peer.PutText(t.Context(), at, strings.NewReader(text)))
		u.See(`document.querySelector("textarea").value`, text)
	}
	for _, test := range []struct {
		before, after string
		start, end    int // of the selection
		want          string
	}{
		{"Meet at 5", "Meet at noon by the old bridge", 9, 9, "Meet at noon by the old bridge!"},
		{"a 12345 b", "a word b", 4, 4, "a word! b"},
		{"one two", "one and two", 0, 7, "one and two!"},
		{"red car", "🙂 red car", 4, 7, "🙂 red !"},
	} {
		arrive(test.before)
		u.Eval("document.activeElement.setSelectionRange($1, $2)", test.start, test.end)
		arrive(test.after)
		u.Write("!")
		u.See(`document.querySelector("textarea").value`, test.want)
		u.await("the stored text", func() bool { return string(must.Get(peer.GetDoc(t.Context(), at))) == `"`+test.want+`"` })
	}

	// Undo reverts the user's typing, and not the peer's after it.
	arrive("Bob: 🙂 red !")
	u.Press("Ctrl+z")
	u.See(`document.querySelector("textarea").value`, "Bob: 🙂 red car")

	arrive("- tea")
	addLinesAtOnce(t, u)
	typeInAnItem(t, u)
	chooseNames(u)
}

// addLinesAtOnce has the user and a peer begin a line after "- tea", with the same letters.
func addLinesAtOnce(t *testing.T, u user) {
	doc := must.Get(u.node.Docs()).Docs()[0]
	u.see("#saved", "Saved")
	u.faults.noSync.Store(true)
	(*u.faults.socket.Load()).Close()
	u.Eval("document.activeElement.setSelectionRange(5, 5)")
	u.Write("\n- ")
	must.Get(doc.Update(t.Context(), func(tx *crdt.Tx) error { tx.Text("body").Insert(5, "\n- eggs"); return nil }))
	u.faults.noSync.Store(false)

	u.see("textarea", "eggs")
	u.Write("milk")
	u.See(`document.querySelector("textarea").value.split("\n").sort()`, []string{"- eggs", "- milk", "- tea"})
	u.await("the stored text", func() bool {
		text, _, _ := doc.Get(t.Context(), "body")
		return text == u.Eval(`document.querySelector("textarea").value`)
	})
}

// chooseNames needs an open document.
func chooseNames(u user) {
	u.enter("#text-key", "notes/day 1")
	u.See(`document.querySelector("#texts").selectedOptions[0].text`, "notes/day 1")

	u.enter("#doc-name", "   ")
	u.see("#create .error", "needs a name")
}

// typeInAnItem checks that typing applies to the version that was shown, in a text of a list's item.
func typeInAnItem(t *testing.T, u user) {
	doc := must.Get(must.Get(u.node.Docs()).CreatePublic(t.Context(), "cards"))
	insert := func(s string) {
		must.Get(doc.Update(t.Context(), func(tx *crdt.Tx) error {
			item := tx.Map("cards").Map("$list").Map("id")
			item.Set("is", true)
			item.Map("value").Text("body").Insert(0, s)
			return nil
		}))
	}
	insert("buy milk\n")
	u.enter(`#docs [data-key="`+doc.ID().String()+`"] button`, "")
	u.see("textarea:not([readonly])", "buy milk")

	u.tabTo("textarea")
	u.faults.noSync.Store(true)
	(*u.faults.socket.Load()).Close()
	insert("buy milk\n") // a comparison of texts cannot tell which line is new
	u.Eval("document.activeElement.setSelectionRange(4, 4)")
	u.Write("oat ")
	u.faults.noSync.Store(false)
	u.await("the stored text", func() bool {
		text, _, _ := doc.Get(t.Context(), "cards", "$list", "id", "value", "body")
		return text == "buy milk\nbuy oat milk\n"
	})
}
