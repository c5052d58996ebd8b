// Package marker tells the commits that a program has made for its own ends from a user's edits: migrations, their
// repairs, and trails.
//
// Such a commit begins by clearing a register in the root that never has a value. The key of that register is its
// marker. Releases that do not know a marker merge the commit as ordinary edits.
//
// Invariant: a marker changes no state.
package marker

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// The markers of commits. That of a repair continues with ":" and the ID of the first repaired commit.
const (
	Migration = "$migration:" // and the name, which is "" for a conversion
	// LineEnd is the marker of the "\n" that a text's last line gets with its first format. It must count once too.
	LineEnd = Migration + "$p2pnode.line-end"

	Carry      = "$carry"
	Correction = "$correction"
	Revival    = "$revival"

	// Trail marks the commits that keep cursors valid after compaction.
	Trail = "$trail"
)

// RankedKey is a register in the root that each commit of a named migration clears, since release 0.5.0.
const RankedKey = "$p2pnode.ranked"

// IsNamed reports whether a marker is that of a migration other than a conversion.
func IsNamed(marker string) bool {
	return strings.HasPrefix(marker, Migration) && marker != Migration
}

// IsRepair reports whether a marker is that of a repair.
func IsRepair(marker string) bool {
	return strings.HasPrefix(marker, Correction) || strings.HasPrefix(marker, Carry) || strings.HasPrefix(marker, Revival)
}

// Of returns the marker of a commit, or "". It counts only if the commit's first operation on any object clears it.
func Of(ops *commit.Ops) string {
	if len(ops.Objects) == 0 || ops.Objects[0].Kind != commit.Register {
		return ""
	}
	key := ops.Objects[0].Key
	if !strings.HasPrefix(key, Migration) && !IsRepair(key) && key != Trail {
		return ""
	}

	for op := range ops.All() {
		if op.Object == 0 && op.Code == commit.OpClear {
			return key
		}
		if op.Object >= 0 {
			break
		}
	}
	return ""
}

// IsIdle reports whether a commit has a marker, and changes only the records of migrations. So does a migration that has
// found nothing to do. The operations decide, since any writer can forge a marker.
func IsIdle(ops *commit.Ops) bool {
	if Of(ops) == "" {
		return false
	}
	for op := range ops.All() {
		if op.Object >= 0 && !isRecord(ops, op) {
			return false
		}
	}
	return true
}

// isRecord reports whether an operation clears a marker, or lies in the map that lists the migrations.
func isRecord(ops *commit.Ops, op commit.Op) bool {
	top := ops.Objects[op.Object]
	if op.Code == commit.OpClear && top.Parent < 0 && top.Kind == commit.Register {
		return op.Object == 0 || top.Key == RankedKey
	}
	for top.Parent >= 0 {
		top = ops.Objects[top.Parent]
	}
	return top.Key == docitem.NamesKey
}

// Continues reports whether a commit belongs to the transaction of the previous one.
func Continues(ops *commit.Ops, previous commit.ID) bool {
	return slices.ContainsFunc(ops.Document, func(op commit.Op) bool { return op.Code == commit.OpFrom && commit.ID(op.Data) == previous })
}

// Index holds the markers of the commits that were read so far, by number. The zero Index is empty.
type Index struct {
	markers map[int]string
	known   []bool // by commit
}

// Note records the marker of commit n. The first commit has none.
func (x *Index) Note(n int, ops *commit.Ops) {
	x.known = append(x.known, make([]bool, max(0, n+1-len(x.known)))...)
	x.known[n] = true

	marker := Of(ops)
	if n == 0 || marker == "" {
		return
	}
	if x.markers == nil {
		x.markers = make(map[int]string)
	}
	x.markers[n] = marker
}

// Knows reports whether commit n was noted.
func (x *Index) Knows(n int) bool { return n < len(x.known) && x.known[n] }

// Of returns the marker of commit n, or "" if it has none or was not noted.
func (x *Index) Of(n int) string { return x.markers[n] }

// All yields the noted commits that have a marker, in no order.
func (x *Index) All() iter.Seq2[int, string] { return maps.All(x.markers) }
