package quill

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Editor edits texts by an app's declaration of its formats. The zero value has those of Quill.
type Editor struct{ Formats marks.Formats }

// A draft is a text that is being edited. Its positions count code points.
type draft struct {
	text    *docvalue.Node
	marks   marks.Set
	formats marks.Formats
}

func (d *draft) pen() marks.Pen { return marks.Pen{Formats: d.formats, Part: d.text.Part} }

// edit returns a text after the edits of f, or unchanged with an error.
func (e Editor) edit(text *docvalue.Node, f func(*draft) error) (*docvalue.Node, error) {
	d := draft{text, text.Marks(), e.Formats}
	if err := f(&d); err != nil {
		return text, err
	}
	return d.text.WithMarks(d.marks), nil
}

// Apply returns a text after a delta. An insertion has exactly the attributes that it names.
func (e Editor) Apply(text *docvalue.Node, delta Delta) (*docvalue.Node, error) {
	return e.edit(text, func(d *draft) (err error) {
		if d.retainsImplicitLineEnd(delta) {
			d.endLine()
		}
		if delta, err = wholeCharacters(d.text, delta); err != nil {
			return err
		}

		// All characters come first. A mark would otherwise grow over the next insertion, which would need one more.
		spans := make([]marks.Span, len(delta))
		pos := 0
		for i, op := range delta {
			if spans[i], err = d.step(pos, op); err != nil {
				return fmt.Errorf("operation %d: %w", i, err)
			}
			pos = spans[i].End
		}

		// Then the formats. Retained text changes only those that are named, and inserted text gets no others.
		for i, op := range delta {
			if op.Retain > 0 {
				err = d.format(spans[i])
			} else {
				err = d.assign(spans[i])
			}
			if err != nil {
				return fmt.Errorf("operation %d: %w", i, err)
			}
		}
		return nil
	})
}

// retainsImplicitLineEnd reports whether a delta needs the "\n" that Quill adds to its content by itself, and never reports.
// The delta then retains one character beyond the text, to format that line or to add lines behind it.
func (d *draft) retainsImplicitLineEnd(delta Delta) bool {
	end, _ := d.text.Offset(d.text.Len(), docvalue.Runes) // the end is a valid position
	covered := 0
	var last Op // that covers any characters
	for _, op := range delta {
		if op.Retain+op.Delete > 0 {
			covered += op.Retain + op.Delete
			last = op
		}
	}
	if covered != end.UTF16+1 || last.Retain == 0 {
		return false
	}

	for name := range last.Attributes {
		if d.formats.ScopeOf(name) == marks.Line {
			return true
		}
	}
	return strings.HasSuffix(delta[len(delta)-1].Insert, "\n")
}

// endLine appends a "\n".
func (d *draft) endLine() {
	end := d.text.Len()
	_, _ = d.splice(marks.Span{Start: end, End: end}, "\n") // the end is a valid position
}

// step makes an operation's change of the characters, and returns the span that its attributes are for.
func (d *draft) step(pos int, op Op) (span marks.Span, err error) {
	if err := op.check(); err != nil {
		return span, err
	}
	at, _ := d.text.Offset(pos, docvalue.Runes) // the preceding operation has ended there
	if span, err = d.span(docvalue.UTF16, at.UTF16, op.Retain+op.Delete); err != nil {
		return span, err
	}
	span.Attributes, err = op.stored()
	if err != nil || op.Retain > 0 {
		return span, err
	}
	if op.Embed != nil {
		return d.splice(span, marks.EmbedText)
	}
	return d.splice(span, op.Insert)
}

// Splice returns a text in which s replaces count units from pos on, with the formats that typing would give it.
func (e Editor) Splice(text *docvalue.Node, u docvalue.Unit, pos, count int, s string) (*docvalue.Node, error) {
	return e.edit(text, func(d *draft) error {
		span, err := d.span(u, pos, count)
		if err != nil {
			return err
		}
		if count == 0 && d.beginsParagraph(span.Start) {
			span.Attributes = d.formats.Leading(d.marks, span.Start)
		} else {
			span.Attributes = d.formats.Inherited(d.marks, span.Start, span.End)
		}
		if span, err = d.splice(span, s); err != nil {
			return err
		}
		return d.assign(span)
	})
}

func (d *draft) beginsParagraph(pos int) bool {
	return pos < d.text.Len() && (pos == 0 || d.text.Part(pos-1, pos) == "\n")
}

