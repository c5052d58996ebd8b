package ui

import "testing"

func TestMergeTyped(t *testing.T) {
	for name, c := range map[string]struct{ base, typed, stored, want string }{
		"apart":                  {"one two", "one two three", "zero one two", "zero one two three"},
		"one place":              {"a\n", "a\nmine", "a\ntheirs", "a\ntheirsmine"},
		"one word":               {"a red car", "a blue car", "a pink car", "a pinkblue car"},
		"typing in deleted text": {"keep\none two\n", "keep\none, two\n", "keep\n", "keep\n,"},
		"repeated":               {"a ", "a long word", "a long", "a long word"},
		"CRLF":                   {"a\nb\nc\n", "a\nc\nd\n", "a\r\nb\r\nc\r\n", "a\r\nc\r\nd\r\n"},
	} {
		if got := mergeTyped(c.base, c.typed, c.stored, repeated); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTwoPeopleTypeTheSameLetters(t *testing.T) {
	if got, want := mergeTyped("milk", "milk\n- ", "milk\n- tea", first), "milk\n- tea\n- "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
