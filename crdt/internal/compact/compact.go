// Package compact replaces old history by the state that it has produced.
//
// A manager names a horizon (Retire), the other writers confirm it (Agree), and then each replica may drop the earlier
// commits (Compact). A new replica starts from the state at the horizon, the base. The two versions of documents confirm
// a horizon differently, so there are two implementations of [Scheme]: package witness for version 1, and package voting
// for version 2. They make the commits, and the document's rules judge them.
//
// Read package horizon first. Package cursor keeps cursors valid across compaction.
//
// Invariant: compaction changes no state.
package compact

import (
	"crypto/ed25519"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/compact/voting"
	"github.com/p2pnode/p2pnode/crdt/internal/compact/witness"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Scheme takes the steps of compaction in one version of documents. The methods of crdt.Doc with the same names
// document them.
type Scheme interface {
	Agreement
	Bases

	Compact() (gone []commit.ID, err error)
	CompactTo(rules.SignedBase) (gone []commit.ID, err error)
}

// Agreement brings a horizon into effect.
type Agreement interface {
	// MayRetire reports whether an author may name a horizon.
	MayRetire(commit.Author) bool
	Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, history.Head, error)
	Pending() (at commit.ID, awaited []commit.Author, ok bool)
	Agree(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error)
	InEffect(at commit.ID) bool
}

// Bases serves the replicas that start from a horizon.
type Bases interface {
	// Base needs a horizon in effect.
	Base() (rules.SignedBase, error)
	BaseAt(at commit.ID) (rules.SignedBase, error)
	// Origin needs a compacted history.
	Origin() (rules.SignedBase, error)
	Proven() bool
	Supersedes(other *core.Doc) bool
}

// For returns the scheme of a document. The first commit decides it, so the caller asks again for each step.
func For(d *core.Doc, editor *edit.Editor) Scheme {
	if d.Rules.Version() == 2 {
		return voting.Scheme{Doc: d, Editor: editor}
	}
	return witness.Scheme{Doc: d, Editor: editor}
}

// Outranks reports whether the horizon of d would be in effect on a replica that also knew that of o, which may be nil.
func Outranks(d, o *core.Doc) bool {
	a, b := d.Rules.Floor(), horizon.None
	if o != nil {
		b = o.Rules.Floor()
	}
	if a == horizon.None || b == horizon.None {
		return a != horizon.None
	}
	return horizon.CommitOf(d.History, a).Outranks(horizon.CommitOf(o.History, b))
}
