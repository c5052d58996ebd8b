// Package crdt implements documents as conflict-free replicated data types (CRDTs).
//
// Most programs get their documents from package crdt/app or crdt/replica, which store and sync them, and need only a
// [Tx] from here: [Keys.Set], [Keys.Text], [Keys.List], [Keys.Counter] and [Keys.Map] edit a document. Without a
// node, [Create] makes the first commit and [New] an empty replica. [Doc.Update] edits, [Doc.Seal] turns the edits
// into a signed commit, [Doc.Apply] merges commits and reports the missing ones, and [Doc.View] reads.
//
// A [Doc] maps keys to texts, lists, counters, registers, sets and maps. Many authors edit it, online or offline, and
// replicas with the same commits have the same state. The package has no network, storage or clock. Its only
// goroutines verify large batches of signatures, and end before the call that started them returns.
//
// # Convergence
//
// A commit (package commit) is a block that links to the commits its author had seen. The hash
// of this DAG's first commit is the document's ID. The state depends only on the DAG, not on
// delivery order, duplicates or clocks:
//
//   - A commit waits, in bounded memory, until all its parents are applied.
//   - An operation removes only what its commit's ancestors wrote, so a removal needs just a
//     key and leaves no tombstone.
//   - Conflicts are decided by generation, author and ID. A generation must be one more than
//     the parents' greatest, so an author cannot choose it.
//   - Roles are part of the DAG. Removing a member voids that member's commits that the remover
//     had not seen, on every replica.
//
// # History
//
// [Doc.Deltas] reports changes as they are applied. [Doc.Diff] and [Doc.Undo] compute recent history backwards from the
// present, and older history by a replay, as [Doc.At] and [Doc.Log] do. An undo consists of ordinary edits, so its
// author corrects it when a concurrent edit arrives ([Doc.CorrectUndos]). [Doc.Snapshot] encodes the state, identically
// on every replica, and [Restore] continues from it without a replay.
//
// To drop old history, a manager names a commit as the horizon ([Doc.Retire]). Once every writer has committed after
// that, no commit can be concurrent with the horizon, and [Doc.Compact] drops the commits before it without changing
// the state. A new replica starts from the state at the horizon ([Begin]), whose digest is in the signed commit that
// names it.
//
// # Private documents
//
// Version 2 of the format ([CreatePrivate]) shares the graph and the data types, and replaces roles and compaction.
//
//   - A commit is either an encrypted edit or unencrypted control: an amendment of the membership, wrapped keys, or a
//     vote for a horizon. Amendments link to each other, so they prove roles without the edits.
//   - An epoch is one encryption key. A writer encrypts only under an epoch that follows every removal it knows of,
//     and wraps keys for the readers that lack them.
//   - An edit whose key is missing is stored and forwarded, but locked: it has no effect yet. A keeper is a replica
//     that gets no keys, so all its edits are locked.
//   - A horizon excludes no commit. Writers vote for it, and a commit that needs the earlier history cancels it.
//   - A removal voids the edits that it had not seen. Those who had accepted them repeat them: see [Doc.RepeatAccepted].
//
// # Reading the code
//
// This package has the documentation and joins the layers, which lie below internal. An edit travels through them so:
//
//  1. Package edit collects it in a Tx, applies it, and adds it to the open commit. The document's rules make that
//     commit a block: package rules, with one implementation for each version.
//  2. On another replica the block waits in package history, for its ancestors and for a signature that covers it.
//  3. Package core passes it to the rules, which admit it, and then to package state, which holds the values.
//
// Read doc.go first, and then the comments of those packages. ARCHITECTURE.md has the graph of all layers. Package
// crdt/internal/crdttest runs schedules of faults and Byzantine members against a reference model.
//
// Invariant: every applied commit is authentic. A chain of signatures leads to it from a signed
// head, through the parent signatures that commits carry.
package crdt

import (
	"crypto/ed25519"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/blame"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/correction"
	"github.com/p2pnode/p2pnode/crdt/internal/cursor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/migrate"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version1"
	"github.com/p2pnode/p2pnode/crdt/internal/undo"
)

