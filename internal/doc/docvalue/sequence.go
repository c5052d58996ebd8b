package docvalue

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// A lineage records the splices that made a text or array from an earlier one. A diff could only guess them: it cannot
// tell which of two equal words was deleted.
type lineage struct {
	self   *byte // identifies the node; a pointer to the node would keep all earlier versions in memory
	from   *byte // self of the earlier one
	latest *spliceLink
}

// A spliceLink is a list of splices that edited copies share.
type spliceLink struct {
	crdt.Splice
	previous *spliceLink
	byIndex  bool // it and all previous ones stem from [Node.Overwrite]
}

// extend returns the lineage after one more splice. Only the nodes that [Apply] builds have a self, so a chain of edited
// copies leads back to the version that they were made from. A value that stems from no version records nothing.
func (l *lineage) extend(s crdt.Splice) *lineage {
	if l.self != nil {
		return &lineage{from: l.self, latest: &spliceLink{Splice: s}}
	}
	if l.from == nil {
		return l
	}
	return &lineage{from: l.from, latest: &spliceLink{Splice: s, previous: l.latest}}
}

// overwritten returns the lineage after one splice for each range of changed elements.
func (l *lineage) overwritten(old, new []any) *lineage {
	if l.self == nil && l.from == nil {
		return l
	}
	for i := 0; i < len(old); i++ {
		start := i
		for i < len(old) && !equalScalars(old[i], new[i]) {
			i++
		}
		if i > start {
			l = l.extend(crdt.Splice{Pos: start, OldValues: old[start:i], NewValues: new[start:i]})
			l.latest.byIndex = l.latest.previous == nil || l.latest.previous.byIndex
		}
	}
	return l
}

// replacements returns the changed elements of an array by their indexes, if only [Node.Overwrite] has made it from old.
func replacements(old, new *Node) (values map[int]any, ok bool) {
	l := new.lineage
	if old == nil || l.from == nil || l.from != old.lineage.self || !l.latest.byIndex {
		return nil, false
	}
	values = make(map[int]any)
	for i, v := range new.Values() {
		if !equalScalars(old.Values()[i], v) {
			values[i] = v
		}
	}
	return values, true
}

// splices returns the splices that turn a text or list, which may be nil, into another of the same kind.
func splices(old, new *Node) (list []crdt.Splice) {
	// If new was made from old, its lineage has the exact splices, the latest first. Otherwise a diff guesses them.
	if old != nil && new.lineage.from != nil && new.lineage.from == old.lineage.self {
		for l := new.lineage.latest; l != nil; l = l.previous {
			list = append(list, l.Splice)
		}
		slices.Reverse(list)
		return list
	}

	if new.kind == commit.List {
		a, b := old.Values(), new.Values()
		for _, h := range diff.List(eachScalar(a, encodeScalar), eachScalar(b, encodeScalar)) {
			list = append(list, crdt.Splice{Pos: h.ReplStart, OldValues: a[h.Start:h.End], NewValues: b[h.ReplStart:h.ReplEnd]})
		}
		return list
	}

	a, b := old.String(), new.String()
	if a == "" && b != "" {
		return []crdt.Splice{{New: b}}
	}

	// Hunks count bytes, and splices count code points.
	pos, at := 0, 0
	for _, h := range diff.Text(distinguished(a, b, old, new)) {
		pos, at = pos+utf8.RuneCountInString(b[at:h.ReplStart]), h.ReplStart
		list = append(list, crdt.Splice{Pos: pos, Old: a[h.Start:h.End], New: b[h.ReplStart:h.ReplEnd]})
	}
	return list
}

func encodeScalar(v any) string {
	data, _ := commit.AppendValue(nil, v) // nodes hold only valid scalars
	return string(data)
}

func (n *Node) rope() rope {
	if n == nil {
		return nil
	}
	r, _ := n.value.(rope)
	return r
}

// String returns a text's content, or "" for other types.
func (n *Node) String() string { return n.rope().String() }

// End returns a text's length.
func (n *Node) End() Offset { return n.rope().end() }

// Offset converts a position in a text. The error is [crdt.ErrPosition] if it is out of range or inside a code point;
// the offset is then the nearest one before it.
func (n *Node) Offset(pos int, u Unit) (Offset, error) {
	at, _, _ := n.rope().seek(pos, u)
	switch end := n.End().In(u); {
	case pos < 0 || pos > end:
		return at, fmt.Errorf("%w: %d is outside a text of length %d", crdt.ErrPosition, pos, end)
	case at.In(u) != pos:
		return at, fmt.Errorf("%w: %d is inside a code point", crdt.ErrPosition, pos)
	}
	return at, nil
}

// Splice returns a text in which s replaces count units from pos on. Any other type counts as an empty text.
func (n *Node) Splice(pos, count int, u Unit, s string) (*Node, error) {
	start, err := n.Offset(pos, u)
	if err != nil {
		return n, err
	}
	if count < 0 {
		return n, fmt.Errorf("%w: the length %d is negative", crdt.ErrPosition, count)
	}
	end, err := n.Offset(pos+count, u)
	switch {
	case err != nil:
		return n, err
	case !utf8.ValidString(s):
		return n, fmt.Errorf("%w: a text must be UTF-8", ErrValue)
	case n.Type() != Text:
		n = New(Text)
	}

	if count == 0 && s == "" {
		return n, nil
	}
	r, old := n.rope().splice(start.Runes, end.Runes, s)
	return &Node{kind: commit.Text, value: r, lineage: n.lineage.extend(crdt.Splice{Pos: start.Runes, Old: old, New: s})}, nil
}

// WithText returns a text with the content s in place of n. Writing it edits only the differences.
func (n *Node) WithText(s string) *Node {
	if n.Type() == Text && n.End().Bytes == len(s) && n.String() == s {
		return n
	}
	text, err := New(Text).Splice(0, 0, Runes, s)
	if err != nil {
		return NewInvalid(err)
	}
	return text
}

// Values returns an array's values, or nil for other types. The caller must not modify them.
func (n *Node) Values() []any {
	if n == nil {
		return nil
	}
	values, _ := n.value.([]any)
	return values
}

// SpliceValues is Splice for an array.
func (n *Node) SpliceValues(pos, count int, values ...any) (*Node, error) {
	old := n.Values()
	if pos < 0 || count < 0 || count > len(old)-pos {
		return n, fmt.Errorf("%w: %d values at %d are outside an array of length %d", crdt.ErrPosition, count, pos, len(old))
	}
	added := make([]any, len(values))
	for i, v := range values {
		if err := checkScalar(v); err != nil {
			return n, fmt.Errorf("element %d: %w", pos+i, err)
		}
		added[i] = cloneScalar(v)
	}
	l := new(lineage)
	if n != nil && n.kind == commit.List {
		l = n.lineage.extend(crdt.Splice{Pos: pos, OldValues: old[pos : pos+count], NewValues: added})
	}
	return &Node{kind: commit.List, value: slices.Concat(old[:pos], added, old[pos+count:]), lineage: l}, nil
}

// WithValues is WithText for an array.
func (n *Node) WithValues(values []any) *Node {
	array, err := New(Array).SpliceValues(0, 0, values...)
	if err != nil {
		return NewInvalid(err)
	}
	if n.Type() == Array && slices.EqualFunc(n.Values(), values, equalScalars) {
		return n
	}
	return array
}
