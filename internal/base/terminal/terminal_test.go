package terminal

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for text, want := range map[string]string{
		"plain.txt":          "plain.txt",
		"größe 👩‍🔬 日本":       "größe 👩‍🔬 日本",
		"\x1b[31mred":        `\x1b[31mred`,
		"two\nlines\r\t\x7f": `two\x0alines\x0d\x09\x7f`,
		"\u009bcsi":          `\u009bcsi`,
		"evil\u202Etxt.exe":  `evil\u202etxt.exe`,
		"bad\xff\xfe":        `bad\xff\xfe`,
		"real\uFFFD":         `real\ufffd`,
		"line\u2028sep":      `line\u2028sep`,
	} {
		if got := Line(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestWriterWhereverWritesAreCut(t *testing.T) {
	const text = "ä𝄞\t1\r\n2\rover\x1b]0;title\a\u009b\u202e\x9b\xe2\x80\n\r"
	const want = "ä𝄞\t1\r\n2" + `\u000dover\u001b]0;title\u0007\u009b\u202e\x9b\xe2\x80` + "\n" + `\u000d`
	for size := 1; size <= len(text); size++ {
		var got strings.Builder
		w := NewWriter(&got)
		for at := 0; at < len(text); at += size {
			part := text[at:min(at+size, len(text))]
			if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if err := w.Close(); err != nil || got.String() != want {
			t.Errorf("writes of %d bytes: %q, %v; want %q", size, got.String(), err, want)
		}
	}
}

func TestTextKeepsTheMeaningOfJSON(t *testing.T) {
	const value = "\\\u009b\x7f\x1b\u202e\uFFFD"
	encoded, _ := json.Marshal(value)
	escaped := Text(string(encoded))
	var got string
	if err := json.Unmarshal([]byte(escaped), &got); err != nil || got != value || strings.ContainsFunc(escaped, isControl) {
		t.Errorf("%q means %q, %v", escaped, got, err)
	}
}
