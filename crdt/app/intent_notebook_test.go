package app

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
)

// A notebookPlot types, formats and undoes in a note with pictures. No letter or picture comes twice.
type notebookPlot struct {
	*story
	undone      map[int]bool // by the number of a deed
	histories   map[*user]*undoHistory
	favoursUndo bool
}

// An undoHistory has edits, and the deeds that have last undone or redone them.
type undoHistory struct{ done, undone [][2]*deed }

// A glyph is a letter or a picture.
type glyph struct {
	name       string
	attributes Attributes
}

func (g glyph) isPicture() bool { return strings.HasSuffix(g.name, ".png") }

func (g glyph) op() DeltaOp {
	if g.isPicture() {
		return DeltaOp{Embed: map[string]any{"image": g.name}, Attributes: g.attributes}
	}
	return DeltaOp{Insert: g.name, Attributes: g.attributes}
}

func glyphsOf(content Delta) (list []glyph) {
	for _, op := range content {
		if op.Embed != nil {
			list = append(list, glyph{op.Embed["image"].(string), op.Attributes})
		}
		for _, c := range op.Insert {
			list = append(list, glyph{string(c), op.Attributes})
		}
	}
	return list
}

func (p *notebookPlot) shown(o outcome) []glyph {
	var page struct{ Body Delta }
	p.unmarshal(o.Value, &page)
	return glyphsOf(page.Body)
}

func (p *notebookPlot) begin(u *user) {
	var delta Delta
	var intents []deed
	for range 3 + p.IntN(4) {
		g := p.newGlyph(nil)
		delta = append(delta, g.op())
		intents = append(intents, deed{verb: "inserts", subject: g.name, value: g.attributes["bold"]})
	}
	p.act(u, job{Do: "apply", JSON: p.marshal(delta)}, intents...)
}

// newGlyph draws a picture, or a letter that is mostly as bold as its neighbour.
func (p *notebookPlot) newGlyph(neighbour Attributes) glyph {
	if p.IntN(3) == 0 {
		return glyph{name: p.unique("p") + ".png"}
	}
	g := glyph{name: p.letter()}
	if (neighbour["bold"] != nil) == (p.IntN(4) > 0) {
		g.attributes = Attributes{"bold": true}
	}
	return g
}

func (p *notebookPlot) edit(u *user) {
	h := cmp.Or(p.histories[u], new(undoHistory))
	p.histories[u] = h
	glyphs := p.shown(u.shows)

	var d *deed
	undos, redos := 5, 7 // of 20
	switch {
	case p.release != nil: // it would refuse the commit, and all that follows
		undos, redos = 0, 0
	case p.favoursUndo:
		undos, redos = 10, 13
	}
	switch x := p.IntN(20); {
	case x < undos && len(h.done) > 0:
		p.revert(u, "undoes", &h.done, &h.undone)
	case x < redos && len(h.undone) > 0:
		p.revert(u, "redoes", &h.undone, &h.done)
	case x == 19 && len(glyphs) > 0 && !slices.ContainsFunc(glyphs, func(g glyph) bool { return g.name == "\n" }):
		d = p.act(u, job{Do: "head"})
	default:
		d = p.change(u, glyphs)
	}
	if d != nil && len(d.commits) > 0 {
		h.done = append(h.done, [2]*deed{d, d})
		h.undone = nil
	}
}

func (p *notebookPlot) revert(u *user, verb string, from, to *[][2]*deed) {
	entry := (*from)[len(*from)-1]
	*from = (*from)[:len(*from)-1]
	p.undone[entry[0].number] = verb == "undoes"
	entry[1] = p.act(u, job{Do: "revert", Commits: entry[1].commits}, deed{verb: verb, value: entry[0].number})
	*to = append(*to, entry)
}

// change makes an edit, which the page sends as a delta or as the whole note.
func (p *notebookPlot) change(u *user, glyphs []glyph) *deed {
	length := len(glyphs)
	if i := slices.IndexFunc(glyphs, func(g glyph) bool { return g.name == "\n" }); i >= 0 {
		length = i
	}
	pos := p.IntN(length + 1)
	end := min(length, pos+1+p.IntN(3))
	delta := Delta{{Retain: pos}}
	var intents []deed

	switch x := p.IntN(10); {
	case x < 4 || pos == end:
		var neighbour Attributes
		if pos > 0 {
			neighbour = glyphs[pos-1].attributes
		}
		g := p.newGlyph(neighbour)
		delta = append(delta, g.op())
		glyphs = slices.Insert(glyphs, pos, g)
		intents = append(intents, deed{verb: "inserts", subject: g.name, value: g.attributes["bold"]})
	case x < 7:
		for _, g := range glyphs[pos:end] {
			intents = append(intents, deed{verb: "deletes", subject: g.name})
		}
		delta = append(delta, DeltaOp{Delete: end - pos})
		glyphs = slices.Delete(glyphs, pos, end)
		if x == 4 {
			g := p.newGlyph(nil)
			delta = append(delta, g.op())
			glyphs = slices.Insert(glyphs, pos, g)
			intents = append(intents, deed{verb: "inserts", subject: g.name, value: g.attributes["bold"]})
		}
	case glyphs[pos].isPicture():
		width := p.unique("w")
		delta = append(delta, DeltaOp{Retain: 1, Attributes: Attributes{"width": width}})
		glyphs[pos].attributes = withAttribute(glyphs[pos].attributes, "width", width)
		intents = append(intents, deed{verb: "width", subject: glyphs[pos].name, value: width})
	default:
		var bold any
		if glyphs[pos].attributes["bold"] == nil {
			bold = true
		}
		delta = append(delta, DeltaOp{Retain: end - pos, Attributes: Attributes{"bold": bold}})
		for i := pos; i < end; i++ {
			verb := map[bool]string{true: "leaves bold", false: "bold"}[glyphs[i].attributes["bold"] == bold]
			intents = append(intents, deed{verb: verb, subject: glyphs[i].name, value: bold})
			glyphs[i].attributes = withAttribute(glyphs[i].attributes, "bold", bold)
		}
	}

	if p.IntN(3) > 0 {
		return p.act(u, job{Do: "apply", JSON: p.marshal(delta)}, intents...)
	}
	content := Delta{}
	for _, g := range glyphs {
		content = append(content, g.op())
	}
	j := job{Do: pick(p.Rand, []string{"post", "post afresh"}), JSON: p.marshal(map[string]Delta{"Body": content})}
	return p.act(u, j, append(intents, deed{verb: "saves"})...)
}

