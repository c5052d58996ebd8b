package main

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Note is the shared document.
type Note struct {
	Body     app.RichText
	Pictures app.Map[app.Blob] // by their roots: see pictures.go
}

// Person is the presence of one page.
type Person struct {
	Name  string
	Caret *app.Cursor
}

// A request is a message of the page, which sends the next only after the answer.
type request struct {
	Action string
	Base   app.Version // the version on the screen
	Delta  app.Delta
	Name   string
	Caret  int
	Online bool
	// Selection is the user's before an edit, an undo or a redo.
	Selection *selection
}

// A selection is a range of the note, in UTF-16 units.
type selection struct {
	Index  int `json:"index"`
	Length int `json:"length"`
}

// An event brings the page to the latest version.
type event struct {
	Version app.Version `json:"version"`
	Delta   app.Delta   `json:"delta"` // since the previous event
	Carets  []caret     `json:"carets,omitempty"`
	Online  bool        `json:"online"`
	Answer  bool        `json:"answer"` // the request is done, and Delta has its edit
	Ticket  string      `json:"ticket,omitempty"`
	Error   string      `json:"error,omitempty"`
	// Selection is the one that an undo or redo has restored.
	Selection *selection `json:"selection,omitempty"`

	restored []app.Cursor // its ends
}

type caret struct {
	Name string `json:"name"`
	Pos  int    `json:"pos"`
}

// A tab is one open page, with its own undo history and presence.
type tab struct {
	app     *app.App
	doc     *app.Doc[Note]
	socket  *websocket.Conn
	editor  *app.Editor[Note]
	session *app.Session[Person]
	people  []app.Presence[Person]
	shown   app.RichText
}

// run serves the page until it closes. One loop edits and sends, so the page never sees its edit before the answer.
func (t *tab) run(ctx context.Context) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if t.session, err = app.Enter(ctx, t.doc, Person{}); err != nil {
		return err
	}
	requests := channel(ctx, stop, t.requests)
	versions := channel(ctx, stop, t.doc.Watch(ctx))
	people := channel(ctx, stop, app.Presences[Person](ctx, t.doc))
	for {
		var e event
		select {
		case <-ctx.Done():
			return nil
		case <-versions:
		case t.people = <-people:
		case q := <-requests:
			e = t.answer(ctx, q)
		}
		if err := t.send(ctx, e); err != nil {
			return err
		}
	}
}

func (t *tab) answer(ctx context.Context, q request) event {
	e := event{Answer: true}
	if q.Selection != nil {
		t.editor.Select(t.cursorsOf(ctx, q.Base, *q.Selection)...)
	}

	var err error
	switch q.Action {
	case "edit":
		_, err = t.editor.Edit(ctx, q.Base, func(n *Note) error { return n.Body.Apply(q.Delta) })
	case "undo":
		_, err = t.editor.Undo(ctx)
	case "redo":
		_, err = t.editor.Redo(ctx)
	case "caret":
		err = t.setCaret(ctx, q)
	case "invite":
		e.Ticket, err = t.doc.Invite(ctx, app.Write)
	case "online":
		t.app.SetOnline(q.Online)
	default:
		err = fmt.Errorf("unknown action %q", q.Action)
	}

	if err != nil && !errors.Is(err, app.ErrNoUndo) {
		e.Error = err.Error()
	}
	if err == nil && (q.Action == "undo" || q.Action == "redo") {
		e.restored = t.editor.Selection()
	}
	return e
}

// cursorsOf returns the ends of a selection, which stick to the selected text, or nil if the note lacks that range.
func (t *tab) cursorsOf(ctx context.Context, v app.Version, s selection) []app.Cursor {
	start, startErr := t.doc.Cursor(ctx, v, app.UTF16, s.Index, "Body")
	end, endErr := t.doc.Cursor(ctx, v, app.UTF16, s.Index+s.Length, "Body")
	if startErr != nil || endErr != nil {
		return nil
	}
	start.Left = s.Length == 0
	end.Left = true
	return []app.Cursor{start, end}
}

// selectionOf is the reverse of cursorsOf.
func (t *tab) selectionOf(ctx context.Context, v app.Version, ends []app.Cursor) *selection {
	if len(ends) == 0 {
		return nil
	}
	start, startErr := t.doc.Locate(ctx, ends[0], v)
	end, endErr := t.doc.Locate(ctx, ends[1], v)
	if startErr != nil || endErr != nil {
		return nil
	}
	return &selection{start.UTF16, max(0, end.UTF16-start.UTF16)}
}

func (t *tab) setCaret(ctx context.Context, q request) error {
	cursor, err := t.doc.Cursor(ctx, q.Base, app.UTF16, q.Caret, "Body")
	if err != nil {
		return err
	}
	cursor.Left = true // it stays put when another member types there
	return t.session.Set(ctx, Person{q.Name, &cursor})
}

func (t *tab) send(ctx context.Context, e event) error {
	now, err := t.doc.Read(ctx)
	if err != nil {
		return err
	}
	e.Version = now.Version
	e.Online = t.app.Online()
	e.Delta = now.Value.Body.Since(t.shown)
	e.Selection = t.selectionOf(ctx, now.Version, e.restored)
	t.shown = now.Value.Body

	for _, p := range t.people {
		if p.Session == t.session.ID() || p.State.Caret == nil {
			continue
		}
		if at, err := t.doc.Locate(ctx, *p.State.Caret, now.Version); err == nil { // else its edit is still to come
			e.Carets = append(e.Carets, caret{p.State.Name, at.UTF16})
		}
	}
	return t.socket.WriteJSON(e)
}

func (t *tab) requests(yield func(request, error) bool) {
	for {
		var q request
		err := t.socket.ReadJSON(&q)
		if !yield(q, err) {
			return
		}
	}
}

// channel passes on the values of a sequence, and calls stop when that fails or ends.
func channel[T any](ctx context.Context, stop func(), values iter.Seq2[T, error]) <-chan T {
	c := make(chan T)
	go func() {
		defer stop()
		for v, err := range values {
			if err != nil {
				return
			}
			select {
			case c <- v:
			case <-ctx.Done():
				return
			}
		}
	}()
	return c
}
