// Package terminal prevents terminal escape injection. It escapes the characters with which untrusted text could move
// the cursor, retitle the window, or hide or reverse other text.
//
// Invariant: escaping changes nothing else, and valid JSON keeps its meaning under Text and Writer.
package terminal

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

func isControl(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' || r == '\x7f'
	}
	return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || r == '\u2028' || r == '\u2029'
}

// Line escapes a name or message that must stay on one line, so line ends and tabs too.
func Line(text string) string {
	return escape(text, func(r rune, _ string) string {
		switch {
		case !isControl(r) && r != utf8.RuneError:
			return ""
		case r < utf8.RuneSelf:
			return `\x%02x`
		}
		return `\u%04x`
	})
}

// Text escapes as JSON does, and keeps tabs and line ends, LF or CRLF.
func Text(text string) string {
	return escape(text, func(r rune, rest string) string {
		if !isControl(r) || r == '\n' || r == '\t' || strings.HasPrefix(rest, "\r\n") {
			return ""
		}
		return `\u%04x`
	})
}

// escape replaces bytes that are not UTF-8, and each rune for which format returns a format.
// rest begins with that rune.
func escape(text string, format func(r rune, rest string) string) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRuneInString(text[i:])
		f := format(r, text[i:])
		if r == utf8.RuneError && n == 1 {
			r, f = rune(text[i]), `\x%02x`
		}
		if f != "" {
			b.WriteString(text[copied:i])
			fmt.Fprintf(&b, f, r)
			copied = i + n
		}
		i += n
	}
	if copied == 0 {
		return text
	}
	return b.String() + text[copied:]
}

// A Writer passes what is written through Text. It is safe for concurrent use.
type Writer struct {
	raw io.Writer

	mu   sync.Mutex // held across the write, as os.File does, to keep the order
	held string     // a CR or the start of a code point, which the next write completes
}

// NewWriter returns a Writer to raw.
func NewWriter(raw io.Writer) *Writer { return &Writer{raw: raw} }

// Raw returns the writer below w if w is a Writer, and else w. It is for the program's own escape sequences.
func Raw(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return safe.raw
	}
	return w
}

func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := w.held + string(p)
	end := complete(text)
	w.held = text[end:]
	if _, err := io.WriteString(w.raw, Text(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// complete returns the length of the part of text whose escaping does not depend on what follows.
func complete(text string) int {
	if strings.HasSuffix(text, "\r") {
		return len(text) - 1
	}
	for i := max(0, len(text)-utf8.UTFMax+1); i < len(text); i++ {
		if !utf8.FullRuneInString(text[i:]) {
			return i
		}
	}
	return len(text)
}

// Close writes what is held back. The writer below stays open.
func (w *Writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == "" {
		return nil
	}
	_, err := io.WriteString(w.raw, Text(w.held))
	w.held = ""
	return err
}
