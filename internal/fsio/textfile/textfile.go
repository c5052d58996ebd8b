// Package textfile reads text as editors and shells save it: in UTF-8, with or without a byte order mark, or in UTF-16
// with one. Each input is decoded once, where it is read.
//
// Invariant: no code page is guessed. Bytes that are not UTF-8 pass unchanged, and Check reports them.
package textfile

import (
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns r in UTF-8, without its byte order mark.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode is NewReader for a whole file.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // invalid UTF-16 becomes U+FFFD
	return text
}

// Check returns an error for a decoded line that was saved in another encoding.
func Check(line string) error {
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		return errors.New("not valid UTF-8, so it may match nothing: save the file as UTF-8")
	}
	return nil
}
