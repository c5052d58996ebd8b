package workspace

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// titleSizeMax is in bytes, and that of a document's name.
const titleSizeMax = 255

// CheckTitle returns a store.ErrName that says why no workspace can have a title, or nil.
func CheckTitle(title string) error {
	if len(title) > titleSizeMax || !utf8.ValidString(title) || strings.ContainsFunc(title, unicode.IsControl) {
		return fmt.Errorf("a title must be one line of UTF-8, of at most %d bytes: %w", titleSizeMax, store.ErrName)
	}
	return nil
}

// TitleOf returns the title in an index. It drops one that CheckTitle refuses, since any writer can enter one.
func TitleOf(index *crdt.Doc) string {
	entry, _ := index.Get(keyTitle)
	title, _ := entry.(string)
	if CheckTitle(title) != nil {
		return ""
	}
	return title
}

// SetTitle enters a title in an index.
func SetTitle(tx *crdt.Tx, title string) { tx.Set(keyTitle, title) }
