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
// # How an edit travels
//
//  1. [Doc.Update] applies edits to the state and to the open commit. [Doc.Seal] makes that commit a block and signs
//     its hash (tx.go).
//  2. [Doc.Apply] takes blocks and signed heads in any order. A commit waits for its ancestors, and for a signature
//     that covers it (apply.go, waiting.go, signatures.go).
//  3. Counters, registers, sets and maps hold dots: values tagged with the commit that wrote them (dot.go, object.go).
//     Texts and lists keep a log of positions. Package sequence applies sequential operations directly and replays
//     concurrent ones (kind_sequence.go). Each kind is one type, whose methods kind.go lists.
//
// Read doc.go first, and then those files in that order.
//
// # History
//
// [Doc.Deltas] reports changes as they are applied (delta.go). [Doc.Diff] and [Doc.Undo] compute recent history
// backwards from the present (rollback.go), and older history by a replay, as [Doc.At] and [Doc.Log] do (log.go). An
// undo consists of ordinary edits, so its author corrects it when a concurrent edit arrives (undo_correct.go).
// [Doc.Snapshot] encodes the state, identically on every replica, and [Restore] continues from it without a replay.
//
// To drop old history, a manager names a commit as the horizon ([Doc.Retire]). Once every writer has committed after
// that, no commit can be concurrent with the horizon, and [Doc.Compact] drops the commits before it without changing
// the state. A new replica starts from the state at the horizon ([Begin]), whose digest is in the signed commit that
// names it (compact.go).
//
// # Private documents
//
// Version 2 of the format ([CreatePrivate]) shares the graph and the data types, and replaces roles and compaction.
// Read private.go first.
//
//   - A commit is either an encrypted edit or unencrypted control: an amendment of the membership, wrapped keys, or a
//     vote for a horizon. Amendments link to each other, so they prove roles without the edits.
//   - An epoch is one encryption key. A writer encrypts only under an epoch that follows every removal it knows of,
//     and wraps keys for the readers that lack them (private_keys.go).
//   - An edit whose key is missing is stored and forwarded, but locked: it has no effect yet. A keeper is a replica
//     that gets no keys, so all its edits are locked.
//   - A horizon excludes no commit. Writers vote for it, and a commit that needs the earlier history cancels it
//     (private_horizon.go).
//   - A recovery voids the lost device's commits that it had not seen, and an owner can copy their edits
//     (private_lost.go).
//
// Package crdt/crdttest runs schedules of faults and Byzantine members against a reference model.
//
// Invariant: every applied commit is authentic. A chain of signatures leads to it from a signed
// head, through the parent signatures that commits carry.
package crdt

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Errors to test for with [errors.Is].
var (
	// ErrRole means that the author's role does not permit a commit or edit.
	ErrRole = errors.New("not allowed")
	// ErrOpen means that there are unsealed edits: call Seal.
	ErrOpen = errors.New("edits are not sealed")
	// ErrFull means that the edits do not fit in the open commit, which must be sealed first, or in
	// any commit.
	ErrFull = errors.New("commit is full")
	// ErrHeads means that there are more heads than a commit can have parents: call Merge.
	ErrHeads = errors.New("too many heads")
	// ErrPosition means that an edit's position is out of range.
	ErrPosition = errors.New("no such position")
	// ErrMissing means that this replica lacks the required commits.
	ErrMissing = errors.New("commits are missing")
	// ErrSnapshot means that a snapshot is invalid or damaged.
	ErrSnapshot = errors.New("invalid snapshot")
	// ErrPast means an attempt to change a past version.
	ErrPast = errors.New("a past version is read-only")
	// ErrBeforeHorizon means that a commit or version is before the horizon or concurrent with it,
	// and so no longer part of the document: see Compact.
	ErrBeforeHorizon = errors.New("before the horizon")
	// ErrInvalid means that a commit breaks a rule. Every replica rejects it.
	ErrInvalid = errors.New("invalid commit")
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
	id          commit.ID
	blocks      Blocks
	author      commit.Author // of this replica's edits
	keys        *keyring      // of a private document
	history     *history
	root        *object
	signed      map[commit.ID]*commit.Signature // of heads
	waiting     waiting
	unopened    unopened
	touched     []sequenceContent // texts and lists that are not up to date
	open        *opened           // the commit that edits go into, or nil
	broken      error             // why the state could not be computed
	base        *base             // the state that a compacted history begins with, or nil
	judged      map[claim]bool    // whether each horizon's digest is right
	rollbackLog rollbackLog       // the dots that recent commits have removed
	postponed   []commit.ID       // arrivals whose corrections of undos wait for those of migrations
	backlog     *backlog          // of an Undo that needs more commits than the open one, or nil
	notes       map[string]*note  // the objects as of the last call of Deltas, by key; nil before the first
	noteKey     []byte            // a buffer for such a key
}

