package main

import (
	"encoding/json"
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

// A request is a page's edit. Index refers to the version on its screen.
type request struct {
	Action           string
	ID, Parent, File app.ID
	Index            int
	Text             string
}

// apply edits a board as if there were no other members. The document merges the result with their edits.
func (b *Board) apply(q request) (err error) {
	switch q.Action {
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
	default:
		err = fmt.Errorf("unknown action %q", q.Action)
	}
	return err
}

// attach adds an uploaded file to a card.
func (b *Board) attach(file app.Blob, card json.RawMessage) error {
	var id app.ID
	if err := json.Unmarshal(card, &id); err != nil {
		return err
	}
	return b.Items.Update(id, func(item *Item) { item.Files.Append(file) })
}

// titled returns the edit that gives a new board its title and columns.
func titled(title string) func(*Board) error {
	return func(b *Board) error {
		b.Title = title
		for _, column := range []string{"To do", "Doing", "Done"} {
			if err := b.apply(request{Action: "add", Text: column}); err != nil {
				return err
			}
		}
		return nil
	}
}
