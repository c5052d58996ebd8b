package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/app"
)

type object = map[string]any

// A tab is one open page, with its own undo history and presence.
type tab struct {
	id      string
	app     *app.App
	space   *app.Workspace
	doc     *app.Doc[Board]
	editor  *app.Editor[Board]
	session *app.Session[Person] // nil if the page was opened after a removal
}

// follow sends the board, and then every change, the other boards, the members and the people present, until ctx ends.
func (t *tab) follow(ctx context.Context, send func(object)) error {
	now, err := t.doc.Read(ctx)
	if err != nil {
		return err
	}
	all, err := places(ctx, t.app)
	if err != nil {
		return err
	}
	authors := t.authors(ctx, now.Value, now.Version, nil)
	send(object{"snapshot": now, "tab": t.id, "id": t.doc.ID(), "places": all, "authors": authors})

	var mu sync.Mutex // orders the events, so that cursors refer to the version sent last
	var people []app.Presence[Person]
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watcher.Go(func() {
		for list := range app.Presences[Person](ctx, t.doc) { // it fails only when Changes does
			mu.Lock()
			people = list
			send(object{"people": t.locate(ctx, people, now.Version)})
			mu.Unlock()
		}
	})
	sendInTurn := func(event object) {
		mu.Lock()
		defer mu.Unlock()
		send(event)
	}
	watcher.Go(func() { t.followBoards(ctx, sendInTurn) })
	watcher.Go(func() { t.followTrash(ctx, sendInTurn) })
	watcher.Go(func() {
		for membership, err := range t.space.WatchMembers(ctx) {
			if err != nil {
				return // Changes fails too
			}
			if t.session == nil && !membership.Removed {
				stop() // the page reconnects, and gets a session
			}
			sendInTurn(object{"membership": membership})
		}
	})
	for change, err := range t.doc.Changes(ctx, now.Version) {
		if err != nil {
			return err
		}
		mu.Lock()
		now.Version = change.To
		event := object{"change": change, "people": t.locate(ctx, people, now.Version)}
		if slices.ContainsFunc(change.Ops, func(op app.Op) bool { return !slices.Equal(op.Path, []string{"notes"}) }) {
			event["board"] = Board{Title: change.Value.Title, Items: change.Value.Items}
			authors = t.authors(ctx, change.Value, change.To, authors)
			event["authors"] = authors
		}
		send(event)
		mu.Unlock()
	}
	return nil
}

// authors returns the member who has added each item, or "" if that is not known. It comes from the signed commits, since
// any writer could forge a field of the item.
func (t *tab) authors(ctx context.Context, b Board, v app.Version, known map[app.ID]string) map[app.ID]string {
	authors := make(map[app.ID]string)
	for id := range b.Items.All() {
		authors[id] = known[id]
		if known[id] == "" {
			author, _ := t.doc.CreatedBy(ctx, v, "items", string(id)) // the next change asks again
			authors[id] = author.Member
		}
	}
	return authors
}

// locate returns people with their selections in a version. A selection is nil if it has arrived before its edit.
func (t *tab) locate(ctx context.Context, people []app.Presence[Person], v app.Version) (list []object) {
	for _, p := range people {
		selection := []int{}
		for _, cursor := range p.State.Selection {
			if at, err := t.doc.Locate(ctx, cursor, v); err == nil {
				selection = append(selection, at.UTF16)
			}
		}
		if len(selection) < len(p.State.Selection) {
			selection = nil
		}
		list = append(list, object{"tab": p.Session, "member": p.Member, "name": p.State.Name, "focus": p.State.Focus, "selection": selection})
	}
	return list
}

// call runs one action of the page.
func (t *tab) call(ctx context.Context, action string, q request) (any, error) {
	switch action {
	case "undo":
		return t.edited(t.editor.Undo(ctx))
	case "redo":
		return t.edited(t.editor.Redo(ctx))
	case "invite":
		ticket, err := t.space.Invite(ctx, app.Write)
		if errors.Is(err, app.ErrRole) {
			err = errors.New("only the workspace's creator can invite")
		}
		return ticket, err
	case "join":
		return join(ctx, t.app, q.Text)
	case "online":
		t.app.SetOnline(q.Online)
		return q.Online, nil
	case "status":
		members, err := t.space.Members(ctx)
		if err != nil {
			return nil, err
		}
		s, err := t.doc.Status(ctx)
		return object{"members": len(members), "synced": s.Delivered, "files": len(s.Unsent) + len(s.Missing), "online": t.app.Online()}, err
	case "name":
		return nil, t.space.SetName(ctx, t.app.Device(), q.Text)
	case "remove":
		return t.space.Remove(ctx, q.Text, app.RemoveOptions{})
	case "pending":
		return t.space.Pending(ctx)
	case "settle":
		return t.space.Settle(ctx, app.SettleOptions{Key: q.Text})
	case "board":
		return addBoard(ctx, t.space, titled(q.Text))
	case "delete-board":
		return t.deleteBoard(ctx)
	case "restore-board":
		return nil, t.space.Restore(ctx, q.Text)
	case "leave":
		return leave(ctx, t.space)
	case "presence":
		if t.session == nil {
			return nil, app.ErrRemoved
		}
		me := Person{Name: q.Text, Focus: q.ID}
		for _, pos := range q.Selection {
			cursor, err := t.doc.Cursor(ctx, q.Base, app.UTF16, pos, "notes")
			if err != nil {
				return nil, err
			}
			cursor.Left = true // like a caret, it stays put when another member types there
			me.Selection = append(me.Selection, cursor)
		}
		return nil, t.session.Set(ctx, me)
	}
	if action != "type" { // only typing is undone in groups
		t.editor.EndGroup()
		defer t.editor.EndGroup()
	}
	return t.edited(t.editor.Edit(ctx, q.Base, func(b *Board) error { return b.apply(action, q) }))
}

// attach stores a file and adds it to a card.
func (t *tab) attach(ctx context.Context, card app.ID, name string, content io.Reader) (any, error) {
	blob, err := t.doc.Attach(ctx, content, name)
	if err != nil {
		return nil, err
	}
	t.editor.EndGroup()
	defer t.editor.EndGroup()
	return t.edited(t.editor.Update(ctx, func(b *Board) error {
		return b.Items.Update(card, func(item *Item) { item.Files.Append(blob) })
	}))
}

// open opens a card's attachment.
func (t *tab) open(ctx context.Context, card, file app.ID) (io.ReadSeekCloser, error) {
	now, err := t.doc.Read(ctx)
	if err != nil {
		return nil, err
	}
	item, _ := now.Value.Items.Get(card)
	blob, ok := item.Files.Get(file)
	if !ok {
		return nil, app.ErrNotFound
	}
	return t.doc.OpenAttachment(ctx, blob)
}

// edited returns the answer to an edit.
func (t *tab) edited(v app.Version, err error) (any, error) {
	undo, redo := t.editor.History()
	return object{"version": v, "undo": undo, "redo": redo}, err
}