// New returns an empty replica of the document id, whose edits are made by author.
func New(id commit.ID, author commit.Author, blocks Blocks) *Doc {
	d := &Doc{
		id:      id,
		blocks:  blocks,
		author:  author,
		keys:    newKeyring(),
		history: newHistory(),
		root:    newRoot(),
		signed:  make(map[commit.ID]*commit.Signature),
		judged:  make(map[claim]bool),
	}
	d.waiting = newWaiting(d.Has)
	return d
}

// NonceSize is the size of the nonce that starts a first commit's operations. It distinguishes
// documents with the same author and time.
const NonceSize = 16

// Genesis describes a document's first commit.
type Genesis struct {
	Nonce   [NonceSize]byte               // random
	Wall    uint64                        // Unix time in milliseconds
	Members map[commit.Author]commit.Role // besides the creator, which is a manager
	From    []commit.ID                   // for a fork: the source document and its heads
}

// Create returns the first commit of a new document, signed with key.
func Create(key ed25519.PrivateKey, g Genesis) (block.Block, Head, error) {
	if len(key) != ed25519.PrivateKeySize {
		return block.Block{}, Head{}, fmt.Errorf("create document: a key of %d bytes is not an Ed25519 private key: %w", len(key), commit.ErrMalformed)
	}
	author := commit.AuthorOf(key)
	var w commit.Writer
	for _, m := range sortedAuthors(g.Members) {
		if err := checkGrant(m, g.Members[m]); err != nil {
			return block.Block{}, Head{}, fmt.Errorf("create document: %w", err)
		}
		if m != author {
			w.Add(commit.Op{Code: commit.OpRole, Object: -1, Count: int(g.Members[m]), Data: m[:]})
		}
	}
	for _, id := range g.From {
		w.Add(commit.Op{Code: commit.OpFrom, Object: -1, Data: id[:]})
	}
	c := &commit.Commit{Gen: 1, Wall: g.Wall, Author: author, Ops: append(g.Nonce[:], w.Bytes()...)}
	b, err := c.Encode()
	if err != nil {
		return block.Block{}, Head{}, fmt.Errorf("create document: %w", err)
	}
	id, _ := commit.IDOf(b.Cid())
	return b, Head{id, commit.Sign(key, id, id)}, nil
}

// ID returns the document's ID, which is that of its first commit.
func (d *Doc) ID() commit.ID { return d.id }

// Len returns the number of applied commits, without compacted ones.
func (d *Doc) Len() int {
	if d.base != nil {
		return d.count() - 1
	}
	return d.count()
}

// Has reports whether a commit was applied.
func (d *Doc) Has(id commit.ID) bool {
	_, ok := d.history.number(id)
	return ok
}

// Heads returns the applied commits without children, sorted by ID. Edits must be sealed.
func (d *Doc) Heads() ([]Head, error) {
	if d.open != nil {
		return nil, fmt.Errorf("heads of %s: %w", d.id, ErrOpen)
	}
	var heads []Head
	for _, n := range d.history.byID(d.history.graph.Heads()) {
		id := d.history.ids[n]
		heads = append(heads, Head{id, d.signed[id]})
	}
	return heads, nil
}

// Role returns an author's role as known to this replica.
func (d *Doc) Role(author commit.Author) commit.Role {
	return d.history.roleNow(author)
}

// merge brings texts and lists up to date.
func (d *Doc) merge() {
	for _, m := range d.touched {
		m.merge(d.history)
	}
	d.touched = d.touched[:0]
}

// checkSealed refuses an action while edits are unsealed, or if the state could not be computed.
func (d *Doc) checkSealed(action string) error {
	if d.open != nil {
		return fmt.Errorf("%s %s: %w", action, d.id, ErrOpen)
	}
	return d.broken
}