func withAttribute(old Attributes, name string, value any) Attributes {
	next := Attributes{}
	maps.Copy(next, old)
	next[name] = value
	return next
}

func (p *notebookPlot) check(result outcome) error {
	v := &verdict{tally: p.tally}
	all := deeds(p.deeds)
	standing := all.where(func(d *deed) bool { return !p.undone[d.number] })
	found := make(map[string][]glyph)
	for _, g := range p.shown(result) {
		found[g.name] = append(found[g.name], g)
	}

	for _, insertion := range all.of("inserts") {
		name := insertion.subject
		want := 0
		if len(standing.on(name).of("inserts")) > 0 && len(standing.on(name).of("deletes")) == 0 {
			want = 1
		}
		v.expect(len(found[name]) == want, "", "%s is there %d times instead of %d", name, len(found[name]), want)
		for _, g := range found[name] {
			p.checkFormats(v, g, insertion, standing)
		}
	}

	v.expect(len(found["\ufffc"]) == 0, "", "a picture has become a box")
	p.checkHeading(v, found["\n"], standing)
	p.checkOrder(v, result)
	return errors.Join(v.errs...)
}

// checkOrder checks that the result has any two glyphs in the order in which a member has ever seen them.
func (p *notebookPlot) checkOrder(v *verdict, result outcome) {
	places := make(map[string]int)
	for i, g := range p.shown(result) {
		places[g.name] = i
	}
	for _, value := range slices.Sorted(maps.Keys(p.values)) {
		var order []int
		for _, g := range p.shown(outcome{Value: []byte(value)}) {
			if place, ok := places[g.name]; ok && g.name != "\n" {
				order = append(order, place)
			}
		}
		isKept := slices.IsSorted(order) && len(slices.Compact(slices.Clone(order))) == len(order)
		v.expect(isKept, "", "a member has seen another order, or a glyph twice: %s", value)
	}
}

func (p *notebookPlot) checkFormats(v *verdict, g glyph, insertion *deed, standing deeds) {
	has := func(name string) func(*deed) bool { return func(d *deed) bool { return d.value == g.attributes[name] } }
	widths := standing.on(g.name).of("width").latest()
	widths = append(widths, p.redoneAcross(standing.on(g.name).of("width"), widths, standing)...)
	v.expect(widths.any(has("width")) || (len(widths) == 0 && g.attributes["width"] == nil), "", "%s has the width %v", g.name, g.attributes["width"])

	// A format also reaches text that is inserted into its range or at its end, by a member that has not seen it.
	// So it does text that is restored there.
	definite := append(standing.on(g.name).of("bold"), insertion).latest()
	deletions := deeds(p.deeds).on(g.name).of("deletes")
	reinsertions := standing.of("redoes").where(func(r *deed) bool { return r.value == insertion.number })
	reaching := standing.of("bold", "inserts").where(func(d *deed) bool {
		sawItUndone := p.sawUndone(d, insertion) || p.sawUndone(insertion, d)
		return definite.any(d.crosses) || sawItUndone || deletions.any(d.saw) || reinsertions.any(d.crosses)
	})
	redone := p.redoneAcross(standing.of("bold", "inserts"), definite, standing)
	possible := slices.Concat(definite, standing.on(g.name).of("leaves bold"), reaching, redone)
	mayBePlain := len(reaching) > 0 && g.attributes["bold"] == nil
	v.expect(possible.any(has("bold")) || mayBePlain, "", "%s has bold=%v", g.name, g.attributes["bold"])
}

// sawUndone reports whether the author of one deed knew another only as undone. Once that is redone, they are concurrent.
func (p *notebookPlot) sawUndone(d, other *deed) bool {
	reverts := deeds(p.deeds).of("undoes", "redoes").where(func(r *deed) bool { return r.value == other.number && d.saw(r) })
	return len(reverts)%2 == 1
}

// redoneAcross returns the formats that a member has redone without knowing of a later one, or that were undone when
// that was made. Either is a concurrent edit.
func (p *notebookPlot) redoneAcross(formats, later, standing deeds) deeds {
	return formats.where(func(d *deed) bool {
		wasUndone := later.any(func(l *deed) bool { return p.sawUndone(l, d) })
		return wasUndone || standing.of("redoes").any(func(r *deed) bool { return r.value == d.number && later.any(r.crosses) })
	})
}

func (p *notebookPlot) checkHeading(v *verdict, ends []glyph, standing deeds) {
	headings := 0
	for _, g := range ends {
		if g.attributes["header"] != nil {
			headings++
		}
	}
	want := min(1, len(standing.of("head")))
	v.expect(headings == want && len(ends) <= 1, "", "%d headings on %d ends of lines", headings, len(ends))
}
