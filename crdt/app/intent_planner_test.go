package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	bothRevised waiver = "each run has read edits that another has not, so no result is the newest"
	holdsAnEdit waiver = "an outdated item stays beside its successor, since it holds an edit that cannot move"
)

// A plannerPlot edits a document's old fields, migrates each device at some time, and edits the result. A line is
// named by its row and its version, such as "r1 v7".
type plannerPlot struct {
	*story
	keeps int64
}

// plannerPage is a planner as its JSON shows it.
type plannerPage struct {
	Lines   []string
	Contact string
	Count   int
	Body    Delta
	Tasks   []struct {
		Value struct {
			Title, Notes string
			Done         bool
			Hours        int64
		}
	}
}

func rowOf(line string) string { return strings.Fields(line)[0] }

func (p *plannerPlot) newLine(row string) deed {
	row = cmp.Or(row, p.unique("r"))
	return deed{verb: "writes", subject: row, value: row + " " + p.unique("v")}
}

func (p *plannerPlot) begin(u *user) {
	lines := []deed{p.newLine(""), p.newLine(""), p.newLine("")}
	text := fmt.Sprint(lines[0].value, ",", lines[1].value, ",", lines[2].value)
	p.act(u, job{Do: "fill", Text: text}, append(lines, deed{verb: "moves", value: "s0"})...)
}

func (p *plannerPlot) edit(u *user) {
	var page plannerPage
	p.unmarshal(u.shows.Value, &page)
	switch x := p.IntN(10); {
	case page.Contact != "":
		p.editResult(u, page)
	case x < 4:
		p.act(u, job{Do: "migrate", Number: p.keeps})
	case x < 6:
		p.act(u, job{Do: "jot", Text: p.letter()})
	case u.number > 0 && p.IntN(2) == 0: // most late devices have edited nothing
	default:
		p.editSource(u, page)
	}
}

func (p *plannerPlot) editSource(u *user, page plannerPage) {
	i := p.IntN(max(1, len(page.Lines)))
	switch x := p.IntN(5); {
	case x == 0 || len(page.Lines) == 0:
		line := p.newLine("")
		p.act(u, job{Do: "add line", Text: line.value.(string)}, line)
	case x == 1:
		address := p.unique("s")
		p.act(u, job{Do: "move house", Text: address}, deed{verb: "moves", value: address})
	case x == 2:
		p.act(u, job{Do: "delete line", Row: i}, deed{verb: "drops", subject: rowOf(page.Lines[i])})
	default:
		line := p.newLine(rowOf(page.Lines[i]))
		p.act(u, job{Do: "rename line", Row: i, Text: line.value.(string)}, line)
	}
}

func (p *plannerPlot) editResult(u *user, page plannerPage) {
	x := p.IntN(9)
	if x < 3 || len(page.Tasks) == 0 {
		p.editTitle(u, x, glyphsOf(page.Body))
		return
	}

	i := p.IntN(len(page.Tasks))
	row := rowOf(page.Tasks[i].Value.Title)
	for k, other := range page.Tasks {
		if k != i && rowOf(other.Value.Title) == row {
			return // the user waits for the correction
		}
	}
	switch x {
	case 3:
		line := p.newLine("")
		p.act(u, job{Do: "add task", Text: line.value.(string)}, deed{verb: "adds", subject: line.subject})
	case 4:
		p.act(u, job{Do: "delete task", Row: i}, deed{verb: "deletes", subject: row})
	case 5:
		hours := int64(4) << (2 * len(p.deeds))
		p.act(u, job{Do: "work", Row: i, Number: hours}, deed{verb: "works", subject: row, value: hours})
	case 6:
		letter := p.letter()
		p.act(u, job{Do: "note", Row: i, Text: letter}, deed{verb: "notes", subject: row, value: letter})
	default:
		p.act(u, job{Do: "tick", Row: i}, deed{verb: "ticks", subject: row})
	}
}

// editTitle edits "Plan for": it formats the P, types behind the l, or deletes the n.
func (p *plannerPlot) editTitle(u *user, choice int, title []glyph) {
	find := func(letter string) int {
		return slices.IndexFunc(title, func(g glyph) bool { return g.name == letter })
	}
	var text string
	for _, g := range title {
		text += g.name
	}
	if strings.Count(text, "P") != 1 {
		return // the user waits for the correction
	}

	switch {
	case choice == 0:
		name := pick(p.Rand, []string{"bold", "italic"})
		delta := Delta{{Retain: find("P")}, {Retain: 1, Attributes: Attributes{name: true}}}
		p.act(u, job{Do: "apply", JSON: p.marshal(delta)}, deed{verb: "formats", value: name})
	case choice == 1 && find("n") < find("B"):
		p.act(u, job{Do: "apply", JSON: p.marshal(Delta{{Retain: find("n")}, {Delete: 1}})}, deed{verb: "cuts"})
	default:
		letter := p.letter()
		p.act(u, job{Do: "apply", JSON: p.marshal(Delta{{Retain: find("l") + 1}, {Insert: letter}})}, deed{verb: "types", value: letter})
	}
}

