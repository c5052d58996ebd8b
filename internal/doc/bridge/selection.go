package bridge

import (
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A selection is a range of one of an exchange's texts, in UTF-16 units. The caret is at Head.
type selection struct {
	Text   int `json:"text"`
	Anchor int `json:"anchor"`
	Head   int `json:"head"`
}

// cursorsOf returns the ends of a selection in a state, or nil if that lacks the range. A range sticks to the selected
// characters. A caret stays put when a peer types there.
func cursorsOf(s *selection, state doctree.State, paths [][]string) []doctree.Cursor {
	if s == nil || s.Text < 0 || s.Text >= len(paths) {
		return nil
	}
	anchor, anchorErr := state.Cursor(paths[s.Text], s.Anchor, docvalue.UTF16)
	head, headErr := state.Cursor(paths[s.Text], s.Head, docvalue.UTF16)
	if anchorErr != nil || headErr != nil {
		return nil
	}
	anchor.Left, head.Left = s.Anchor >= s.Head, s.Head >= s.Anchor
	return []doctree.Cursor{anchor, head}
}

// locate is the reverse of cursorsOf. The cursors may be a peer's, and so be anything.
func (d *Doc) locate(ctx context.Context, ends []doctree.Cursor, version string, paths [][]string) *selection {
	if len(ends) != 2 || !slices.Equal(ends[0].Path, ends[1].Path) {
		return nil
	}
	text := slices.IndexFunc(paths, func(p []string) bool { return slices.Equal(p, ends[0].Path) })
	if text < 0 {
		return nil
	}
	anchor, anchorErr := d.Locate(ctx, ends[0], version)
	head, headErr := d.Locate(ctx, ends[1], version)
	if anchorErr != nil || headErr != nil {
		return nil
	}
	return &selection{text, anchor.UTF16, head.UTF16}
}
