package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

func saving(content string) richEdit {
	return func(t *RichText) error { return json.Unmarshal([]byte(content), t) }
}

func TestRichTextEmbedsAndLineEnds(t *testing.T) {
	const (
		a = `{"insert":{"image":"a"}}`
		b = `{"insert":{"image":"b"}}`
	)
	heading := func(t *RichText) error { return t.Format(Runes, 0, 0, "header", 1) }
	for name, c := range map[string]struct {
		first    string
		ann, bob richEdit
		want     string
	}{
		"a saved picture is not its neighbour": {`[` + a + `]`, saving(`[` + b + `,` + a + `]`), applying(`[{"delete":1}]`), "map[image:b]"},
		"a picture between rewritten words": {`[{"insert":"Monday morning"},` + a + `,{"insert":"by the lake"}]`,
			saving(`[{"insert":"Xyz"},` + a + `,{"insert":"quux"}]`), applying(`[{"retain":14},{"delete":1}]`), "Xyzquux"},
		"equal pictures differ by their attributes": {`[{"insert":{"image":"a"},"attributes":{"alt":"x"}},` + a + `]`,
			saving(`[` + a + `]`), applying(`[{"retain":1},{"retain":1,"attributes":{"width":"9"}}]`), "[width=9|map[image:a]]"},
		"any attribute of a picture is its own": {`[` + a + `]`, applying(`[{"retain":1,"attributes":{"caption":"x"}}]`),
			applying(`[{"retain":1},{"insert":"!"},` + b + `]`), "[caption=x|map[image:a]]!map[image:b]"},
		"typing behind a picture": {`[{"insert":{"image":"a"},"attributes":{"caption":"x"}}]`,
			func(t *RichText) error { return t.Append("!") }, applying(`[]`), "[caption=x|map[image:a]]!"},
		"a video is aligned": {`[{"insert":{"video":"v"}},{"insert":"a\n"}]`, applying(`[{"retain":3,"attributes":{"align":"right"}}]`),
			applying(`[]`), "[align=right|map[video:v]]a[align=right|\n]"},
		"one heading":                 {`[{"insert":"Picnic"}]`, heading, heading, "Picnic[header=1|\n]"},
		"one heading, from a delta":   {`[{"insert":"Picnic"}]`, heading, applying(`[{"retain":6},{"insert":"\n","attributes":{"header":1}}]`), "Picnic[header=1|\n]"},
		"a heading replaces a list":   {`[{"insert":"Picnic"},{"insert":"\n","attributes":{"list":"bullet"}}]`, heading, applying(`[]`), "Picnic[header=1|\n]"},
		"Quill's own end of the line": {`[{"insert":"Picnic"}]`, heading, applying(`[{"retain":6},{"retain":1,"attributes":{"header":1}}]`), "Picnic[header=1|\n]"},
		"a heading in an empty Quill": {`[]`, applying(`[{"retain":1,"attributes":{"header":1}}]`), applying(`[]`), "[header=1|\n]"},
		"a line behind Quill's own":   {`[{"insert":"a"}]`, applying(`[{"retain":2},{"insert":"b\n"}]`), applying(`[]`), "a\nb\n"},
		"one line with both formats":  {`[{"insert":"Picnic"}]`, heading, func(t *RichText) error { return errors.Join(t.Append("!"), t.Format(Runes, 0, 0, "align", "center")) }, "Picnic![align=center,header=1|\n]"},
	} {
		t.Run(name, func(t *testing.T) {
			for first := range 2 {
				team := newBareTeam(t, 2)
				ann, bob := team[first], team[1-first]
				ann.write(applying(c.first))
				bob.pull(ann)
				ann.write(c.ann)
				bob.write(c.bob)
				ann.meet(bob)
				ann.showsMarkup(c.want)
				bob.showsMarkup(c.want)
			}
		})
	}
}

func TestRichTextLineIsOfOneKind(t *testing.T) {
	for _, first := range []string{`[{"insert":"Line\n"}]`, `[{"insert":"Line"}]`} {
		for _, list := range []richEdit{
			formatting("L", "list", "bullet"),
			applying(`[{"retain":4},{"retain":1,"attributes":{"list":"bullet"}}]`),
			saving(`[{"insert":"Line"},{"insert":"\n","attributes":{"list":"bullet"}}]`),
		} {
			team := newBareTeam(t, 2)
			ann, bob := team[0], team[1]
			ann.write(applying(first))
			bob.pull(ann)
			ann.write(formatting("L", "header", 1))
			bob.write(list)
			ann.meet(bob)
			ann.showsMarkup("Line[header=1|\n]", "Line[list=bullet|\n]")
		}
	}
}

func TestRichTextUndoOfAHeadingIgnoresOtherTexts(t *testing.T) {
	type page struct{ Body, Margin RichText }
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	editAs(ann, func(p *page) { ann.check(errors.Join(p.Body.Append("Picnic"), p.Margin.Append("Bread"))) })
	bob.pull(ann)

	heading := ann.write(formatting("P", "header", 1))
	editAs(bob, func(p *page) { bob.check(p.Margin.Format(Runes, 0, 0, "header", 1)) })
	ann.meet(bob)
	ann.revertRich(heading)
	ann.showsMarkup("Picnic")
}

