package quill

import (
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// CatchUp returns the change that takes an editor from the text on its screen to the last of some consecutive versions.
// The screen is the first version after the delta typed. If that is not empty, the last step has stored it.
//
// A comparison cannot tell the user's letters from equal ones of a peer, and would leave the caret in the peer's word.
// So CatchUp follows each character through the steps, and compares only if they do not lead to the last version.
func CatchUp(screen *docvalue.Node, typed Delta, versions []*docvalue.Node) Delta {
	last := versions[len(versions)-1]
	text, inserted, ok := placesOn(versions[0], typed)
	if !ok {
		return Diff(screen, last)
	}

	for i := 1; i < len(versions); i++ {
		var own runs
		if i == len(versions)-1 {
			own = inserted
		}
		text = text.after(docvalue.TextSplices(versions[i-1], versions[i]), own)
	}

	splices, ok := text.splices(screen, last)
	if !ok {
		return Diff(screen, last)
	}
	return diffBy(screen, last, splices)
}

// A run is n consecutive code points, which the screen has from a position on.
type run struct{ from, n int }

// absent is the position of a run that the screen lacks.
const absent = -1

type runs []run

// placesOn returns where the characters of a text are after a delta, and where its insertions are. It fails for a delta
// that splits a surrogate pair or exceeds the text.
func placesOn(text *docvalue.Node, delta Delta) (old, inserted runs, ok bool) {
	var at docvalue.Offset // in the text
	pos := 0               // on the screen
	for _, op := range delta {
		end, err := text.Offset(at.UTF16+op.Retain+op.Delete, docvalue.UTF16)
		if err != nil {
			return nil, nil, false
		}
		switch n := end.Runes - at.Runes; {
		case op.Delete > 0:
			old = append(old, run{absent, n})
		case op.Retain > 0:
			old = append(old, run{pos, n})
			pos += n
		default:
			n = utf8.RuneCountInString(op.Insert) + len(op.Embed)
			inserted = append(inserted, run{pos, n})
			pos += n
		}
		at = end
	}
	return append(old, run{pos, text.Len() - at.Runes}), inserted, true
}

// take removes the first n code points. Those beyond the end are absent.
func (r *runs) take(n int) (head runs) {
	for n > 0 && len(*r) > 0 {
		first := &(*r)[0]
		part := min(n, first.n)
		head = append(head, run{first.from, part})
		n -= part
		first.n -= part
		if first.from != absent {
			first.from += part
		}
		if first.n == 0 {
			*r = (*r)[1:]
		}
	}
	if n > 0 {
		head = append(head, run{absent, n})
	}
	return head
}

// after returns the runs after the splices of one step, whose insertions are those of own. It consumes both.
func (r runs) after(splices []crdt.Splice, own runs) (next runs) {
	pos := 0
	for _, s := range splices {
		n := utf8.RuneCountInString(s.New)
		next = append(next, r.take(s.Pos-pos)...)
		r.take(utf8.RuneCountInString(s.Old))
		next = append(next, own.take(n)...)
		pos = s.Pos + n
	}
	return append(next, r...)
}

// splices returns the splices from the screen to the text that the runs describe, or false if they do not describe it.
func (r runs) splices(screen, text *docvalue.Node) (list []crdt.Splice, ok bool) {
	shown, start, pos := 0, 0, 0 // the end of the last common run on the screen and in the text; the position in the text
	gapUpTo := func(from int) {
		if from > shown || pos > start {
			list = append(list, crdt.Splice{Pos: start, Old: screen.Part(shown, from), New: text.Part(start, pos)})
		}
	}

	for _, x := range slices.DeleteFunc(r, func(x run) bool { return x.n == 0 }) {
		if x.from == absent {
			pos += x.n
			continue
		}
		fits := x.from >= shown && x.from+x.n <= screen.Len() && pos+x.n <= text.Len()
		if !fits || screen.Part(x.from, x.from+x.n) != text.Part(pos, pos+x.n) {
			return nil, false
		}
		gapUpTo(x.from)
		pos += x.n
		shown, start = x.from+x.n, pos
	}

	pos = text.Len()
	gapUpTo(screen.Len())
	return list, true
}
