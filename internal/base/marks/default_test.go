package marks

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var (
	bold    = Attribute{"bold", "true"}
	link    = Attribute{"link", `"u"`}
	header  = Attribute{"header", "1"}
	picture = Attribute{EmbedName, `{"image":"a"}`}
)

func formatted(t *testing.T, s Set, start, end int, attributes ...Attribute) Set {
	t.Helper()
	for _, a := range attributes {
		var err error
		if s, err = s.Format(start, end, a); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// shows compares the attributes of the first characters with their initials, such as "- b bl" for plain, bold, and a bold link.
func shows(t *testing.T, s Set, want string) {
	t.Helper()
	var got []string
	for pos := range len(strings.Fields(want)) {
		initials := ""
		for _, a := range s.Spans(pos, pos+1)[0].Attributes {
			initials += a.Name[:1]
		}
		if initials == "" {
			initials = "-"
		}
		got = append(got, initials)
	}
	if text := strings.Join(got, " "); text != want {
		t.Errorf("got %q, want %q", text, want)
	}
}

func TestFormatGrowsAsInQuill(t *testing.T) {
	for a, want := range map[Attribute]string{
		bold:               "- - b b b -",
		link:               "- - l l - -",
		header:             "- - h h - -",
		picture:            "- - E E - -",
		{"mention:7", "1"}: "- - m m - -",
	} {
		s := formatted(t, Set{}, 1, 3, a)
		shows(t, s.Moved(Splice{Pos: 3, New: 1}, Splice{Pos: 1, New: 1}), want)

		if a.IsLineFormat() != (a == header) || (a.Growth() == AtEnd) != (a == bold) {
			t.Errorf("%s: IsLineFormat is %t, and Growth is %d", a.Name, a.IsLineFormat(), a.Growth())
		}
	}
}

func TestFormatAddsOnlyWhatIsMissing(t *testing.T) {
	s := formatted(t, Set{}, 0, 4, bold)
	if n := len(formatted(t, s, 1, 3, bold).All()); n != 1 {
		t.Errorf("bold within bold makes %d marks", n)
	}

	shows(t, formatted(t, s, 1, 2, Attribute{Name: "bold"}), "b - b b -")
	shows(t, s, "b b b b -")
}

func TestARefusedFormatChangesNothing(t *testing.T) {
	var full Set
	for i := range AttributesMax {
		full = formatted(t, full, 0, 1, Attribute{fmt.Sprint("a", i), "1"})
	}

	for _, a := range []Attribute{bold, {"<b>", "true"}, {"a0", "false"}, {"a0", "{"}} {
		s, err := full.Format(0, 2, a)
		if err == nil || !slices.Equal(s.All(), full.All()) {
			t.Errorf("%v: %d marks, and the error is %v", a, len(s.All()), err)
		}
	}
}

func TestAssignReplacesAllAttributes(t *testing.T) {
	s := formatted(t, formatted(t, Set{}, 0, 3, bold), 2, 5, header)
	s, err := s.Assign(1, 4, []Attribute{link})
	if err != nil {
		t.Fatal(err)
	}
	shows(t, s, "b l l l h -")

	if _, err := s.Assign(0, 1, []Attribute{{"<b>", "true"}}); err == nil {
		t.Error("an invalid name is assigned")
	}
}

func TestLikeKeepsTheMarksThatFit(t *testing.T) {
	old := formatted(t, formatted(t, Set{}, 0, 2, bold), 2, 3, link)
	want := formatted(t, formatted(t, formatted(t, Set{}, 0, 2, bold), 3, 5, header), 5, 6, picture, bold)

	s := old.Like(want)
	shows(t, s, "b b - h h Eb -")
	if !slices.Contains(s.All(), old.All()[0]) {
		t.Error("the unchanged bold has a new mark")
	}

	// Text that is typed into an empty line or behind a picture takes none of their formats.
	shows(t, s.Moved(Splice{Pos: 6, New: 1}, Splice{Pos: 4, New: 1}), "b b - h - h Eb -")
}

func TestTypedTextTakesTheFormatsOfItsPlace(t *testing.T) {
	s := formatted(t, formatted(t, Set{}, 1, 3, bold, link), 4, 5, header)
	for name, c := range map[string]struct{ got, want []Attribute }{
		"at the start":            {s.Inherited(0, 0), nil},
		"before a link":           {s.Inherited(1, 1), nil},
		"inside a link":           {s.Inherited(2, 2), []Attribute{bold, link}},
		"behind a link":           {s.Inherited(3, 3), []Attribute{bold}},
		"in place of a link":      {s.Inherited(1, 3), []Attribute{bold, link}},
		"in place of more":        {s.Inherited(2, 4), []Attribute{bold}},
		"behind a heading":        {s.Inherited(5, 5), nil},
		"at a paragraph's start":  {s.Leading(1), []Attribute{bold}},
		"at one that a link ends": {s.Leading(2), []Attribute{bold, link}},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}
