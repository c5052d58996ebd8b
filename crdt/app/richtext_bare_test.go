package app

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

type richNote struct{ Body RichText }

type richEdit func(*RichText) error

func (d *bareDoc) body() RichText { return RichText{node: d.root.Get("Body")} }

// write makes one edit of the text.
func (d *bareDoc) write(edits ...richEdit) []commit.ID {
	d.t.Helper()
	return d.edit(reflect.TypeFor[richNote](), func(v reflect.Value) {
		for _, f := range edits {
			d.check(f(&v.Addr().Interface().(*richNote).Body))
		}
	})
}

func (d *bareDoc) revertRich(ids []commit.ID) []commit.ID {
	d.t.Helper()
	d.check(d.Revert(ids...))
	return d.seal()
}

// showsMarkup checks that the text is one of some, in the notation of Markup.
func (d *bareDoc) showsMarkup(want ...string) {
	d.t.Helper()
	if got := Markup(d.body()); !slices.Contains(want, got) {
		d.t.Fatalf("got  %q\nwant %q", got, want)
	}
}

// Markup prints a text as "plain [bold,color=red|formatted]".
func Markup(t RichText) string {
	var b strings.Builder
	for _, op := range t.Delta() {
		text := op.Insert
		if op.Embed != nil {
			text = fmt.Sprint(op.Embed)
		}
		var names []string
		for _, name := range slices.Sorted(maps.Keys(op.Attributes)) {
			names = append(names, strings.TrimSuffix(fmt.Sprint(name, "=", op.Attributes[name]), "=true"))
		}
		if names != nil {
			text = "[" + strings.Join(names, ",") + "|" + text + "]"
		}
		b.WriteString(text)
	}
	return b.String()
}

func formatting(words, name string, value any) richEdit {
	return func(t *RichText) error {
		return t.Format(Bytes, strings.Index(t.String(), words), len(words), name, value)
	}
}

func bolding(words string) richEdit { return formatting(words, "bold", true) }

func typing(s, before string) richEdit {
	return func(t *RichText) error { return t.Splice(Bytes, strings.Index(t.String(), before), 0, s) }
}

func replacing(words, s string) richEdit {
	return func(t *RichText) error { return t.Splice(Bytes, strings.Index(t.String(), words), len(words), s) }
}

func applying(delta string) richEdit {
	return func(t *RichText) error {
		var d Delta
		if err := json.Unmarshal([]byte(delta), &d); err != nil {
			return err
		}
		return t.Apply(d)
	}
}

const fox = "The fox jumped."

// The numbered cases are the examples of the Peritext paper. Each runs with both orders of the authors.
func TestRichTextMerges(t *testing.T) {
	type edits = []richEdit
	link := formatting("fox jumped", "link", "x")
	around := edits{typing("quick ", "fox"), typing(" over the dog", ".")}
	for name, c := range map[string]struct {
		both, ann, bob edits
		want           string // alternatives are separated by " or "
	}{
		"1 insertion into a formatted range": {nil, edits{bolding(fox)}, edits{typing("brown ", "fox")}, "[bold|The brown fox jumped.]"},
		"2 overlapping bold":                 {nil, edits{bolding("The fox")}, edits{bolding("fox jumped.")}, "[bold|The fox jumped.]"},
		"3 bold and italic": {nil, edits{bolding("The fox")}, edits{formatting("fox jumped.", "italic", true)},
			"[bold|The ][bold,italic|fox][italic| jumped.]"},
		"4 two colors": {nil, edits{formatting("The fox", "color", "red")}, edits{formatting("fox jumped.", "color", "blue")},
			"[color=red|The fox][color=blue| jumped.] or [color=red|The ][color=blue|fox jumped.]"},
		"5 bold and not bold": {nil, edits{bolding(fox), formatting("fox jumped.", "bold", nil)}, edits{bolding("jumped")},
			"[bold|The ]fox jumped. or [bold|The ]fox [bold|jumped]."},
		"6 overlapping comments": {nil, edits{formatting("The fox", "comment:a", "?")}, edits{formatting("fox jumped", "comment:b", "!")},
			"[comment:a=?|The ][comment:a=?,comment:b=!|fox][comment:b=!| jumped]."},
		"7 bold grows at its end":           {edits{bolding("fox jumped")}, around, nil, "The quick [bold|fox jumped over the dog]."},
		"7 concurrently":                    {nil, edits{bolding("fox jumped")}, around, "The quick [bold|fox jumped over the dog]."},
		"8 a link does not grow":            {edits{link}, around, nil, "The quick [link=x|fox jumped] over the dog."},
		"8 concurrently":                    {nil, edits{link}, around, "The quick [link=x|fox jumped] over the dog."},
		"a link's end is deleted":           {edits{link}, edits{replacing("jumped", ""), typing("frolicked", ".")}, nil, "The [link=x|fox ]frolicked."},
		"bold and a link end together":      {edits{link, bolding("fox jumped")}, edits{typing("!", ".")}, nil, "The [bold,link=x|fox jumped][bold|!]."},
		"the start of a paragraph":          {edits{bolding("The")}, edits{typing("Oh ", "The")}, nil, "[bold|Oh The] fox jumped."},
		"a shortened link does not grow":    {edits{link}, edits{formatting(" jumped", "link", nil)}, edits{typing("es", " j")}, "The [link=x|fox]es jumped."},
		"both anchors are deleted":          {edits{bolding("fox")}, edits{replacing(" fox ", "")}, edits{typing("oo", "x")}, "The[bold|oo]jumped."},
		"a replacement keeps its format":    {edits{bolding("fox")}, edits{replacing("fox", "cat")}, nil, "The [bold|cat] jumped."},
		"a delta's insertion is as it says": {edits{bolding(fox)}, edits{applying(`[{"retain":4},{"insert":"red "}]`)}, nil, "[bold|The ]red [bold|fox jumped.]"},
		"a heading that is typed into": {edits{replacing(".", "\nEnd")}, edits{formatting("fox", "header", 1)}, edits{typing(" high", "\n")},
			"The fox jumped high[header=1|\n]End"},
		"a list of two lines": {edits{replacing(" j", "\nJ")}, edits{formatting("x\nJ", "list", "bullet")}, edits{bolding("fox")},
			"The [bold|fox][list=bullet|\n]Jumped.[list=bullet|\n]"},
		"an embed": {edits{applying(`{"ops":[{"retain":4},{"insert":{"image":"a"}}]}`)}, edits{applying(`[{"retain":5,"attributes":{"link":"x"}}]`)},
			edits{typing("😀", "fox")}, "[link=x|The ][link=x|map[image:a]]😀fox jumped."},
	} {
		t.Run(name, func(t *testing.T) {
			for first := range 2 {
				team := newBareTeam(t, 2)
				ann, bob := team[first], team[1-first]
				ann.write(append(edits{typing(fox, "")}, c.both...)...)
				bob.pull(ann)
				for d, list := range map[*bareDoc]edits{ann: c.ann, bob: c.bob} {
					for _, f := range list {
						d.write(f)
					}
				}
				ann.meet(bob)
				ann.showsMarkup(strings.Split(c.want, " or ")...)
				bob.showsMarkup(Markup(ann.body()))
			}
		})
	}
}

