package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

var errNoBoard = errors.New("this board is no longer on this device; reload the page")

// begin creates this device's first workspace, unless it has one, and returns a new board in it.
func begin(ctx context.Context, a *app.App) (id string, err error) {
	if spaces, err := a.Workspaces(ctx); err != nil || len(spaces) > 0 {
		return "", err
	}
	single := a.Docs()
	space, err := a.CreateWorkspace(ctx, "")
	if err != nil {
		return "", err
	}
	defer space.Close()
	fmt.Printf("The recovery key replaces this device if it is lost.\n"+
		"Keep it offline; it is shown only once:\n%s\n\n", space.RecoveryKey())
	if len(single) == 0 {
		return addBoard(ctx, space, titled("Our board"))
	}

	// A document cannot move into a workspace, so the boards of an earlier release are copied.
	fmt.Println("Your boards are copied into a workspace. Invite their members again.")
	for _, old := range single {
		board, err := read(ctx, a, old)
		if err == nil {
			id, err = addBoard(ctx, space, func(b *Board) error { *b = board; return nil })
		}
		if err != nil {
			return "", err
		}
	}
	return id, nil
}

func addBoard(ctx context.Context, space *app.Workspace, fill func(*Board) error) (id string, err error) {
	doc, err := app.CreateIn[Board](ctx, space, "") // a link holds the ID, and titles need not be unique
	if err != nil {
		return "", err
	}
	defer doc.Close()
	_, err = doc.Update(ctx, fill)
	return doc.ID(), err
}

// join joins a workspace, and returns one of its boards.
func join(ctx context.Context, a *app.App, ticket string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // enough to find a relay
	defer cancel()
	space, err := a.JoinWorkspace(ctx, ticket, "")
	if err != nil {
		return "", err
	}
	defer space.Close()
	docs, err := space.Docs(ctx)
	if len(docs) == 0 {
		return "", err
	}
	return docs[0].ID, nil
}

// leave delivers this device's edits and its request to be removed, and deletes the workspace here.
func (t tab) leave(ctx context.Context) (app.Left, error) {
	if !t.app.Online() {
		return app.Left{}, app.ErrOffline // Leave would wait for the switch
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // the user is waiting
	defer cancel()
	return t.space.Leave(ctx, app.LeaveOptions{})
}

// ensureBoard gives a device without boards a new one. It may have left its only workspace, or members who were apart may
// each have deleted one of the last two boards.
func ensureBoard(ctx context.Context, a *app.App) error {
	if _, err := begin(ctx, a); err != nil {
		return err
	}
	list, err := places(ctx, a)
	if err != nil || len(list) > 0 {
		return err
	}

	names, err := a.Workspaces(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	space, err := a.Workspace(ctx, names[0])
	if err != nil {
		return err
	}
	defer space.Close()
	_, err = addBoard(ctx, space, titled("Our board"))
	return err
}

// A place is a board of this device.
type place struct{ Board, Title string }

// places returns the boards of all this device's workspaces, without their titles.
func places(ctx context.Context, a *app.App) (list []place, err error) {
	names, err := a.Workspaces(ctx)
	for _, name := range names {
		space, err := a.Workspace(ctx, name)
		if err != nil {
			return nil, err
		}
		docs, err := space.Docs(ctx)
		space.Close()
		if err != nil {
			return nil, err
		}
		for _, d := range docs {
			list = append(list, place{Board: d.ID})
		}
	}
	return list, err
}

// titles is places with the titles, for which it loads every board.
func titles(ctx context.Context, a *app.App) ([]place, error) {
	list, err := places(ctx, a)
	for i := range list {
		board, _ := read(ctx, a, list[i].Board) // one that has not arrived has no title yet
		list[i].Title = board.Title
	}
	return list, err
}

// openBoard opens the board with an ID, even in the trash, or else the first one. It fetches a board that has not
// arrived yet.
func openBoard(ctx context.Context, a *app.App, id string) (*app.Doc[Board], error) {
	space, err := spaceOf(ctx, a, id)
	if errors.Is(err, errNoBoard) {
		if list, _ := places(ctx, a); len(list) > 0 {
			id = list[0].Board
			space, err = spaceOf(ctx, a, id)
		}
	}
	if err != nil {
		return nil, err
	}
	defer space.Close()
	return app.LoadIn[Board](ctx, space, id)
}

// spaceOf opens the workspace that has a board, perhaps in its trash.
func spaceOf(ctx context.Context, a *app.App, board string) (*app.Workspace, error) {
	names, err := a.Workspaces(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		space, err := a.Workspace(ctx, name)
		if err != nil {
			return nil, err
		}
		docs, _ := space.Docs(ctx) // a workspace that fails does not have it
		trash, _ := space.Trash(ctx)
		if slices.ContainsFunc(docs, func(d app.WorkspaceDoc) bool { return d.ID == board }) ||
			slices.ContainsFunc(trash, func(d app.DeletedDoc) bool { return d.ID == board }) {
			return space, nil
		}
		space.Close()
	}
	return nil, errNoBoard
}

// read returns a board that is on this device.
func read(ctx context.Context, a *app.App, id string) (Board, error) {
	doc, err := app.Load[Board](ctx, a, id)
	if err != nil {
		return Board{}, err
	}
	defer doc.Close()
	now, err := doc.Read(ctx)
	return now.Value, err
}

// A listed is a board in the page's list.
type listed struct {
	Title  string    `json:"title"`
	Edited time.Time `json:"edited"` // the page marks a board as unread when this changes
}

// followBoards sends the workspace's boards, sorted by title, until ctx ends. A view has them, so none is loaded.
func (t tab) followBoards(ctx context.Context, send func(any)) error {
	boards, err := app.OpenView(t.space, "boards", func(p app.Page[Board], add func(listed, ...any)) {
		add(listed{p.Value.Title, p.Edited.Time}, strings.ToLower(p.Value.Title))
	}, app.ViewOptions{})
	if err != nil {
		return err
	}
	defer boards.Close()

	for list, err := range boards.Watch(ctx, app.Range{}) {
		if err == nil && !list.Partial {
			send(list.Rows)
		}
	}
	return nil
}
