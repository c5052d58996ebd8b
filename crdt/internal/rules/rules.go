// Package rules is all that the two versions of documents decide differently: who may write, which commits are void,
// how edits are sealed, and when a horizon takes effect. It knows no values, and sees a base's content only as bytes.
//
// This package has the interface, [Rules]. Packages version1 and version2 implement it, and neither imports the other.
// A document's first commit selects one of them (core/versions.go), and no higher layer asks which it was, but package
// compact. Read rules.go first.
//
// Invariant: every verdict depends on the commits alone, and not on their order of arrival. The verdict on whether a
// commit is valid needs no key.
package rules

import (
	"crypto/ed25519"
	"errors"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// The errors of this layer, which package crdt documents.
var (
	ErrRole    = errors.New("not allowed")
	ErrEpoch   = errors.New("the document needs a new key")
	ErrLocked  = errors.New("the document is waiting for a key")
	ErrVersion = errors.New("not supported by this version of document")
	ErrMember  = errors.New("no such member")
)

// Rules judges one history. All commits enter the history through it, and it is replaced whenever the history is.
type Rules interface {
	// Version returns the version of the document's format.
	Version() int
	History() *history.History

	Roles
	Validity
	Repeats
	Visibility
	Admission
	Editing
	Sealing
	Drafts
	Keys
	Amendments
	Storage
}

// Roles tells who may do what.
type Roles interface {
	// Role returns an author's role as of all commits.
	Role(commit.Author) commit.Role
	// Members returns the authors that have a role, in a new map.
	Members() map[commit.Author]commit.Role
	// Person returns the person of a present or former member's device, or zero: see [authority.View.Person].
	Person(commit.Author) commit.Person
	// Changes returns the commits that may have voided or restored others.
	Changes() []int
	// ChangeCount returns the number of Changes, which only grows.
	ChangeCount() int
}

// Validity tells which commits are void. They have no effect but keep their place, as others may have built on them.
// A void edit that is repeated has its effect, so these methods leave it out.
type Validity interface {
	sequence.Judge
	// IsVoid reports whether commit n is void in a version.
	IsVoid(version []int, n int) bool
	// VoidGiven returns the commits that are void by the membership as of commit n, be they its ancestors or not,
	// ascending.
	VoidGiven(n int) []int
}

// Repeats keeps the work that a revocation has voided, though a remaining member had accepted it. Lists of edits ascend.
type Repeats interface {
	Ledger() *Ledger
	// Departures returns the revocations without a cut by which a device has lost the right to write: the first ones since
	// its last grant of that right.
	Departures(commit.Author) []commit.ID
	// KeepersToHear returns the keepers that were granted without knowledge of a revocation which follows the horizon, sorted.
	KeepersToHear() []commit.Author
	// LostEdits returns the edits that recoveries have voided, and that nobody has repeated.
	LostEdits(of Loss, read Reading) ([]int, error)
	// DraftRepeats returns the commits that repeat some void edits.
	DraftRepeats(edits []int, read Reading) ([]*commit.Control, error)
}

// Reading returns the operations of a commit.
type Reading func(n int) (*commit.Ops, error)

// Visibility tells which commits this replica can read. The others are locked: they, or an ancestor, lack a key.
type Visibility interface {
	// Tips returns the version that the state shows, and on which new commits are made. The slice must not be changed.
	Tips() []int
	IsLocked(n int) bool
	// Locked returns the number of locked commits.
	Locked() int
}

// Admission adds commits whose parents are in the history.
type Admission interface {
	// Excludes reports whether the horizon in effect shuts out a commit with these parents.
	Excludes(parents []int) bool
	// Origin returns the fields of commit n that decide whether a child must carry its signature.
	Origin(n int) history.Origin
	// Admit adds a commit whose place in the graph is checked, or returns why every replica rejects it. It returns the
	// operations to apply at once, or nil. They are valid until the next call.
	Admit(c history.Received, parents []int, b *Batch) (*commit.Ops, error)
	// Repeat is Admit without the checks, for a commit that has passed them before.
	Repeat(c history.Received, parents []int, b *Batch) (*commit.Ops, error)
	// Readd is Repeat for a history that is built again, and whose state is computed in the end. If the operations are
	// costly to read again, it returns them with keep; they are nil if there is nothing to apply.
	Readd(c history.Received, parents []int) (ops *commit.Ops, keep bool, err error)
}

// Editing checks this replica's edits before they are made.
type Editing interface {
	// CheckEdit returns why a writer cannot edit now, or nil.
	CheckEdit() error
	// CheckGrant returns why an edit cannot give an author a role, or nil.
	CheckGrant(commit.Author, commit.Role) error
	// HoldsAttachments reports whether values may be attachments.
	HoldsAttachments() bool
}

// Sealing makes this replica's edits into a commit. Open follows a successful CheckEdit.
type Sealing interface {
	// Open opens a commit in the history, and returns its number.
	Open(parents []int) int
	// Take notes an operation without an object, which is the index-th of the open commit n.
	Take(n, index int, op commit.Op)
	// Encode returns the block of the open commit n, with encoded operations and the roots of their attachments.
	Encode(n int, parents []int, wall uint64, ops []byte, blobs [][]byte, extended bool) (block.Block, error)
	// Sealed follows once commit n has its ID. document is its operations without an object.
	Sealed(n int, parents []int, document []commit.Op)
}

// Drafts makes commits of control, which have no edit. A draft is nil if no such commit is called for.
type Drafts interface {
	// DraftMerge is nil if heads are merged by an empty edit instead.
	DraftMerge() *commit.Control
	// DraftAmendment returns a change of membership that every replica accepts, and that takes full effect.
	DraftAmendment(Amendment) (*commit.Control, error)
	// DraftEpoch starts a new epoch, if CheckEdit fails with ErrEpoch.
	DraftEpoch() (*commit.Control, error)
	// DraftWraps wraps keys for the readers that lack them.
	DraftWraps() (*commit.Control, error)
	// EncodeControl returns the block of a draft, which the caller applies like any other commit.
	EncodeControl(key ed25519.PrivateKey, parents []int, wall uint64, control *commit.Control) (block.Block, error)
}

// Keys follows the replica's keyring.
type Keys interface {
	// Unlocked follows once the keyring has the device's key. It reports whether locked commits can now be read.
	Unlocked() bool
	// Forgot is called after the keyring has dropped epochs. An epoch maps to true if the keyring held its key.
	Forgot(epochs map[commit.Digest]bool, b *Batch)
	// Owes reports whether DraftWraps would return a draft.
	Owes() bool
}

// Amendments shows the commits that prove roles without the edits.
type Amendments interface {
	// Roster must not be changed.
	Roster() *authority.Roster
	// Devices returns the members with their cards, sorted.
	Devices() []authority.Member
	// RemovalProof returns the amendments that show a former member its removal, parents first.
	RemovalProof(commit.Author) []block.Block
	// LostMembers returns the changes of membership that recoveries have voided.
	LostMembers(of Loss) LostMembers
}

// Storage covers horizons, compacted history and snapshots.
type Storage interface {
	// Floor returns the newest horizon in effect, or horizon.None.
	Floor() int
	// Named returns the newest commit that is a horizon, or was named as one and can still take effect, or horizon.None.
	Named() int
	// Settle puts horizons into effect after some commits were added. It returns the commits that this excludes, without
	// which the caller must build the history again.
	Settle(Past) (outside map[commit.ID]bool, err error)
	// Genesis returns the document's first commit.
	Genesis(Past) (block.Block, error)
	// Base returns the base that the history begins with, or nil.
	Base() Base
	// Write writes all of a snapshot that precedes the root.
	Write(*history.Writer)
}
