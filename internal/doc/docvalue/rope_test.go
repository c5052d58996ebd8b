package docvalue

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestTextAgainstRunes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	text, want := New(Text), []rune{}
	for step := range 1500 {
		pos := rng.IntN(len(want) + 1)
		end := pos + rng.IntN(min(len(want)-pos+1, 1<<rng.IntN(14)))
		s := strings.Repeat([]string{"a", "é", "🙂b", ""}[rng.IntN(4)], 1<<rng.IntN(13)/2)
		offset := func(i int) Offset { return Offset{i, len(utf16.Encode(want[:i])), len(string(want[:i]))} }
		u, from, to := []Unit{Runes, UTF16, Bytes}[rng.IntN(3)], offset(pos), offset(end)
		if got, err := text.Offset(from.In(u), u); err != nil || got != from {
			t.Fatalf("step %d: the offset is %v, %v; want %v", step, got, err, from)
		}
		before, old := text, string(want)
		text, _ = text.Splice(from.In(u), to.In(u)-from.In(u), u, s)
		if want = slices.Replace(want, pos, end, []rune(s)...); text.String() != string(want) || before.String() != old {
			t.Fatalf("step %d: the text differs, or its earlier version has changed", step)
		}
		if chunks := len(text.rope()); chunks > 2+8*text.End().Bytes/chunkMax {
			t.Fatalf("step %d: %d chunks hold %d bytes", step, chunks, text.End().Bytes)
		}
		if len(want) > 20_000 {
			text, want = New(Text), nil
		}
	}
}
