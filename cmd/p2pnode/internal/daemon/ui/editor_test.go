package ui_test

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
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
}
