// Package docitem is the layout of a collection's items in a document (docs/protocols/documents.md). Package docvalue reads
// and writes items; package crdt needs their layout to undo moves and deletions.
//
// Invariant: any bytes parse as a move, so every state has one reading.
package docitem

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/p2pnode/p2pnode/internal/base/binread"
)

// A collection is a map that holds one map per item, by ID, under one of these keys.
const (
	ListKey = "$list"
	TreeKey = "$tree"
	MapKey  = "$map"
)

// HoldsItems reports whether a key is one of those.
func HoldsItems(key string) bool { return key == ListKey || key == TreeKey || key == MapKey }

// NamesKey is the map in a document's root that has the members' names and lists the migrations. It is no content.
const NamesKey = "$p2pnode.names"

// TypeKey is the register in a document's root that has the name of its type, if its app declares one.
const TypeKey = "$p2pnode.type"

// TypeSizeMax is the longest name of a type, in bytes.
const TypeSizeMax = 255

// TypeName returns the type that a value under TypeKey names, or "". Any writer can store anything there.
func TypeName(value any) string {
	if name, ok := value.(string); ok && len(name) <= TypeSizeMax {
		return name
	}
	return ""
}

// MigratedPrefix and a name are the register under NamesKey that records a migration of package crdt/app.
const MigratedPrefix = "$migrated:"

// The keys of an item.
const (
	// LiveKey is written only when the item is created or restored. Without it, readers skip whatever the item holds.
	LiveKey  = "is"
	PlaceKey = "at" // see Move
	ValueKey = "value"
)

// StartPrefix and a key name the map that records the conversions of that key's integer to a counter.
const StartPrefix = "$start:"

// DigitMax bounds clocks, and digits in both directions, so that no difference overflows.
const DigitMax = 1 << 60

// IsDigit reports whether a position may hold d.
func IsDigit(d int64) bool { return -DigitMax <= d && d <= DigitMax }

// Place is where an item is. The parent of the top level is "".
type Place struct {
	Parent string
	Digits []int64 // the position among its siblings
}

// Move is the value of an item's "at" register. All numbers are varints, the digits signed:
//
//	clock; then the place, and after a change of parent the previous place
//	place: length, parent's ID; count, digits
type Move struct {
	Clock uint64 // above those that the writer had seen in the tree
	To    Place
	From  *Place // or nil
}

// Encode returns the register's value.
func (m Move) Encode() []byte {
	b := m.To.append(binary.AppendUvarint(nil, m.Clock))
	if m.From != nil {
		b = m.From.append(b)
	}
	return b
}

func (p Place) append(b []byte) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(p.Parent))), p.Parent...)
	b = binary.AppendUvarint(b, uint64(len(p.Digits)))
	for _, d := range p.Digits {
		b = binary.AppendVarint(b, d)
	}
	return b
}

var errMalformed = errors.New("malformed move")

// ParseMove parses a register's value. If that is malformed, ok is false and the move leads to the top level.
func ParseMove(value any) (m Move, ok bool) {
	b, _ := value.([]byte)
	r := binread.New(b, errMalformed)
	clock, to := r.Uvarint(), parsePlace(&r)
	if to == nil {
		return m, false
	}
	return Move{min(clock, DigitMax), *to, parsePlace(&r)}, true
}

// parsePlace returns nil for a missing or malformed place.
func parsePlace(r *binread.Reader) *Place {
	parent := r.Sized(math.MaxInt)
	digits := make([]int64, r.Count(math.MaxInt))
	for i := range digits {
		digits[i] = binread.Unzigzag(r.Uvarint())
		r.Require(IsDigit(digits[i]))
	}
	if r.Err() != nil {
		return nil
	}
	return &Place{string(parent), digits}
}
