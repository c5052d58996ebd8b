package main

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/app"
)

//go:embed page
var page embed.FS

// handler offers the boards of this device to the pages in its browser.
func handler(a *app.App, token string) *app.Handler {
	files, _ := fs.Sub(page, "page") // the name is valid
	var beginning sync.Mutex         // held while a first board is added, so that two tabs do not add one each
	return app.NewHandler(app.HandlerOptions[Board]{
		Token: token,
		Files: files,
		Open: func(ctx context.Context, id string) (*app.Doc[Board], error) {
			beginning.Lock()
			err := ensureBoard(ctx, a)
			beginning.Unlock()
			if err != nil {
				return nil, err
			}
			return openBoard(ctx, a, id)
		},
		Texts:  []string{"notes"},
		Edits:  map[string]app.PageEdit[Board]{"apply": app.EditOf((*Board).apply)},
		Attach: (*Board).attach,
		Calls:  calls(a),
		Feeds: map[string]app.Feed{
			"boards":     feed(a, tab.followBoards),
			"trash":      feed(a, tab.followTrash),
			"membership": feed(a, tab.followMembers),
			"authors":    feed(a, tab.followAuthors),
			"locked":     feed(a, tab.followLocked),
		},
		Explain: explain,
	})
}

// A tab is the board that a page shows, with its workspace, for one call or feed.
type tab struct {
	app   *app.App
	space *app.Workspace
	board string
}

// args are those of every call and feed.
type args struct {
	Board, Text string
}

func calls(a *app.App) map[string]app.Call {
	inSpace := func(f func(ctx context.Context, t tab, text string) (any, error)) app.Call {
		return app.CallOf(func(ctx context.Context, q args) (any, error) {
			space, err := spaceOf(ctx, a, q.Board)
			if err != nil {
				return nil, err
			}
			defer space.Close()
			return f(ctx, tab{a, space, q.Board}, q.Text)
		})
	}
	return map[string]app.Call{
		"places": func(ctx context.Context, _ json.RawMessage) (any, error) { return titles(ctx, a) },
		"join":   app.CallOf(func(ctx context.Context, q args) (string, error) { return join(ctx, a, q.Text) }),
		"online": app.CallOf(func(_ context.Context, q struct{ Online bool }) (bool, error) {
			a.SetOnline(q.Online)
			return q.Online, nil
		}),
		"invite": inSpace(func(ctx context.Context, t tab, _ string) (any, error) {
			ticket, err := t.space.Invite(ctx, app.Write)
			if errors.Is(err, app.ErrRole) {
				err = errors.New("only the workspace's creator can invite")
			}
			return ticket, err
		}),
		"name": inSpace(func(ctx context.Context, t tab, name string) (any, error) {
			return nil, t.space.SetName(ctx, a.Device(), name)
		}),
		"remove": inSpace(func(ctx context.Context, t tab, member string) (any, error) {
			return t.space.Remove(ctx, member, app.RemoveOptions{})
		}),
		"settle": inSpace(func(ctx context.Context, t tab, key string) (any, error) {
			return t.space.Settle(ctx, app.SettleOptions{Key: key})
		}),
		"leave": inSpace(func(ctx context.Context, t tab, _ string) (any, error) { return t.leave(ctx) }),
		"board": inSpace(func(ctx context.Context, t tab, title string) (any, error) {
			return addBoard(ctx, t.space, titled(title))
		}),
		"delete-board":  inSpace(func(ctx context.Context, t tab, _ string) (any, error) { return t.deleteBoard(ctx) }),
		"restore-board": inSpace(func(ctx context.Context, t tab, id string) (any, error) { return nil, t.space.Restore(ctx, id) }),
	}
}

func feed(a *app.App, follow func(tab, context.Context, func(any)) error) app.Feed {
	return func(ctx context.Context, data json.RawMessage, send func(any)) error {
		var q args
		if err := json.Unmarshal(data, &q); err != nil {
			return err
		}
		space, err := spaceOf(ctx, a, q.Board)
		if err != nil {
			return err
		}
		defer space.Close()
		return follow(tab{a, space, q.Board}, ctx, send)
	}
}

func (t tab) followMembers(ctx context.Context, send func(any)) error {
	for membership, err := range t.space.WatchMembers(ctx) {
		if err != nil {
			return err
		}
		send(membership)
	}
	return nil
}

// followLocked sends the boards that are read-only until the recovery key is entered. In a workspace from release 0.6 or
// earlier, members own the boards that they have added, and only that key outranks an owner who has gone.
func (t tab) followLocked(ctx context.Context, send func(any)) error {
	var locked []string
	for changed, err := range t.space.Watch(ctx) {
		if err != nil || (changed.ID != t.space.ID() && len(locked) == 0) {
			continue // only a change of members locks a board
		}
		pending, err := t.space.Pending(ctx)
		if err != nil {
			return err
		}

		locked = []string{}
		for _, board := range pending {
			if board.Need == app.NeedKey {
				locked = append(locked, board.ID)
			}
		}
		send(locked)
	}
	return nil
}

// followAuthors sends the member who has added each item, or "" if that is not known. It comes from the signed commits,
// since any writer could forge a field of the item.
func (t tab) followAuthors(ctx context.Context, send func(any)) error {
	doc, err := app.Load[Board](ctx, t.app, t.board)
	if err != nil {
		return err
	}
	defer doc.Close()

	var known map[app.ID]string
	for now, err := range doc.Watch(ctx) {
		if err != nil {
			return err
		}
		authors := make(map[app.ID]string)
		for id := range now.Value.Items.All() {
			authors[id] = known[id]
			if known[id] == "" {
				author, _ := doc.CreatedBy(ctx, now.Version, "items", string(id)) // the next change asks again
				authors[id] = author.Member
			}
		}
		if !maps.Equal(authors, known) {
			send(authors)
		}
		known = authors
	}
	return nil
}