func TestRichTextUndoKeepsTheFormatsOfOthers(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(typing(fox, ""))
	bold := ann.write(bolding("The fox"))
	bob.pull(ann)
	bob.write(formatting("fox", "link", "x"), formatting("x", "bold", nil))
	ann.pull(bob)
	ann.revertRich(ann.write(replacing(fox, "")))
	ann.showsMarkup("[bold|The ][bold,link=x|fo][link=x|x] jumped.")
	bob.write(formatting("jumped", "italic", true)) // on the originals
	ann.meet(bob)
	bob.showsMarkup("[bold|The ][bold,link=x|fo][link=x|x] [italic|jumped].")
	ann.revertRich(bold)
	ann.showsMarkup("The [link=x|fox] [italic|jumped].")
}

func TestRichTextUndoOfARemovalOutlastsAFormatBesideIt(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(typing("red green", ""), bolding("red green"))
	removal := ann.write(formatting("green", "bold", nil))
	bob.pull(ann)

	bob.write(formatting("red ", "bold", nil))
	ann.meet(bob)
	ann.revertRich(removal)
	ann.showsMarkup("red [bold|green]")
}

// Of two concurrent marks with one clock, the echo of the winner must not lose to the other.
func TestRichTextTypedAmongTiedFormatsKeepsItsOwn(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.write(typing("ab", ""))
		bob.pull(ann)
		red := bob.write(formatting("ab", "color", "red"))
		ann.write(formatting("ab", "color", "blue"))
		ann.meet(bob)

		ann.write(applying(`[{"retain":1},{"insert":"x","attributes":{"color":"red"}}]`))
		bob.revertRich(red)
		ann.meet(bob)
		ann.showsMarkup("[color=blue|a][color=red|x][color=blue|b]")
	}
}

func TestRichTextMarksDoNotPileUp(t *testing.T) {
	d := newBareTeam(t, 1)[0]
	d.write(typing(fox, ""))
	for i := range 100 {
		d.write(formatting("fox", "bold", i%2 == 0), formatting("The", "link", i%2 == 0))
	}
	if n := len(d.body().node.Marks().All()); n > 3 {
		t.Errorf("toggling two formats leaves %d marks", n)
	}
	for i := range 100 {
		d.write(applying(fmt.Sprintf(`[{"retain":%d},{"insert":"x","attributes":{"bold":%t}}]`, d.body().Len(), i%2 == 0)))
	}
	if end := d.body().Len(); len(d.body().node.Marks().Touching(end, end)) > 1 {
		t.Errorf("the marks of earlier words reach the caret")
	}
}

// reloaded returns the text as a replica finds it that has only the commits.
func (d *bareDoc) reloaded() RichText {
	version, err := d.Version()
	d.check(err)
	past, err := d.At(version...)
	d.check(err)
	return RichText{node: docvalue.Apply(nil, past.MarkedContent()).Get("Body")}
}

func TestRichTextFromAStringOnTwoDevices(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.edit(reflect.TypeFor[struct{ Body string }](), func(v reflect.Value) { v.Field(0).SetString(fox) })
		bob.pull(ann)
		ann.write(bolding("The"), typing("red ", "fox"))
		bob.write(formatting("jumped.", "italic", true))
		ann.meet(bob)
		ann.showsMarkup("[bold|The] red fox [italic|jumped.]")
		bob.showsMarkup(Markup(ann.body()))
	}
}