func TestRichTextLineEndsOnceWhereAHeadingIsUndone(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.write(typing("Picnic", ""))
		bob.pull(ann)

		// Bob may withdraw his line end in favour of the one that Ann is about to undo.
		heading := ann.write(formatting("P", "header", 1))
		bob.write(formatting("P", "header", 1))
		bob.pull(ann)
		undo := ann.revertRich(heading)
		ann.meet(bob)
		ann.showsMarkup("Picnic[header=1|\n]")

		ann.revertRich(undo)
		ann.meet(bob)
		ann.showsMarkup("Picnic[header=1|\n]")
	}
}

func TestRichTextTypedBehindARestoredPassageKeepsItsFormat(t *testing.T) {
	for _, typed := range []string{`[{"retain":3},{"insert":"x"}]`, `[{"retain":2},{"insert":"x","attributes":{"bold":true}}]`} {
		for first := range 2 {
			play := func(undoes bool) *bareDoc {
				team := newBareTeam(t, 2)
				ann, bob := team[first], team[1-first]
				ann.write(applying(`[{"insert":"a"},{"insert":"b","attributes":{"bold":true}},{"insert":"c"}]`))
				bob.pull(ann)

				ann.write(applying(`[{"retain":2},{"delete":1},{"insert":"d"}]`))
				if undoes {
					bob.revertRich(bob.write(applying(`[{"retain":1},{"delete":2}]`)))
				}
				bob.write(applying(typed))
				ann.meet(bob)
				return ann
			}
			play(true).showsMarkup(Markup(play(false).body()))
		}
	}
}

func TestRichTextTypedBehindCopiesThatGoStaysPlain(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(applying(`[{"insert":"a","attributes":{"bold":true}},{"insert":"bc"}]`))
	bob.pull(ann)

	bob.write(applying(`[{"retain":1},{"delete":2}]`))
	ann.revertRich(ann.write(applying(`[{"retain":1},{"delete":2}]`)))
	ann.write(applying(`[{"retain":3},{"insert":"x"}]`))
	ann.meet(bob)
	ann.showsMarkup("[bold|a]x")
}

func TestRichTextASecondCorrectionKeepsTheFormatsOfTheFirst(t *testing.T) {
	team := newBareTeam(t, 3)
	ann, bob, eve := team[0], team[1], team[2]
	ann.write(applying(`[{"insert":"abc"}]`))
	meetAll(team...)

	bob.write(bolding("b"))
	ann.revertRich(ann.write(applying(`[{"retain":1},{"delete":1}]`)))
	eve.pull(ann)
	eve.write(formatting("c", "italic", true))
	ann.pull(bob)
	ann.pull(eve)
	ann.showsMarkup("a[bold|b][italic|c]")
}

func TestRichTextUndoAndLineEndAreBothCorrected(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.write(applying(`[{"insert":"abc"}]`))
		bob.pull(ann)

		for _, d := range team {
			d.write(formatting("a", "header", 1))
		}
		bob.write(applying(`[{"retain":1},{"delete":1}]`))
		ann.revertRich(ann.write(applying(`[{"delete":2}]`)))
		ann.meet(bob)
		ann.showsMarkup("ac[header=1|\n]")
	}
}

func TestRichTextALineEndPassesOnNoFormat(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(applying(`[{"insert":"a","attributes":{"bold":true}},{"insert":"b"}]`))
	bob.pull(ann)

	ann.write(applying(`[{"retain":2},{"insert":"x"}]`))
	bob.write(applying(`[{"retain":1},{"delete":1}]`))
	bob.write(formatting("a", "header", 1))
	ann.meet(bob)
	ann.showsMarkup("[bold|a][bold,header=1|\n]x")
}

func TestRichTextCopiesThatChangePlacesKeepTheirFormats(t *testing.T) {
	team := newBareTeam(t, 3)
	ann, bob, eve := team[0], team[1], team[2]
	ann.write(applying(`[{"insert":"abcd"}]`))
	meetAll(team...)

	bob.write(bolding("ab"))
	eve.revertRich(eve.revertRich(eve.write(typing("x", "c"))))
	ann.revertRich(ann.write(applying(`[{"retain":1},{"delete":2}]`)))
	eve.pull(bob)
	ann.meet(eve)
	ann.showsMarkup("[bold|ab]c[bold|x]d", "[bold|abx]cd")
}

func TestRichTextTypedBesideASecondCopyKeepsItsFormat(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.write(applying(`[{"insert":"a"},{"insert":"b","attributes":{"bold":true}},{"insert":"cd"}]`))
		bob.pull(ann)

		ann.revertRich(ann.write(applying(`[{"retain":2},{"delete":2}]`)))
		ann.write(applying(`[{"retain":2},{"insert":"x","attributes":{"bold":true}}]`))
		bob.revertRich(bob.write(applying(`[{"delete":3}]`)))
		bob.revertRich(bob.write(formatting("b", "bold", nil)))
		ann.meet(bob)
		if got := Markup(ann.body()); !strings.Contains(got, "x]") {
			t.Errorf("x is not bold in %q", got)
		}
	}
}