// Errors to test for with [errors.Is].
var (
	// ErrRole means that the author's role does not permit a commit or edit.
	ErrRole = rules.ErrRole
	// ErrOpen means that there are unsealed edits: call Seal.
	ErrOpen = history.ErrOpen
	// ErrFull means that the edits do not fit in the open commit, which must be sealed first, or in
	// any commit.
	ErrFull = edit.ErrFull
	// ErrHeads means that there are more heads than a commit can have parents: call Merge.
	ErrHeads = edit.ErrHeads
	// ErrPosition means that an edit's position is out of range.
	ErrPosition = edit.ErrPosition
	// ErrMissing means that this replica lacks the required commits.
	ErrMissing = history.ErrMissing
	// ErrSnapshot means that a snapshot is invalid or damaged.
	ErrSnapshot = history.ErrSnapshot
	// ErrPast means an attempt to change a past version.
	ErrPast = core.ErrPast
	// ErrBeforeHorizon means that a commit or version is before the horizon or concurrent with it,
	// and so no longer part of the document: see Compact.
	ErrBeforeHorizon = history.ErrBeforeHorizon
	// ErrInvalid means that a commit breaks a rule. Every replica rejects it.
	ErrInvalid = history.ErrInvalid
)

// Blocks is the caller's store of applied commits.
type Blocks interface {
	// Block returns a commit. It is called only for commits that Apply or Seal has returned.
	Block(id commit.ID) (block.Block, error)
}

// Head is a commit with its author's signature.
type Head struct {
	ID        commit.ID
	Signature *commit.Signature
}

// Doc is one replica of a document. It is not safe for concurrent use.
type Doc struct {
	inspected
	core        *core.Doc
	editor      *edit.Editor
	cursors     *cursor.Finder
	authors     *blame.Finder
	texts       *richtext.Texts
	undos       *undo.Undoer
	migrations  *migrate.Reviewer
	corrections *correction.Corrector
}

// inspected keeps the embedded field unexported.
type inspected = inspect.Handle

// join puts the upper layers on a core.
func join(c *core.Doc) *Doc {
	d := &Doc{core: c, editor: edit.NewEditor(c), cursors: cursor.NewFinder(c), authors: blame.NewFinder(c)}
	d.inspected = inspect.HandleOf(c)
	d.texts = richtext.New(c, d.cursors)
	d.undos = undo.New(c, d.editor, d.texts)
	d.migrations = migrate.NewReviewer(c, d.texts)
	d.corrections = correction.New(c, d.editor, d.undos, d.migrations)

	c.Replayed = func() {
		d.cursors.Reset()
		d.authors.Reset()
		d.texts.Reset()
		d.undos.Reset()
		d.migrations.Reset()
	}
	return d
}

// New returns an empty replica of the document id, whose edits are made by author.
func New(id commit.ID, author commit.Author, blocks Blocks) *Doc {
	return join(core.New(id, author, blocks))
}

// NonceSize is the size of the nonce that starts a first commit's operations. It distinguishes
// documents with the same author and time.
const NonceSize = version1.NonceSize // 16 bytes

// Genesis describes a document's first commit.
type Genesis struct {
	Nonce   [NonceSize]byte               // random
	Wall    uint64                        // Unix time in milliseconds
	Members map[commit.Author]commit.Role // besides the creator, which is a manager
	From    []commit.ID                   // for a fork: the source document and its heads
}

// Create returns the first commit of a new document, signed with key.
func Create(key ed25519.PrivateKey, g Genesis) (block.Block, Head, error) {
	return sealed(version1.Create(key, version1.Genesis(g)))
}

// ID returns the document's ID, which is that of its first commit.
func (d *Doc) ID() commit.ID { return d.core.ID }

// Len returns the number of applied commits, without compacted ones.
func (d *Doc) Len() int {
	if d.Compacted() {
		return d.core.History.Count() - 1
	}
	return d.core.History.Count()
}

// Has reports whether a commit was applied.
func (d *Doc) Has(id commit.ID) bool { return d.core.History.Has(id) }

// Heads returns the applied commits without children, sorted by ID. Edits must be sealed.
func (d *Doc) Heads() ([]Head, error) {
	if err := d.core.History.CheckSealed("heads of"); err != nil {
		return nil, err
	}
	var heads []Head
	for h := range d.core.Heads() {
		heads = append(heads, Head(h))
	}
	return heads, nil
}

// Version returns the version that reads show: the heads or, while commits are locked, the latest readable commits.
// It is sorted. Edits must be sealed.
func (d *Doc) Version() ([]commit.ID, error) {
	h := d.core.History
	if err := h.CheckSealed("version of"); err != nil {
		return nil, err
	}
	return h.Named(h.ByID(d.core.Rules.Tips())), nil
}

// Role returns an author's role as known to this replica.
func (d *Doc) Role(author commit.Author) commit.Role { return d.core.Rules.Role(author) }

// Members returns the authors that have a role.
func (d *Doc) Members() map[commit.Author]commit.Role { return d.core.Rules.Members() }
