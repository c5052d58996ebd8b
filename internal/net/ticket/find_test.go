package ticket_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"mime/quotedprintable"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// fold puts sep behind every n letters.
func fold(s string, n int, sep string) string {
	var parts []string
	for ; len(s) > n; s = s[n:] {
		parts = append(parts, s[:n])
	}
	return strings.Join(append(parts, s), sep)
}

func pastings(t *testing.T, s string) map[string]string {
	t.Helper()
	var printable bytes.Buffer
	w := quotedprintable.NewWriter(&printable)
	if _, err := w.Write([]byte("Grüße: " + fold(s, 90, "\u00ad") + " \n")); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	wide := func(order binary.AppendByteOrder) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune("\ufeff“" + s + "”\r\n")) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	return map[string]string{
		"capitals":         strings.ToUpper(s),
		"quotes":           "“`" + s + "`”.",
		"sentence":         "Hi Bob, here it is (" + s + "), see you at 7 then",
		"quoted mail":      "> > " + fold(s, 72, "\r\n> > ") + "\r\n> > \r\n> > Ann\r\n",
		"hyphenated":       fold(s, 4, "-\n"),
		"invisible":        "\ufeff" + fold(s, 5, "\u200b\u00ad") + "\u200e",
		"quoted-printable": printable.String(),
		"colours":          "\x1b[1;32m" + fold(s, 80, "\x1b(B\x1b[m\n\x1b[32m") + "\x1b[0m",
		"HTML":             "<code>" + fold(s, 30, "<wbr>&shy;") + "</code>",
		"JSON":             `{"ticket":"` + fold(s, 60, `\n`) + `"}`,
		"UTF-16LE":         wide(binary.LittleEndian),
		"UTF-16BE":         wide(binary.BigEndian),
		"command":          "$ p2pnode get " + s + " -o here",
		"twice":            s + "\nto get it on another machine: p2pnode get " + s,
		"after a preview":  s[:30] + "…\n" + s,
	}
}

func TestFoundAsPasted(t *testing.T) {
	file, doc := usual(t).String(), usualDoc(t).String()
	for name, text := range pastings(t, file) {
		if got, err := ticket.Parse(text); err != nil || got.String() != file || !ticket.Is(text) {
			t.Errorf("file, %s: %v", name, err)
		}
		if _, err := ticket.ParseDoc(text); !errors.Is(err, ticket.ErrForFile) {
			t.Errorf("file as a document, %s: %v", name, err)
		}
	}
	for name, text := range pastings(t, doc) {
		if got, err := ticket.ParseDoc(text); err != nil || got.String() != doc || !ticket.Is(text) {
			t.Errorf("document, %s: %v", name, err)
		}
		if _, err := ticket.Parse(text); !errors.Is(err, ticket.ErrForDoc) {
			t.Errorf("document as a file, %s: %v", name, err)
		}
	}
	old := usualDoc(t)
	old.Network = ""
	for name, text := range pastings(t, unsealed(old)) {
		if got, err := ticket.ParseDoc(text); err != nil || got.String() != old.String() {
			t.Errorf("document without a seal, %s: %v", name, err)
		}
	}
}

func TestSeveralAreRefused(t *testing.T) {
	one, other := usual(t), usual(t)
	other.Secret[0]++
	if _, err := ticket.Parse(one.String() + "\n" + other.String()); !errors.Is(err, ticket.ErrSeveral) {
		t.Errorf("got %v", err)
	}
}

func TestNamesAreNoTickets(t *testing.T) {
	root := usual(t).Root.String()
	for _, name := range []string{root, root + "/p2pget.txt", root + "/p2p/documentation/of/all/that/there/is/to/know/about/it", "", "-"} {
		if ticket.Is(name) {
			t.Errorf("%q is taken for a ticket", name)
		}
	}
}

// Each word in capitals and each attempt at decoding allocates, so allocations measure the work. Every text is far
// beyond one limit of the search, and within the others.
func TestSearchIsBounded(t *testing.T) {
	const allocsMax = 2000
	word := strings.Repeat("A", 504) + " "
	for name, text := range map[string]string{
		"a long text":           "p2pget" + strings.Repeat(word, 8*ticket.TextSizeMax/len(word)),
		"many marks":            strings.Repeat("p2pget"+word, 200),
		"many words after mark": "p2pget" + strings.Repeat(word, 8) + strings.Repeat("aaaaaaaa ", 2000),
	} {
		var err error
		allocs := testing.AllocsPerRun(1, func() { _, err = ticket.Parse(text) })
		if !errors.Is(err, ticket.ErrDamaged) || allocs > allocsMax {
			t.Errorf("%s: %v after %.0f allocations, want ErrDamaged within %d", name, err, allocs, allocsMax)
		}
	}
}

// FuzzFind reads arbitrary texts: what is found is written as a ticket that says the same.
func FuzzFind(f *testing.F) {
	f.Add("> " + fold(usual(f).String(), 72, "=\n"))
	f.Add(usualDoc(f).String())
	f.Add(unsealed(usualDoc(f)))
	f.Add("\xff\xffp2pget")
	f.Fuzz(func(t *testing.T, text string) {
		ticket.Hide(text)
		if _, err := ticket.Parse(text); err == nil && !ticket.Is(text) {
			t.Errorf("%q is read, and is no ticket", text)
		}
		if d, err := ticket.ParseDoc(text); err == nil {
			if again, err := ticket.ParseDoc(d.String()); err != nil || again.String() != d.String() {
				t.Errorf("%q: got %+v, and then %+v, %v", text, d, again, err)
			}
		}
	})
}
