package docedit

import (
	"errors"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/diff"
)

const (
	// stepBytesMax is how much of a commit one Step fills. The rest is for the longest path.
	stepBytesMax = 192 << 10
	// hunkBytes is what a Tx counts for the three operations of a hunk, beside the inserted text.
	hunkBytes = 96
	// diffsMax bounds how often a Text starts over because the text changed between its steps.
	diffsMax = 256
)

// ErrContended means that other edits kept changing a text between the steps of a Text.
var ErrContended = errors.New("concurrent edits keep changing the text; try again")

// A Text rewrites one text, in as many commits as that takes.
type Text struct {
	want    string
	base    string      // what pending refers to
	pending []diff.Hunk // from base to want
	diffs   int
}

// NewText returns the rewrite of a text into want, which must be UTF-8.
func NewText(want string) *Text { return &Text{want: want} }

// Step makes as many of the edits as one commit holds, and reports whether they were the last. It may be
// repeated for a Tx that was discarded.
func (t *Text) Step(tx *crdt.Tx, path []string) (done bool, err error) {
	m, key, err := Parent(tx, path)
	if err != nil {
		return false, err
	}
	if t.diffs >= diffsMax {
		return false, ErrContended
	}
	t.edit(m, key, stepBytesMax)
	return len(t.pending) == 0, nil
}

// edit applies pending hunks of up to room bytes.
func (t *Text) edit(m crdt.Keys, key string, room int) {
	removeOtherKind(m, key, commit.Text)
	text := m.Text(key)
	if have := text.String(); !t.continues(have) {
		t.base, t.pending = have, diff.Text(have, t.want)
		t.diffs++
	}
	if len(t.pending) > 0 || t.want == "" {
		text.Make()
	}
	pos, counted := 0, 0 // code points, and bytes, of the part that is as wanted
	for len(t.pending) > 0 && room > hunkBytes+utf8.UTFMax {
		h := &t.pending[0]
		pos += utf8.RuneCountInString(t.want[counted:h.ReplStart])
		counted = h.ReplStart
		piece := prefix(t.want[h.ReplStart:h.ReplEnd], room-hunkBytes)
		replace(text, pos, utf8.RuneCountInString(t.base[h.Start:h.End]), piece)
		room -= hunkBytes + len(piece)
		h.Start, h.ReplStart = h.End, h.ReplStart+len(piece)
		if h.ReplStart == h.ReplEnd {
			t.pending = t.pending[1:]
		}
	}
}

// continues reports whether have is what the last step left behind.
func (t *Text) continues(have string) bool {
	if len(t.pending) == 0 {
		return false
	}
	next := t.pending[0]
	return have == t.want[:next.ReplStart]+t.base[next.Start:]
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

// prefix returns up to size bytes of whole code points.
func prefix(s string, size int) string {
	if len(s) <= size {
		return s
	}
	for !utf8.RuneStart(s[size]) {
		size--
	}
	return s[:size]
}
