package main

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Board is one document of the workspace.
type Board struct {
	Title string         `json:"title"`
	Items app.Tree[Item] `json:"items"` // columns, with cards as their children
	Notes app.Text       `json:"notes"`
}

// Item is a column or a card. A card that is added while another member deletes its column ends up at the top level.
type Item struct {
	Title  string             `json:"title"`
	Column bool               `json:"column"`
	Files  app.List[app.Blob] `json:"files"`
	Link   string             `json:"link"` // the ID of another board, or ""
}

// Person is the presence of one browser tab. It is never stored.
type Person struct {
	Name      string
	Focus     app.ID       // the item with the keyboard focus
	Selection []app.Cursor // its two ends in the notes
}

// A request holds the arguments of a page's call. Indexes and positions refer to Base, the version on its screen.
type request struct {
	Base             app.Version
	ID, Parent, File app.ID
	Index            int
	Text             string
	Online           bool
	Selection        []int
	Splices          []struct {
		Pos, Len int
		Text     string
	}
}

// apply edits a board as if there were no other members. The document merges the result with their edits.
func (b *Board) apply(action string, q request) (err error) {
	switch action {
	case "title":
		b.Title = q.Text
	case "add":
		_, err = b.Items.Append(q.Parent, Item{Title: q.Text, Column: q.Parent == app.Root})
	case "rename":
		err = b.Items.Update(q.ID, func(item *Item) { item.Title = q.Text })
	case "link":
		err = b.Items.Update(q.ID, func(item *Item) { item.Link = q.Text })
	case "move":
		err = b.Items.Move(q.ID, q.Parent, q.Index)
	case "delete":
		err = b.Items.Delete(q.ID)
	case "detach":
		err = b.Items.Update(q.ID, func(item *Item) { _ = item.Files.Delete(q.File) }) // it may be gone already
	case "type":
		for i := 0; i < len(q.Splices) && err == nil; i++ {
			err = b.Notes.Splice(app.UTF16, q.Splices[i].Pos, q.Splices[i].Len, q.Splices[i].Text)
		}
	default:
		err = fmt.Errorf("unknown action %q", action)
	}
	return err
}

// titled returns the edit that gives a new board its title and columns.
func titled(title string) func(*Board) error {
	return func(b *Board) error {
		b.Title = title
		for _, column := range []string{"To do", "Doing", "Done"} {
			if err := b.apply("add", request{Text: column}); err != nil {
				return err
			}
		}
		return nil
	}
}
