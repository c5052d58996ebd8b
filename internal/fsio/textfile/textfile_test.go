package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecode(t *testing.T) {
	for saved, want := range map[string]string{
		"":                       "",
		"a":                      "a",
		"\ufeffa\r\nb":           "a\r\nb",
		"Icon\r":                 "Icon\r",
		"\ufeff\xe9":             "\xe9",
		"\xff\xfe\xe9\x00\n\x00": "é\n",
		"\xfe\xff\x00\xe9":       "é",
		"\xff\xfea\x00b":         "a\ufffd",
	} {
		if got := string(Decode([]byte(saved))); got != want {
			t.Errorf("%q gives %q, want %q", saved, got, want)
		}
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(saved))))
		if err != nil || string(got) != want {
			t.Errorf("%q as a stream gives %q, %v, want %q", saved, got, err, want)
		}
	}
}

func TestCheck(t *testing.T) {
	for line, valid := range map[string]bool{"é": true, "\xe9": false, "a\x00": false} {
		if err := Check(line); (err == nil) != valid {
			t.Errorf("%q: %v, want valid: %t", line, err, valid)
		}
	}
}
