package quill

import (
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Content returns a text as insertions.
func Content(text *docvalue.Node) Delta { return Diff(nil, text) }

// AttributesAt returns the attributes of the code point at a position.
func AttributesAt(text *docvalue.Node, pos int) Attributes {
	attributes, _ := decoded(text.Marks().Spans(pos, pos+1)[0].Attributes)
	return attributes
}

// Diff returns the change from one text to another. For consecutive versions it has the exact edits.
func Diff(old, new *docvalue.Node) Delta { return diffBy(old, new, docvalue.TextSplices(old, new)) }

// diffBy is Diff for known splices of the characters, from front to back.
func diffBy(old, new *docvalue.Node, splices []crdt.Splice) Delta {
	r := reader{text: new, delta: Delta{}}
	if old.Len() > 0 {
		r.changes = marks.Changes(old.MovedMarks(splices), new.Marks())
	}
	for _, s := range splices {
		r.keep(s.Pos)
		r.replace(s.Old, s.New)
	}
	if n := len(r.changes); n > 0 {
		r.keep(r.changes[n-1].End)
	}
	return r.delta
}

// A reader passes over the new text, and describes each part.
type reader struct {
	text    *docvalue.Node
	changes []marks.Span // of formats, from pos on
	pos     int
	delta   Delta
}

// keep describes the characters up to end, which the old text has too.
func (r *reader) keep(end int) {
	isEmbed := func(a marks.Attribute) bool { return a.Name == marks.EmbedName }
	for r.pos < end {
		switch {
		case len(r.changes) == 0:
			r.retain(end, nil)
		case r.changes[0].End <= r.pos:
			r.changes = r.changes[1:]
		case r.changes[0].Start > r.pos:
			r.retain(min(end, r.changes[0].Start), nil)
		case slices.ContainsFunc(r.changes[0].Attributes, isEmbed): // a delta cannot change an embed in place
			part := r.text.Part(r.pos, min(end, r.changes[0].End))
			r.replace(part, part)
		default:
			r.retain(min(end, r.changes[0].End), r.changes[0].Attributes)
		}
	}
}

func (r *reader) retain(end int, changed []marks.Attribute) {
	from, _ := r.text.Offset(r.pos, docvalue.Runes) // both are in range
	to, _ := r.text.Offset(end, docvalue.Runes)
	attributes, _ := decoded(changed)
	r.delta = append(r.delta, Op{Retain: to.UTF16 - from.UTF16, Attributes: attributes})
	r.pos = end
}

func (r *reader) replace(old, new string) {
	for _, span := range r.text.Marks().Spans(r.pos, r.pos+utf8.RuneCountInString(new)) {
		size := 0
		for range span.End - span.Start {
			_, n := utf8.DecodeRuneInString(new[size:])
			size += n
		}
		r.insert(new[:size], span.Attributes)
		new = new[size:]
		r.pos = span.End
	}
	if old != "" {
		r.delta = append(r.delta, Op{Delete: len(utf16.Encode([]rune(old)))})
	}
}

// insert adds characters with equal attributes. Neighbouring embeds may be equal, and have had text typed between them.
func (r *reader) insert(s string, list []marks.Attribute) {
	attributes, embed := decoded(list)
	if len(embed) != 1 {
		r.delta = append(r.delta, Op{Insert: s, Attributes: attributes})
		return
	}
	for i, part := range strings.Split(s, marks.EmbedText) {
		if i > 0 {
			r.delta = append(r.delta, Op{Embed: embed, Attributes: attributes})
		}
		if part != "" {
			r.delta = append(r.delta, Op{Insert: part, Attributes: attributes})
		}
	}
}
