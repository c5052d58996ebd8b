// Package textfile reads files of settings, rules and keys as editors and shells save them: in UTF-8 or UTF-16, with
// or without a byte order mark, and with any system's line ends.
//
// Invariant: no code page is guessed. Bytes that are not UTF-8 pass unchanged, and Check reports them.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

const byteOrderMark = "\ufeff"

// FromUTF16 converts r to UTF-8 if it begins with a UTF-16 byte order mark, and reports whether it does. Other
// input passes through unchanged.
func FromUTF16(r io.Reader) (io.Reader, bool) {
	in := bufio.NewReader(r)
	if !begins(in, "\xff\xfe") && !begins(in, "\xfe\xff") {
		return in, false
	}
	return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(in), true
}

func begins(in *bufio.Reader, prefix string) bool {
	start, _ := in.Peek(len(prefix)) // the next read fails too
	return string(start) == prefix
}

// NewReader returns r in UTF-8, without a byte order mark at its start.
func NewReader(r io.Reader) io.Reader {
	r, _ = FromUTF16(r)
	in := bufio.NewReader(r)
	for begins(in, byteOrderMark) {
		_, _ = in.Discard(len(byteOrderMark)) // it is buffered
	}
	return in
}

// Decode is NewReader for a whole file. Its lines end in LF or CRLF, and lose the marks that joined files have.
func Decode(data []byte) []byte {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(data))) // neither reader fails
	if !bytes.Contains(text, []byte("\n")) {                // otherwise a CR may be part of a name, as in macOS's "Icon\r"
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return bytes.ReplaceAll(text, []byte("\n"+byteOrderMark), []byte("\n"))
}

// Check returns an error for a decoded line that was saved in another encoding.
func Check(line string) error {
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		return errors.New("not valid UTF-8, so it may match nothing: save the file as UTF-8")
	}
	return nil
}
