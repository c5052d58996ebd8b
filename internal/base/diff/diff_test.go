package diff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// marked applies the hunks between a and b, and returns b with [-removed-] and {+inserted+} marked.
func marked(t *testing.T, a, b string) (text string, hunks []Hunk) {
	t.Helper()
	var plain, marks strings.Builder
	at := 0
	hunks = Text(a, b)
	for _, h := range hunks {
		kept, removed, inserted := a[at:h.Start], a[h.Start:h.End], b[h.ReplStart:h.ReplEnd]
		if h.size() == 0 || plain.Len()+len(kept) != h.ReplStart || !utf8.ValidString(removed) || !utf8.ValidString(inserted) {
			t.Fatalf("%.80q to %.80q: bad hunk %v", a, b, h)
		}
		plain.WriteString(kept + inserted)
		marks.WriteString(kept)
		if removed != "" {
			marks.WriteString("[-" + removed + "-]")
		}
		if inserted != "" {
			marks.WriteString("{+" + inserted + "+}")
		}
		at = h.End
	}
	if got := plain.String() + a[at:]; got != b {
		t.Fatalf("%.80q becomes %.80q, want %.80q", a, got, b)
	}
	return marks.String() + a[at:], hunks
}

func TestText(t *testing.T) {
	for _, test := range []struct{ a, b, want string }{
		{"", "", ""},
		{"", "new", "{+new+}"},
		{"the red fox is old", "the brown fox is new", "the [-red-]{+brown+} fox is [-old-]{+new+}"},
		{"100 apples", "200 apples", "[-100-]{+200+} apples"},
		{"colour", "color", "colo[-u-]r"},
		{"abc", "XabcY", "{+X+}abc{+Y+}"},
		{"one two", "one two three", "one two{+ three+}"},
		{"1,2,3", "7,2,9", "[-1-]{+7+},2,[-3-]{+9+}"},
		{"a\nb\n", "a\r\nb\r\n", "a{+\r+}\nb{+\r+}\n"},
		{"a 1\na 2\na 3\n", "a 2\r\na 3\r\na 4\r\n", "[-a 1\n-]a 2{+\r+}\na 3{+\r+}\n{+a 4\r\n+}"},
		{"今日は晴れです", "明日は雨です", "[-今-]{+明+}日は[-晴れ-]{+雨+}です"},
		{"e\u0301 𝄞", "e\u0300 𝄢", "[-e\u0301 𝄞-]{+e\u0300 𝄢+}"},
		{"- tea\n- milk is out\n", "- rum\n- eggs\n- milk is in\n", "- [-tea-]{+rum\n- eggs+}\n- milk is [-out-]{+in+}\n"},
		{"- milk is out\n", "- eggs\n- milk is in\n", "{+- eggs\n+}- milk is [-out-]{+in+}\n"},
		{"a fox ran", "a very quick and rather brown fox that nobody had ever seen ran", "a {+very quick and rather brown +}fox {+that nobody had ever seen +}ran"},
		{"we all meet at six in town near our old school", "bring bread, salt and wine in two big wicker baskets",
			"[-we all meet at six in town near our old school-]{+bring bread, salt and wine in two big wicker baskets+}"},
		{"x\nx\nx\nx\n", "y\nx\nx\nz\n", "[-x-]{+y+}\nx\nx\n[-x-]{+z+}\n"},
	} {
		if got, _ := marked(t, test.a, test.b); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// prose returns n words, of which few are frequent, with a line break now and then.
func prose(r *rand.Rand, n int) string {
	var b strings.Builder
	zipf := rand.NewZipf(r, 1.1, 1, 20000)
	for range n {
		fmt.Fprintf(&b, "w%x%c", zipf.Uint64()*7919, "           \n"[r.IntN(12)])
	}
	return b.String()
}

// Many changes, far beyond what the exact search reaches, remove no more than what was changed.
func TestTextOfManyChanges(t *testing.T) {
	const n = 20000
	lines, same := numbered("line %d is old\n", n), strings.Repeat("the same old words\n", n)
	line, block := strings.ReplaceAll(lines, "\n", " "), numbered("other %d\n", 500)
	paragraphs := numbered("paragraph %d is old\n\n", n)
	for name, test := range map[string]struct {
		a, b       string
		removedMax int
	}{
		"every line":         {lines, strings.ReplaceAll(lines, "old", "new"), 3 * n},
		"CRLF":               {lines, strings.ReplaceAll(lines, "\n", "\r\n"), 0},
		"indented":           {lines, "\t" + strings.ReplaceAll(lines, "\n", "\n\t"), 0},
		"one line":           {line, strings.ReplaceAll(line, "old", "new"), 3 * n},
		"blocks at the ends": {lines, block + lines + block, 0},
		"a moved block":      {block + lines, lines + block, len(block)},
		"equal lines":        {same, "new\n" + strings.ReplaceAll(same, "old", "new"), 3 * n},
		"shifted paragraphs": {paragraphs, "first\n\n" + strings.ReplaceAll(paragraphs, "old", "new"), 3 * n},
		"one word":           {strings.Repeat("ab", n), "x" + strings.Repeat("ab", n) + "y", 0},
	} {
		_, hunks := marked(t, test.a, test.b)
		removed := 0
		for _, h := range hunks {
			removed += h.removed()
		}
		if removed > test.removedMax {
			t.Errorf("%s: %d bytes are removed, want at most %d", name, removed, test.removedMax)
		}
	}
}

// A quadratic search would need hours for these.
func TestTextOfUnrelatedMegabytes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	a, b := prose(r, 170000), prose(r, 170000)
	_, hunks := marked(t, a, b)
	if lines := strings.Count(a, "\n"); len(hunks) > 3*lines {
		t.Errorf("%d hunks for %d lines", len(hunks), lines)
	}
	marked(t, strings.Repeat("a", 1<<20), strings.Repeat("b", 1<<20))
}

func TestSpentBudgetLeavesOneHunk(t *testing.T) {
	budget := 0
	if got := align([]rune("(abc)"), []rune("(xbyz)"), &budget); !slices.Equal(got, []Hunk{{1, 4, 1, 5}}) {
		t.Errorf("got %v", got)
	}
}

func TestTextAtRandom(t *testing.T) {
	alphabet := []string{"a", "b", "ä", "ö", "日", "𝄞", "\u0301", " ", " ", "\n", "\r\n", "."}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		kinds := 2 + r.IntN(len(alphabet)-1)
		r.Shuffle(len(alphabet), func(i, j int) { alphabet[i], alphabet[j] = alphabet[j], alphabet[i] })
		text := func() (s string) {
			for range r.IntN(1 << r.IntN(10)) {
				s += alphabet[r.IntN(kinds)]
			}
			return s
		}
		common := text()
		marked(t, text()+common+text(), text()+common+text())
	}
}

func FuzzText(f *testing.F) {
	f.Add("one\ntwo ä\n", "one two\nö")
	f.Fuzz(func(t *testing.T, a, b string) { marked(t, strings.ToValidUTF8(a, ""), strings.ToValidUTF8(b, "")) })
}

func TestList(t *testing.T) {
	got := List([]string{"a", "b", "c"}, []string{"b", "c", "d", "e"})
	if want := []Hunk{{0, 1, 0, 0}, {3, 3, 2, 4}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
