package ui

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestTypingAppliesToTheVersionThatWasShown(t *testing.T) {
	ctx := t.Context()
	n, err := node.Open(ctx, node.Options{Offline: true})
	must.Succeed(t, err)
	defer n.Close()
	docs, err := n.Docs()
	must.Succeed(t, err)
	doc, err := docs.CreatePublic(ctx, "notes")
	must.Succeed(t, err)
	d, path := documents{n, new(doccache.Cache)}, []string{"cards", "$list", "id", "value", "body"}
	insert := func(s string) {
		_, err := doc.Update(ctx, func(tx *crdt.Tx) error {
			item := tx.Map("cards").Map("$list").Map("id")
			item.Set("is", true)
			item.Map("value").Text("body").Insert(0, s)
			return nil
		})
		must.Succeed(t, err)
	}
	has := func(want string) {
		t.Helper()
		if got, _, err := doc.Get(ctx, path...); got != want {
			t.Errorf("the text is %q, want %q: %v", got, want, err)
		}
	}
	insert("buy milk\n")
	shown, err := d.sync(ctx, typing{Doc: "notes", Path: path})
	must.Succeed(t, err)
	insert("buy milk\n") // a comparison of texts cannot tell which line is new
	typed := typing{Doc: "notes", Path: path, Version: shown.Version, Base: "buy milk\n", Text: "buy oat milk\n"}
	_, err = d.sync(ctx, typed)
	must.Succeed(t, err)
	has("buy milk\nbuy oat milk\n")

	_, err = d.sync(ctx, typing{Doc: "notes", Path: path, Version: "gone", Base: "buy milk\nbuy oat milk\n", Text: "buy oat milk\n"})
	must.Succeed(t, err)
	has("buy oat milk\n")
}
