package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/blevesearch/bleve/v2"

	"github.com/p2pnode/p2pnode/crdt/app"
)

type written struct {
	Title string   `json:"title"`
	Notes app.Text `json:"notes"`
}

func TestIndexFollowsEditsDeletionsAndARestore(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	index := must(bleve.New(filepath.Join(dir, "index"), bleve.NewIndexMapping()))
	defer index.Close()
	session := func(device string, f func(*app.Workspace), want ...string) {
		t.Helper()
		a := must(app.Open(ctx, filepath.Join(dir, device), app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true}))
		defer a.Close()
		space, err := a.Workspace(ctx, "boards")
		if err != nil {
			space = must(a.CreateWorkspace(ctx, "boards"))
		}
		f(space)

		following, stop := context.WithCancel(ctx)
		if err := follow(following, space, index, stop); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		request := bleve.NewSearchRequest(bleve.NewMatchQuery("socks"))
		request.Fields = []string{"title"}
		var got []string
		for _, hit := range must(index.Search(request)).Hits {
			got = append(got, hit.Fields["title"].(string))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("found %q, want %q", got, want)
		}
	}
	write := func(space *app.Workspace, title, notes string) {
		d, err := app.CreateIn[written](ctx, space, title)
		if err != nil {
			d = must(app.LoadIn[written](ctx, space, title))
		}
		must(d.Update(ctx, func(b *written) error { *b = written{title, app.NewText(notes)}; return nil }))
	}

	session("device", func(w *app.Workspace) { write(w, "a", "Pack socks."); write(w, "b", "Pack shoes.") }, "a")
	must(0, os.CopyFS(filepath.Join(dir, "copy"), os.DirFS(filepath.Join(dir, "device"))))
	must(0, os.Chmod(filepath.Join(dir, "copy", "key"), 0o600))
	session("device", func(w *app.Workspace) { write(w, "b", "Socks!"); write(w, "c", "More socks") }, "a", "b", "c")
	session("device", func(w *app.Workspace) { must(0, w.Delete(ctx, "a")) }, "b", "c")
	session("copy", func(w *app.Workspace) { write(w, "d", "socks"); write(w, "e", "hats"); write(w, "f", "caps") }, "a", "d")
}

func TestItIsShort(t *testing.T) {
	if lines := strings.Count(string(must(os.ReadFile("main.go"))), "\n"); lines >= 100 {
		t.Errorf("main.go has %d lines", lines)
	}
}
