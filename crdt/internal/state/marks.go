package state

import (
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// The marks of a text merge as an ordinary map of registers beside it. Package richtext gives them their meaning.

// MarksName returns the name of the map with the marks of the text under a key.
func MarksName(text string) Name { return Name{marks.KeyPrefix + text, commit.Map} }

// MarkedText returns the name of the text whose marks a map holds. ok is false for any other object.
func (n Name) MarkedText() (text Name, ok bool) {
	key, ok := strings.CutPrefix(n.Key, marks.KeyPrefix)
	return Name{key, commit.Text}, ok && n.Kind == commit.Map
}

// HoldsMarks reports whether the name is that of a map of marks.
func (n Name) HoldsMarks() bool {
	_, ok := n.MarkedText()
	return ok
}

// Marks returns the map with a text's marks, or nil.
func (o *Object) Marks() *Object { return o.Parent.Child(MarksName(o.Name.Key)) }

// FormattedText returns the path of the text that a mark belongs to, and any other path unchanged.
func FormattedText(path []Name) []Name {
	if at := len(path) - 2; at >= 0 {
		if text, ok := path[at].MarkedText(); ok {
			return append(path[:at:at], text)
		}
	}
	return path
}