func TestRichTextHeadingOnAnEarlierVersion(t *testing.T) {
	d := newBareTeam(t, 1)[0]
	d.write(typing("Picnic", ""))
	version, err := d.Version()
	d.check(err)
	base := d.root
	old := d.body()

	d.write(formatting("P", "header", 1))
	d.check(old.Format(Runes, 0, 0, "align", "center"))
	d.transact(docvalue.Edit{Version: version, Base: base, Draft: base.With("Body", old.node), Now: d.root}.Write)
	d.showsMarkup("Picnic[align=center,header=1|\n]")
}

func TestRichTextPicturesSurviveACompaction(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(applying(`[{"insert":{"image":"a"},"attributes":{"alt":"x"}},{"insert":{"image":"b"}},{"insert":{"image":"c"}}]`))
	ann.revertRich(ann.write(applying(`[{"delete":2}]`)))
	ann.write(applying(`[{"retain":1},{"delete":1}]`))
	meetAll(team...)
	compactFirst(team)

	ann.write(applying(`[{"retain":1},{"insert":{"image":"d"}}]`))
	bob.write(applying(`[{"retain":1},{"delete":1}]`))
	ann.meet(bob)
	ann.showsMarkup("[alt=x|map[image:a]]map[image:d]")
	bob.showsMarkup(Markup(ann.body()))
}

func TestRichTextTypingInTheFormatOfAnotherAddsOneMark(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	bold := ann.write(applying(`[{"insert":"Note: ","attributes":{"bold":true}}]`))
	bob.pull(ann)
	for range 9 {
		bob.write(func(t *RichText) error { return t.Append("x") })
	}
	if n := len(bob.body().node.Marks().All()); n != 2 {
		t.Errorf("the text has %d marks", n)
	}

	ann.revertRich(bold)
	ann.meet(bob)
	ann.showsMarkup("[bold|xxxxxxxxx]")
}

// Like quill-delta, the test describes a change by the code units that two texts share at either end.
func TestRichTextDeltasMaySplitSurrogatePairs(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	draw := func() (text []rune) {
		for range rng.IntN(4) {
			text = append(text, pick(rng, []rune("a🌀🏆😀🜀")))
		}
		return text
	}
	for range 2000 {
		old, want := draw(), draw()
		a, b := utf16.Encode(old), utf16.Encode(want)
		front, back := 0, 0
		for front < min(len(a), len(b)) && a[front] == b[front] {
			front++
		}
		for front+back < min(len(a), len(b)) && a[len(a)-1-back] == b[len(b)-1-back] {
			back++
		}
		data := fmt.Appendf(nil, `[{"retain":%d},{"insert":"`, front)
		for _, unit := range b[front : len(b)-back] {
			data = fmt.Appendf(data, `\u%04x`, unit)
		}
		data = fmt.Appendf(data, `"},{"delete":%d}]`, len(a)-front-back)

		var delta Delta
		var text RichText
		err := errors.Join(text.Append(string(old)), json.Unmarshal(data, &delta))
		again, _ := json.Marshal(delta)
		if err = errors.Join(err, applying(string(again))(&text)); err != nil || text.String() != string(want) {
			t.Fatalf("%s turns %q into %q instead of %q: %v", data, string(old), text.String(), string(want), err)
		}
	}

	for _, delta := range []string{`[{"insert":"\ud83c"}]`, `[{"retain":1},{"delete":1}]`, `[{"insert":"a","attributes":{"b":"\ud83c"}}]`} {
		text, _ := NewRichText(Delta{{Insert: "🌀"}})
		if err := applying(delta)(&text); (!errors.Is(err, ErrValue) && !errors.Is(err, ErrPosition)) || text.String() != "🌀" {
			t.Errorf("%s gives %q, %v", delta, text.String(), err)
		}
	}
}

func TestRichTextTypedWhileAnotherRestoresKeepsItsFormat(t *testing.T) {
	for first := range 2 {
		team := newBareTeam(t, 2)
		ann, bob := team[first], team[1-first]
		ann.write(applying(`[{"insert":"a","attributes":{"bold":true}},{"insert":"bc"}]`))
		bob.pull(ann)

		ann.write(typing("x", "b"))
		bob.revertRich(bob.write(replacing("b", "")))
		bob.write(formatting("c", "italic", true))
		ann.meet(bob)
		ann.showsMarkup("[bold|ax]b[italic|c]", "[bold|a]b[bold|x][italic|c]")
	}
}

func TestRichTextUndoOfACorrectedRedo(t *testing.T) {
	team := newBareTeam(t, 2)
	ann, bob := team[0], team[1]
	ann.write(applying(`[{"insert":"abc"}]`))
	bob.pull(ann)

	bob.write(replacing("bc", "y"))
	redo := ann.revertRich(ann.revertRich(ann.write(replacing("bc", "x"))))
	ann.pull(bob)
	ann.revertRich(redo)
	ann.showsMarkup("ay")
}
