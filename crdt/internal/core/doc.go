// Package core keeps a document's history, rules and state in step. It takes commits in, builds all three again when a
// late commit changes the effect of earlier ones, computes earlier versions, and writes snapshots. It makes no edits:
// the packages above do, through [Doc.Open] and [Doc.Seal].
//
// Read doc.go first, and then apply.go and replay.go. versions.go is the one place that tells the versions of documents
// apart.
//
// Invariant: between calls, the state is that of the history's commits that the rules find neither void nor locked.
package core

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// ErrPast is documented in package crdt.
var ErrPast = errors.New("a past version is read-only")

// Blocks is the caller's store of applied commits.
type Blocks interface {
	// Block returns a commit. It is called only for commits that Apply or Seal has returned.
	Block(id commit.ID) (block.Block, error)
}

// Doc is one replica of a document. It is not safe for concurrent use.
type Doc struct {
	ID     commit.ID
	Author commit.Author // of this replica's edits

	// A replay replaces these three, so no caller keeps them, or numbers of commits, across a call that may add a commit
	// or a key.
	History *history.History
	Rules   rules.Rules
	State   *state.State
	// Replayed, unless it is nil, is called after that. The layers above then drop their caches.
	Replayed func()

	blocks   Blocks
	stored   Source // of the commits in blocks and unopened
	replica  *rules.Replica
	waiting  *history.Waiting
	unopened unopened
	markers  marker.Index
	restored bool  // it was read from a snapshot
	broken   error // why the state could not be computed
}

// New returns an empty replica of the document id, whose edits are made by author.
func New(id commit.ID, author commit.Author, blocks Blocks) *Doc {
	return newEmpty(rules.NewReplica(id, author), blocks)
}

func newEmpty(replica *rules.Replica, blocks Blocks) *Doc {
	r := emptyRules(replica)
	return newDoc(replica, blocks, r, state.New(state.NewRoot(), r.History(), r, 0))
}

func newDoc(replica *rules.Replica, blocks Blocks, r rules.Rules, st *state.State) *Doc {
	d := &Doc{ID: replica.Doc, Author: replica.Author, History: r.History(), Rules: r, State: st, blocks: blocks, replica: replica}
	d.stored.doc = d
	d.waiting = history.NewWaiting(d.ID, func(id commit.ID) bool { return d.History.Has(id) })
	return d
}

// Broken returns the reason why the document takes no more changes, or nil.
func (d *Doc) Broken() error { return d.broken }

// Break sets that reason, and returns it.
func (d *Doc) Break(err error) error {
	d.broken = err
	return err
}

// CheckReady refuses an action while edits are unsealed, or if the document is broken.
func (d *Doc) CheckReady(action string) error {
	if err := d.History.CheckSealed(action); err != nil {
		return err
	}
	return d.broken
}

// CheckKey refuses any key but the author's.
func (d *Doc) CheckKey(key ed25519.PrivateKey) error {
	if len(key) != ed25519.PrivateKeySize || commit.AuthorOf(key) != d.Author {
		return fmt.Errorf("seal commit of %s: the key does not belong to author %s: %w", d.ID, d.Author, rules.ErrRole)
	}
	return nil
}

// Heads yields the commits without children, sorted by ID.
func (d *Doc) Heads() iter.Seq[history.Head] {
	return func(yield func(history.Head) bool) {
		for _, n := range d.History.ByID(d.History.Graph.Heads()) {
			id := d.History.IDs[n]
			if !yield(history.Head{ID: id, Signature: d.replica.Signatures.Of(id)}) {
				return
			}
		}
	}
}

// Waiting returns the commits that await a parent or a signature. The caller must not change them.
func (d *Doc) Waiting() *history.Waiting { return d.waiting }

// Wrong returns the commits that were named as horizons with a false digest, sorted.
func (d *Doc) Wrong() []commit.ID { return d.replica.Wrong() }

// IsVoid reports whether commit n is void as of all commits.
func (d *Doc) IsVoid(n int) bool { return d.Rules.IsVoid(d.History.Graph.Heads(), n) }

// Dump encodes the heads, the roles and the state: the same commits give the same bytes.
func (d *Doc) Dump() []byte {
	var b []byte
	for head := range d.Heads() {
		b = append(b, head.ID[:]...)
	}
	for _, a := range rules.SortedAuthors(d.Rules.Members()) {
		b = append(append(b, a[:]...), byte(d.Rules.Role(a)))
	}
	return d.State.Dump(b, d.Rules.Floor())
}

// dropSignatures drops the signatures of commits on which no commit will be made.
func (d *Doc) dropSignatures() {
	heads := d.History.Graph.Heads()
	if d.Rules.Locked() > 0 {
		heads = slices.Concat(heads, d.Rules.Tips())
	}
	d.replica.Signatures.Keep(d.History, heads)
}
