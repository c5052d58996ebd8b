package docvalue

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// A text that [Apply] has built carries its marks. An edit of its characters alone gives a node whose marks are nil,
// and writing that leaves the stored ones as they are. The maps that store marks are not part of the tree.

// Format is the action of an [Op] that only reports that formats of the text at Path have changed.
const Format Action = "format"

func isMarksKey(key string) bool { return strings.HasPrefix(key, marks.KeyPrefix) }

// Marks returns a text's marks.
func (n *Node) Marks() marks.Set {
	if n == nil || n.marks == nil {
		return marks.Set{}
	}
	return *n.marks
}

// WithMarks returns a text with other marks. Any other type counts as an empty text.
func (n *Node) WithMarks(set marks.Set) *Node {
	if n.Type() != Text {
		n = New(Text)
	}
	l := n.lineage
	if l.self != nil {
		l = &lineage{from: l.self}
	}
	return &Node{kind: commit.Text, value: n.value, lineage: l, marks: &set}
}

// Part returns a text's code points from start to end-1, which must be in range.
func (n *Node) Part(start, end int) string {
	if start == end {
		return ""
	}
	r := n.rope()
	_, first, from := r.seek(start, Runes)
	_, last, to := r.seek(end, Runes)
	touched := r[first : last+1].String()
	return touched[from : len(touched)-len(r[last].text)+to]
}

// TextSplices returns the splices that turn one text into another, from front to back. They are exact for consecutive
// versions. Any other type counts as an empty text.
func TextSplices(old, new *Node) []crdt.Splice {
	if old == new {
		return nil
	}
	if old.Type() != Text {
		old = nil
	}
	if new.Type() != Text || new.lineage.self == nil { // an edited copy has its splices in any order
		new = &Node{kind: commit.Text, value: new.rope(), lineage: &lineage{}, marks: new.marksOrNil()}
	}
	return splices(old, new)
}

func (n *Node) marksOrNil() *marks.Set {
	if n == nil {
		return nil
	}
	return n.marks
}

// distinguished prepares the characters a and b of two texts for a diff. All embeds are the same character, so it gives
// different embeds different ones. An embed is identified by its content and, among equal ones, by its attributes.
func distinguished(a, b string, old, new *Node) (string, string) {
	if new.marks == nil || !strings.Contains(a, marks.EmbedText) || !strings.Contains(b, marks.EmbedText) {
		return a, b
	}
	inOld := old.embeds(a)
	inNew := new.embeds(b)
	return marks.Distinguish(a, b, identify(inOld, inNew), identify(inNew, inOld))
}

// An embed is the JSON of one, alone and with its attributes.
type embed struct{ content, whole string }

// embeds returns the embeds among a text's characters, by position.
func (n *Node) embeds(text string) map[int]embed {
	byPos := make(map[int]embed)
	for _, pos := range marks.EmbedsIn(text) {
		span := n.Marks().Spans(pos, pos+1)[0]
		byPos[pos] = embed{span.Value(marks.EmbedName), fmt.Sprintf("%q", span.Attributes)}
	}
	return byPos
}

// identify returns an identity for each embed, by position. It includes the attributes only if the other text has the
// same embed with the same attributes, so a reformatted embed still matches by its content.
func identify(embeds, others map[int]embed) map[int]string {
	unchanged := make(map[embed]bool)
	for _, e := range others {
		unchanged[e] = true
	}
	identities := make(map[int]string)
	for pos, e := range embeds {
		identities[pos] = e.content
		if unchanged[e] {
			identities[pos] = e.whole
		}
	}
	return identities
}

// MovedMarks returns a text's marks after splices.
func (n *Node) MovedMarks(list []crdt.Splice) marks.Set {
	if n.Marks().IsZero() {
		return marks.Set{}
	}
	return n.Marks().Moved(movesOf(list)...)
}

func movesOf(list []crdt.Splice) []marks.Splice {
	moves := make([]marks.Splice, len(list))
	for i, s := range list {
		moves[i] = marks.Splice{Pos: s.Pos, Old: utf8.RuneCountInString(s.Old), New: utf8.RuneCountInString(s.New)}
	}
	return moves
}

// isReformatted reports whether a text has other formats than splices of the old one would give it.
func isReformatted(old, new *Node, list []crdt.Splice) bool {
	return old.marks != nil && new.marks != nil && len(marks.Changes(old.MovedMarks(list), new.Marks())) > 0
}

// sameFormats compares the formats of two texts with the same characters.
func sameFormats(a, b *Node) bool { return len(marks.Changes(a.Marks(), b.Marks())) == 0 }

// editsMarks reports whether writing a text must consider marks.
func editsMarks(base, draft *Node) bool {
	return draft.marks != nil && (!draft.marks.IsZero() || !base.Marks().IsZero())
}

// isEditedCopyOf reports whether a text was made by edits of a stored one, which may be nil.
func (n *Node) isEditedCopyOf(stored *Node) bool {
	isCopy := n.lineage.self == nil && n.lineage.from != nil
	return isCopy && stored != nil && n.lineage.from == stored.lineage.self
}

// isInserted reports whether splices have inserted the character at a position of their result.
func isInserted(pos int, moves []marks.Splice) bool {
	for _, s := range slices.Backward(moves) {
		if pos >= s.Pos+s.New {
			pos += s.Old - s.New
		} else if pos >= s.Pos {
			return true
		}
	}
	return false
}

// markedText writes a text's characters and marks.
func (w writer) markedText(key string, base, draft, now *Node) error {
	// Positions refer to the base's version, unless the text is unchanged since. A base that was converted from a string
	// in memory has no version with these characters.
	version := w.version
	if base == now {
		version = nil
	} else if base != nil && base.lineage.self == nil {
		return fmt.Errorf("%s is formatted as a string that has become a text since: %w", describe(w.below(key).path), crdt.ErrMissing)
	}

	// Both sets of marks get the positions of the edited text.
	list := splices(base, draft)
	old := base.MovedMarks(list)
	new := draft.Marks()
	pen := marks.Pen{Formats: w.formats, Part: draft.Part}
	if !draft.isEditedCopyOf(base) {
		new = pen.Like(old, new) // the draft's marks belong to another text or version
	}

	// Members that end the last line concurrently get one "\n" for all.
	moves := movesOf(list)
	new = pen.Exclusive(old, new, func(pos int) bool { return pos == draft.Len()-1 || !isInserted(pos, moves) })

	text := w.keys.Text(key)
	if base == nil || len(list) > 0 {
		text.Make()
	}
	text.FormatAt(version, old, new, list...)
	return nil
}