func (p *plannerPlot) check(result outcome) error {
	all := deeds(p.deeds)
	runs := all.of("migrate")
	if len(runs) == 0 {
		return nil
	}
	var page plannerPage
	p.unmarshal(result.Value, &page)

	// An edit that no run has read stays in the old field.
	read := all.of("writes", "drops", "moves").where(func(d *deed) bool { return runs.any(func(run *deed) bool { return run.saw(d) }) })
	hasReadAll := func(run *deed) bool { return !read.any(func(d *deed) bool { return !run.saw(d) }) }
	limit := when(!runs.any(hasReadAll), bothRevised)

	v := &verdict{tally: p.tally}
	rows := 0
	for _, row := range p.rows() {
		if len(read.on(row).of("writes")) > 0 && len(read.on(row).of("drops")) == 0 {
			rows++
		}
		p.checkRow(v, page, row, read, limit)
	}
	v.expect(page.Count == rows, limit, "the count is %d instead of %d", page.Count, rows)

	addresses := read.of("moves").latest()
	v.expect(addresses.any(func(d *deed) bool { return page.Contact == fmt.Sprint("at ", d.value) }), limit, "the contact is outdated")
	p.checkTitle(v, page, addresses, limit)
	return errors.Join(v.errs...)
}

func (p *plannerPlot) rows() (rows []string) {
	for _, d := range deeds(p.deeds).of("writes", "adds") {
		if !slices.Contains(rows, d.subject) {
			rows = append(rows, d.subject)
		}
	}
	return rows
}

func (p *plannerPlot) checkRow(v *verdict, page plannerPage, row string, read deeds, limit waiver) {
	all := deeds(p.deeds).on(row)
	read = read.on(row)
	var titles []string
	var notes string
	var hours int64
	var isDone bool
	for _, t := range page.Tasks {
		if rowOf(t.Value.Title) == row {
			titles = append(titles, t.Value.Title)
			notes += strings.Replace(strings.Replace(t.Value.Notes, "a", "", 1), "bc", "", 1)
			hours += t.Value.Hours - 1
			isDone = isDone || t.Value.Done
		}
	}

	edits := all.of("works", "notes", "ticks")
	switch {
	case len(all.of("deletes")) > 0:
		v.expect(len(titles) == 0, cmp.Or(limit, p.stays(edits)), "%s was deleted, and is there as %q", row, titles)
		return
	case len(read.of("drops")) > 0 && len(edits) == 0, len(read)+len(all.of("adds")) == 0:
		v.expect(len(titles) == 0, limit, "%s was dropped, and is there as %q", row, titles)
		return
	case len(read.of("drops")) == 0 && len(read) > 0:
		isLatest := read.latest().any(func(d *deed) bool { return slices.Contains(titles, d.value.(string)) })
		v.expect(isLatest, "", "%s is there as %q, without its latest title", row, titles)
	}
	v.expect(len(titles) == 1, cmp.Or(limit, p.stays(edits)), "%s is there as %q", row, titles)

	// No edit is lost or counts twice, whatever else is waived.
	var wantHours int64
	for _, d := range edits.of("works") {
		wantHours += d.value.(int64)
	}
	isWhole := len([]rune(notes)) == len(edits.of("notes"))
	for _, d := range edits.of("notes") {
		isWhole = isWhole && strings.Contains(notes, d.value.(string))
	}
	v.expect(hours == wantHours, "", "%s has %#x hours instead of %#x", row, hours, wantHours)
	v.expect(isWhole, "", "%s has the notes %q", row, notes)
	v.expect(isDone == (len(edits.of("ticks")) > 0), "", "%s has done=%t", row, isDone)
}

// stays returns the reason why an outdated item with these edits may stay. Only a device that has migrated
// moves its hours, and its notes only if it alone has written any.
func (p *plannerPlot) stays(edits deeds) waiver {
	hasMigrated := func(u *user) bool {
		return deeds(p.deeds).of("migrate").any(func(run *deed) bool { return run.by == u })
	}
	notes := edits.of("notes")
	isStuck := func(d *deed) bool { return !hasMigrated(d.by) }
	isShared := func(d *deed) bool { return d.by != notes[0].by || len(deeds(p.deeds).of("migrate")) > 2 }
	return when(edits.of("works", "notes").any(isStuck) || notes.any(isShared), holdsAnEdit)
}

func (p *plannerPlot) checkTitle(v *verdict, page plannerPage, addresses deeds, limit waiver) {
	all := deeds(p.deeds)
	var text, plain string
	var first Attributes
	for _, g := range glyphsOf(page.Body) {
		text += g.name
		if len(g.name) == 1 {
			plain += g.name
		}
		if g.name == "P" {
			first = g.attributes
		}
	}

	word := "Plan"
	if len(all.of("cuts")) > 0 {
		word = "Pla"
	}
	isTitle := func(d *deed) bool { return plain == fmt.Sprint(word, " for ", d.value, "\nBring bread") }
	v.expect(addresses.any(isTitle), limit, "the text is %q", text)
	v.expect(strings.Contains(plain, "Pla"), "", "the title is gone")

	for _, d := range all.of("types") {
		letter := d.value.(string)
		at := strings.Index(text, letter)
		v.expect(strings.Count(text, letter) == 1, "", "%s is not there once", letter)
		v.expect(strings.Index(text, "l") < at && at < strings.Index(text, "a"), limit, "%s has left its place", letter)
	}
	for _, d := range all.of("formats") {
		v.expect(first[d.value.(string)] == true, limit, "the title is not %s", d.value)
	}
}
