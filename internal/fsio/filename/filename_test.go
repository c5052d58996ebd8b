package filename

import (
	"os"
	"path/filepath"
	"testing"
)

func TestComparisons(t *testing.T) {
	for _, c := range []struct {
		a, b              string
		sameKey, sameFold bool
	}{
		{"Vertr\u00e4ge", "Vertra\u0308ge", true, true},
		{"\ud55c", "\u1112\u1161\u11ab", true, true},
		{"\u200f\u200f\u05e2.docx", "\u05e2.docx", true, true},
		{"\u2068a\u2069\u202a.png", "a.png", true, true},
		{"a\u200e\u0308", "\u00e4", true, true},
		{"a\u0308\xff", "\u00e4\xff", true, true},
		{"README", "readme", false, true},
		{"\u00c4rzte", "a\u0308rzte", false, true},
		{"Stra\u00dfe", "STRASSE", false, true},
		{"\u0131", "i", false, true},
		{"\u03c2", "\u03a3", false, true},
		{"\u00e4", "a", false, false},
		{"a b", "ab", false, false},
	} {
		sameKey, sameFold := Key(c.a) == Key(c.b), Fold(c.a) == Fold(c.b)
		if sameKey != c.sameKey || sameFold != c.sameFold {
			t.Errorf("%+q and %+q: same key %v, same fold %v", c.a, c.b, sameKey, sameFold)
		}
	}
	if Key("\xe9") == Key("\xe8") {
		t.Error("different Latin-1 names have one key")
	}
}

func TestMarksAndOverrides(t *testing.T) {
	const marked, reversed = "\u200f\u061c\u2067a\u0308\u2069\u202b.txt\u202c", "a\u202egpj.exe"
	if got := Unmarked(marked); got != "a\u0308.txt" || HasOverride(marked) {
		t.Errorf("Unmarked is %+q, HasOverride %v", got, HasOverride(marked))
	}
	if got := Unmarked(reversed); got != reversed || !HasOverride(reversed) {
		t.Errorf("Unmarked is %+q, HasOverride %v", got, HasOverride(reversed))
	}
}

func TestIgnoresCase(t *testing.T) {
	dir := t.TempDir()
	write := func(name string) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("2026")
	write("a")
	_, err := os.Lstat(filepath.Join(dir, "A"))
	want := err == nil

	if got := IgnoresCase(dir); got != want {
		t.Errorf("with one spelling: %v", got)
	}
	write("A")
	if got := IgnoresCase(dir); got != want {
		t.Errorf("with both spellings: %v", got)
	}
}
