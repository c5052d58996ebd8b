// Package inspect answers the questions about a crdt.Doc that package replica has, and that are no part of the API.
//
// Invariant: it changes no document.
package inspect

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Doc is a *crdt.Doc, which embeds a Handle.
type Doc interface{ inner() *core.Doc }

// Handle opens a document to this package. It has no exported field or method, so embedding it adds nothing to an API.
type Handle struct{ doc *core.Doc }

// HandleOf returns the handle of a document.
func HandleOf(d *core.Doc) Handle { return Handle{d} }

func (h Handle) inner() *core.Doc { return h.doc }

// Roster returns the document's own DAG of amendments. It grows with the document, and the caller must not add to it.
func Roster(d Doc) *authority.Roster { return d.inner().Rules.Roster() }

// Edits reports whether a commit has edits that readers see, or would see if it were valid. A locked one has none.
func Edits(doc Doc, id commit.ID) (bool, error) {
	d := doc.inner()
	n, ok := d.History.Number(id)
	if !ok || n == 0 || d.Rules.IsLocked(n) {
		return false, nil
	}
	ops, err := d.Ops(n)
	if err != nil || !ops.Edits() || marker.IsIdle(ops) {
		return false, err
	}
	hidden, err := d.IsHousekeeping(n, ops)
	return !hidden, err
}

// Void returns the commits that are void now, and not repeated.
func Void(doc Doc) []commit.ID {
	d := doc.inner()
	return d.History.Named(d.Rules.Void(d.History.Graph.Heads()))
}

// HasRepeats reports whether any commit since the last compaction repeats void edits.
func HasRepeats(d Doc) bool { return len(d.inner().Rules.Ledger().Repeats()) > 0 }

// KeepersToHear returns the keepers that may have edits to repeat before the next horizon, sorted.
func KeepersToHear(d Doc) []commit.Author { return d.inner().Rules.KeepersToHear() }

// LostRemovals returns the removals and demotions by some lost devices that a recovery has voided. Any member gets them.
func LostRemovals(d Doc, isLost func(commit.Author) bool) []rules.LostRemoval {
	return d.inner().Rules.LostMembers(rules.Loss{Of: isLost}).Removals
}
