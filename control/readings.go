package control

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// readingsMax bounds the Readings of a document. The oldest go first, and their texts count as unread again.
const readingsMax = 1024

// A Reading says what a client knows of the texts at and below a path: what it has last read or saved there.
type Reading struct {
	Path  string   `json:"path"` // of keys and item IDs, as returned by Pointer
	Heads []string `json:"heads,omitempty"`
	// Sum is the SHA-256 of the client's copy, if the path names one text. It identifies an unchanged text without history.
	Sum string `json:"sum,omitempty"`
	// Edits turn the text at Heads into that copy. They differ if a save has kept edits that the client has not read.
	Edits []diff.Edit `json:"edits,omitempty"`
}

// NewReading returns the reading of a value in a version. path is as in DocPath.
func NewReading(path string, heads []string) Reading {
	p := params{query: DocPath{Path: path}.query()}
	return Reading{Path: Pointer(docvalue.AppPath(p.keys())), Heads: heads}
}

// OfText returns the reading of a text that the version has as stored, and the client as known.
func (r Reading) OfText(stored, known string) Reading {
	r.Sum, r.Edits = sumOf(known), diff.Edits(stored, known)
	return r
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
