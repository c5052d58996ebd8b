package ui

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/mirrorcache"
	"github.com/p2pnode/p2pnode/node"
)

func TestTypingAppliesToTheVersionThatWasShown(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()
	docs, err := n.Docs()
	check(err)
	doc, err := docs.Create(ctx, "notes")
	check(err)
	d, path := documents{n, new(mirrorcache.Cache)}, []string{"cards", "$list", "id", "value", "body"}
	insert := func(s string) {
		_, err := doc.Update(ctx, func(tx *crdt.Tx) error {
			item := tx.Map("cards").Map("$list").Map("id")
			item.Set("is", true)
			item.Map("value").Text("body").Insert(0, s)
			return nil
		})
		check(err)
	}
	has := func(want string) {
		t.Helper()
		if got, _, err := doc.Get(ctx, path...); got != want {
			t.Errorf("the text is %q, want %q: %v", got, want, err)
		}
	}
	insert("buy milk\n")
	shown, err := d.sync(ctx, typing{Doc: "notes", Path: path})
	check(err)
	insert("buy milk\n") // a comparison of texts cannot tell which line is new
	typed := typing{Doc: "notes", Path: path, Version: shown.Version, Base: "buy milk\n", Text: "buy oat milk\n"}
	_, err = d.sync(ctx, typed)
	check(err)
	has("buy milk\nbuy oat milk\n")

	_, err = d.sync(ctx, typing{Doc: "notes", Path: path, Version: "gone", Base: "buy milk\nbuy oat milk\n", Text: "buy oat milk\n"})
	check(err)
	has("buy oat milk\n")
}
