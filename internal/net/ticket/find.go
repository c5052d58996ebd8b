package ticket

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// Kind is what a ticket is for. Its value is the prefix that begins the ticket's text.
type Kind string

// The kinds of tickets.
const (
	None     Kind = ""
	File     Kind = "p2pget" // or folder
	Document Kind = "p2pdoc"
)

// Limits on the search for a ticket, which bound its cost.
const (
	// TextSizeMax is how many bytes of a text are searched.
	TextSizeMax = 256 << 10
	// prefixesMax is how many occurrences of a prefix are tried. A mail thread repeats a ticket a few times.
	prefixesMax = 16
	// lettersMax is the length in base32 of the longest ticket.
	lettersMax = (sizeMax*8 + 4) / 5
	// wordSizeMin is the length from which a word that begins with a prefix is a damaged ticket and not a name.
	wordSizeMin = 40
)

// markup matches the wrappings that contain letters: terminal escapes (CSI and OSC), quoted-printable and URL
// escapes, HTML tags and entities, and escaped line ends.
const markup = `\x1b\[[0-9;:?]*[A-Za-z]|\x1b\([A-Z]|\x1b\][^\x07\x1b\n]*|[=%][0-9A-F]{2}|</?[A-Za-z]{1,5} ?/?>|&#?\w{2,6};|\\[nrt]`

// pasted is a text reduced to the letters of base32, in lower case. All else is a gap between words: a ticket may
// span gaps, and ends at one.
type pasted struct {
	letters string
	ends    []int // of the words in letters, ascending
}

func reduce(s string) pasted {
	s = regexp.MustCompile(markup).ReplaceAllString(s[:min(len(s), TextSizeMax)], " ")
	var letters strings.Builder
	var ends []int
	for word := range strings.FieldsFuncSeq(s, isGap) {
		letters.WriteString(strings.ToLower(word))
		ends = append(ends, letters.Len())
	}
	return pasted{letters.String(), ends}
}

func isGap(r rune) bool {
	letter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
	digit := '2' <= r && r <= '7'
	return !letter && !digit
}

// starts returns the position after each occurrence of a kind's prefix.
func (p pasted) starts(k Kind) (list []int) {
	for at := 0; len(list) < prefixesMax; {
		i := strings.Index(p.letters[at:], string(k))
		if i < 0 {
			break
		}
		at += i + len(k)
		list = append(list, at)
	}
	return list
}

// decoder reads the bytes of a ticket. last says that the text ends with them.
type decoder[T any] func(b []byte, last bool) (T, error)

// longest decodes the longest ticket that begins at start. A ticket may be wrapped over lines and followed by other
// words, so each word's end is tried, the last first. code is the ticket's base32, or "" if there is no ticket.
func longest[T any](p pasted, start int, decode decoder[T]) (t T, code string, err error) {
	for _, end := range slices.Backward(p.ends) {
		if end <= start || end-start > lettersMax {
			continue
		}

		code = p.letters[start:end]
		b, err := text.DecodeString(code)
		if err != nil || text.EncodeToString(b) != code {
			continue
		}

		t, err = decode(b, end == len(p.letters))
		if !errors.Is(err, ErrDamaged) {
			return t, code, err
		}
	}
	return t, "", ErrDamaged
}

// find returns the one ticket of a kind in a text, which may repeat it. The error is ErrTicket, ErrDamaged,
// ErrNewer or ErrSeveral.
func find[T any](p pasted, k Kind, decode decoder[T]) (found T, err error) {
	err = ErrTicket
	first := ""
	for _, start := range p.starts(k) {
		t, code, failed := longest(p, start, decode)
		switch {
		case first == "":
			found, first, err = t, code, failed
		case code != "" && code != first:
			return found, ErrSeveral
		}
	}
	return found, err
}

// whole returns the kind of the undamaged ticket in a text.
func (p pasted) whole() Kind {
	if _, err := find(p, File, decodeFile); !isAbsent(err) {
		return File
	}
	if _, err := find(p, Document, decodeDoc); !isAbsent(err) {
		return Document
	}
	return None
}

func isAbsent(err error) bool { return errors.Is(err, ErrTicket) || errors.Is(err, ErrDamaged) }

// kind returns the kind of the ticket in a text, whole or not.
func (p pasted) kind() Kind {
	if k := p.whole(); k != None {
		return k
	}
	start := 0
	for _, end := range p.ends {
		for _, k := range []Kind{File, Document} {
			if end-start >= wordSizeMin && strings.HasPrefix(p.letters[start:], string(k)) {
				return k
			}
		}
		start = end
	}
	return None
}

// KindOf returns the kind of the ticket in a text, whole or damaged. A name that merely contains a prefix is None.
func KindOf(s string) Kind { return reduce(s).kind() }

// IsWhole reports whether a text contains an undamaged ticket of either kind.
func IsWhole(s string) bool { return reduce(s).whole() != None }

// Is reports whether a text that is no document's name is meant as a ticket of either kind. No CID, path or peer
// begins with a ticket's prefix, so a short beginning counts too.
func Is(s string) bool {
	p := reduce(s)
	return strings.HasPrefix(p.letters, string(File)) || strings.HasPrefix(p.letters, string(Document)) || p.kind() != None
}

// Hide redacts anything that may be a ticket of either kind or a recovery key, whole or damaged. Only the prefix stays.
func Hide(s string) string {
	const recoveryKey Kind = "p2precovery"
	return File.Hide(Document.Hide(recoveryKey.Hide(s)))
}

// Hide redacts anything that may be a ticket of this kind, whole or damaged. Only the prefix stays.
func (k Kind) Hide(s string) string {
	prefix := regexp.MustCompile("(?i)" + string(k)).FindStringIndex(s)
	if prefix == nil {
		return s
	}
	part := regexp.MustCompile(`[A-Za-z0-9]{16,}`) // it may be on several lines
	return s[:prefix[1]] + part.ReplaceAllString(s[prefix[1]:], "…")
}
