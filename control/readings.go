package control

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sort"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// readingsMax bounds the Readings of a document. The oldest go first, and their texts count as unread again.
const readingsMax = 1024

// A reading cites so many passages and earlier versions at most. Beyond that its text counts as unread.
const (
	passagesMax      = 4096
	citedVersionsMax = 16
)

// A Reading says what a client knows of the texts at and below a path: what it has last read or saved there.
type Reading struct {
	Path  string   `json:"path"` // of keys and item IDs, as returned by Pointer
	Heads []string `json:"heads,omitempty"`
	// Sum is the SHA-256 of the client's copy, if the path names one text. It identifies an unchanged text without history.
	Sum string `json:"sum,omitempty"`
	// Edits turn the text at Heads into that copy. They differ if a save has kept edits that the client has not read.
	Edits []Citation `json:"edits,omitempty"`
}

// A Citation puts the bytes From to To-1 of the text in some version in place of the bytes Start to End-1. It quotes
// nothing, since a reading may outlast the history.
type Citation struct {
	Start   int    `json:"start"`
	End     int    `json:"end"`
	Version string `json:"version,omitempty"` // "" for the reading's
	From    int    `json:"from,omitempty"`
	To      int    `json:"to,omitempty"`
}

// A TextAt is a text in a version.
type TextAt struct {
	Version string // "" for that of a reading
	Text    string
}

// NewReading returns the reading of a value in a version. path is as in DocPath.
func NewReading(path string, heads []string) Reading {
	p := params{query: DocPath{Path: path}.query()}
	return Reading{Path: Pointer(docvalue.AppPath(p.keys())), Heads: heads}
}

// OfText returns the reading of a text that the version has as stored, and the client as known. The passages that only
// the client has must be in the earlier sources.
func (r Reading) OfText(stored, known string, earlier ...TextAt) Reading {
	r.Sum, r.Edits = sumOf(known), nil
	sources := append(slices.Clip(earlier), TextAt{Text: stored})
	var edits []Citation
	passages := 0
	for _, e := range diff.Edits(stored, known) {
		if e.Text == "" {
			edits = append(edits, Citation{Start: e.Start, End: e.End})
		}
		for rest := e.Text; rest != ""; passages++ {
			c := cite(rest, sources)
			if c.From == c.To || passages == passagesMax {
				return r
			}
			c.Start, c.End = e.Start, e.End
			edits, rest = append(edits, c), rest[c.To-c.From:]
		}
	}
	r.Edits = edits
	return r
}

// cite finds the longest beginning of a passage that any source has.
func cite(passage string, sources []TextAt) (c Citation) {
	for _, s := range sources {
		n := sort.Search(len(passage), func(i int) bool { return !strings.Contains(s.Text, passage[:i+1]) })
		if n > c.To-c.From {
			from := strings.Index(s.Text, passage[:n])
			c = Citation{Version: s.Version, From: from, To: from + n}
		}
	}
	return c
}

// versions returns those that the reading depends on, its own last.
func (r Reading) versions() (list []string) {
	for _, c := range r.Edits {
		if c.Version != "" && !slices.Contains(list, c.Version) && len(list) < citedVersionsMax {
			list = append(list, c.Version)
		}
	}
	return append(list, strings.Join(r.Heads, "."))
}

// copyFrom returns the client's copy, given the text in each of the reading's versions. ok is false if they lack a part.
func (r Reading) copyFrom(sources []TextAt) (text string, ok bool) {
	own := sources[len(sources)-1]
	var edits []diff.Edit
	size := 0
	for _, c := range r.Edits {
		cited := own.Text
		if i := slices.IndexFunc(sources, func(s TextAt) bool { return s.Version == c.Version }); i >= 0 {
			cited = sources[i].Text
		}
		size += c.To - c.From
		if c.From < 0 || c.From > c.To || c.To > len(cited) || size > textBytesMax {
			return "", false
		}
		edits = append(edits, diff.Edit{Start: c.Start, End: c.End, Text: cited[c.From:c.To]})
	}
	text = diff.Apply(own.Text, edits)
	return text, sumOf(text) == r.Sum
}

func sumOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func (r Reading) covers(path string) bool {
	return path == r.Path || strings.HasPrefix(path, r.Path+"/")
}

// Readings are those of one document, the latest last.
type Readings []Reading

// With returns the readings after later ones, which replace all that they cover.
func (list Readings) With(later ...Reading) Readings {
	list = slices.Clone(list)
	for _, r := range later {
		list = append(slices.DeleteFunc(list, func(old Reading) bool { return r.covers(old.Path) }), r)
		list = list[max(0, len(list)-readingsMax):]
	}
	return list
}

// of returns the latest reading that covers a path.
func (list Readings) of(path string) (Reading, bool) {
	for _, r := range slices.Backward(list) {
		if r.covers(path) {
			return r, true
		}
	}
	return Reading{}, false
}
