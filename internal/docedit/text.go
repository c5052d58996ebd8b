package docedit

import (
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/diff"
)

// SetText makes a path, which must not be empty, hold a text with the content want, which must be UTF-8.
func SetText(tx *crdt.Tx, path []string, want string) error {
	m, key, err := Parent(tx, path)
	if err == nil {
		setText(m, key, want)
	}
	return err
}

func setText(m crdt.Keys, key, want string) {
	removeOtherKind(m, key, commit.Text)
	text := m.Text(key)
	have := text.String()
	hunks := diff.Text(have, want)
	if len(hunks) > 0 || want == "" {
		text.Make()
	}
	pos, counted := 0, 0 // code points, and bytes, of the part that is as wanted
	for _, h := range hunks {
		pos, counted = pos+utf8.RuneCountInString(want[counted:h.ReplStart]), h.ReplStart
		replace(text, pos, utf8.RuneCountInString(have[h.Start:h.End]), want[h.ReplStart:h.ReplEnd])
	}
}

// replace inserts inside the range that it removes, so that concurrent insertions before and after that
// range stay before and after the new text.
func replace(text crdt.Text, pos, n int, s string) {
	if s != "" && n > 0 {
		text.Insert(pos+1, s)
		text.Delete(pos, 1)
		text.Delete(pos+utf8.RuneCountInString(s), n-1)
		return
	}
	text.Insert(pos, s)
	text.Delete(pos, n)
}