// Set returns a text with the characters of s. Those that it has already keep their formats.
func (e Editor) Set(text *docvalue.Node, s string) (*docvalue.Node, error) {
	want := text.WithText(s)
	if err := want.Err(); err != nil {
		return text, err
	}
	result := text
	for _, splice := range docvalue.TextSplices(text, want) {
		var err error
		if result, err = e.Splice(result, docvalue.Runes, splice.Pos, utf8.RuneCountInString(splice.Old), splice.New); err != nil {
			return text, err
		}
	}
	return result, nil
}

// Format returns a text in which count units from pos on have an attribute. A line format applies to all lines that
// they touch, replaces the formats that it excludes, and ends the last line if it lacks its "\n".
func (e Editor) Format(text *docvalue.Node, u docvalue.Unit, pos, count int, name string, value any) (*docvalue.Node, error) {
	return e.edit(text, func(d *draft) error {
		span, err := d.span(u, pos, count)
		if err != nil {
			return err
		}
		if span.Attributes, err = (Op{Attributes: Attributes{name: value}}).stored(); err != nil {
			return err
		}

		// A line format is stored on the "\n" of each line, so the span grows to include that of its last line. An embed
		// that is a line of its own takes the format itself.
		if a := span.Attributes[0]; d.isLineFormat(a) && !d.isLineEmbed(span) {
			last := max(span.Start, span.End-1)
			rest, _, ended := strings.Cut(d.text.Part(last, d.text.Len()), "\n")
			end := last + utf8.RuneCountInString(rest)
			if !ended && a.Value != "" {
				d.endLine()
			}
			span.End = min(end+1, d.text.Len())
			for _, other := range d.formats.ExcludedBy(a) {
				span.Attributes = append(span.Attributes, marks.Attribute{Name: other})
			}
		} else if d.isLineFormat(a) {
			span.End = max(span.End, span.Start+1)
		}
		return d.format(span)
	})
}

func (d *draft) isLineFormat(a marks.Attribute) bool { return d.formats.ScopeOf(a.Name) == marks.Line }

// isLineEmbed reports whether a span ends at an embed that is a line of its own, such as a video.
func (d *draft) isLineEmbed(span marks.Span) bool {
	last := max(span.Start, span.End-1)
	_, embed := decoded(d.marks.Spans(last, last+1)[0].Attributes)
	for name := range embed {
		return d.formats.ScopeOf(name) == marks.Line
	}
	return false
}

// span converts a range to code points.
func (d *draft) span(u docvalue.Unit, pos, count int) (marks.Span, error) {
	if count < 0 {
		return marks.Span{}, fmt.Errorf("%w: the length %d is negative", crdt.ErrPosition, count)
	}
	start, err := d.text.Offset(pos, u)
	if err != nil {
		return marks.Span{}, err
	}
	end, err := d.text.Offset(pos+count, u)
	return marks.Span{Start: start.Runes, End: end.Runes}, err
}

// splice replaces the characters of a span, and returns it with its new end.
func (d *draft) splice(span marks.Span, s string) (_ marks.Span, err error) {
	move := marks.Splice{Pos: span.Start, Old: span.End - span.Start, New: utf8.RuneCountInString(s)}
	d.text, err = d.text.Splice(move.Pos, move.Old, docvalue.Runes, s)
	d.marks = d.marks.Moved(move)
	span.End = span.Start + move.New
	return span, err
}

// assign gives new characters exactly the attributes of their span.
func (d *draft) assign(span marks.Span) (err error) {
	inline := slices.DeleteFunc(slices.Clone(span.Attributes), d.isLineFormat)
	if d.marks, err = d.pen().Assign(d.marks, span.Start, span.End, inline); err != nil {
		return fmt.Errorf("%w: %w", docvalue.ErrValue, err)
	}
	span.Attributes = slices.DeleteFunc(span.Attributes, func(a marks.Attribute) bool { return !d.isLineFormat(a) })
	return d.format(span)
}

// format changes the attributes that a span names.
func (d *draft) format(span marks.Span) (err error) {
	for _, a := range span.Attributes {
		if d.marks, err = d.pen().Format(d.marks, span.Start, span.End, a); err != nil {
			return fmt.Errorf("%w: %w", docvalue.ErrValue, err)
		}
	}
	return nil
}
