package main

import (
	"context"
	"io/fs"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Page is one document of the workspace.
type Page struct{ Body app.Text }

func handler(team *app.Workspace, names *app.View[string], files fs.FS) *app.Handler {
	open := func(ctx context.Context, id string) (*app.Doc[Page], error) { return app.LoadIn[Page](ctx, team, id) }
	add := func(ctx context.Context, name string) (id string, err error) {
		doc, err := app.CreateIn[Page](ctx, team, name)
		if err != nil {
			return "", err
		}
		defer doc.Close()
		return doc.ID(), nil
	}
	return app.NewHandler(app.HandlerOptions[Page]{
		Files: files, Open: open, Texts: []string{"Body"},
		Calls: map[string]app.Call{"add": app.CallOf(add)},
		Feeds: map[string]app.Feed{"names": app.FeedOf(names.Watch)},
	})
}

func listName(p app.Page[Page], add func(string, ...any)) { add(p.Name, p.Name) }
