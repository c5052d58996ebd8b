// Package board is the document of examples/board. Its test simulates 200 members.
package board

import (
	"encoding/json"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Board is the shared document.
type Board struct {
	Title string         `json:"title"`
	Items app.Tree[Item] `json:"items"`
	Notes app.Text       `json:"notes"`
}

// Item is a column or a card.
type Item struct {
	Title  string             `json:"title"`
	Column bool               `json:"column"`
	Files  app.List[app.Blob] `json:"files"`
}

// Add adds a card, and mentions it in the notes.
func (b *Board) Add(title string) error {
	if _, err := b.Items.Append(app.Root, Item{Title: title}); err != nil {
		return err
	}
	return b.Notes.Append(title + "\n")
}

// String returns the whole board as JSON.
func (b Board) String() string {
	text, _ := json.Marshal(b) // all its types encode
	return string(text)
}
