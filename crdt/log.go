package crdt

import (
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// At returns an immutable view of the document at a version: heads and their ancestors. It
// equals a replica that received only those commits. Roles are the version's too: a writer's
// commits are void only if it includes the writer's removal. Without heads the document is
// empty or, after compaction, the error is [ErrBeforeHorizon].
//
// At replays the version's commits. The result's heads are unsigned.
func (d *Doc) At(heads ...commit.ID) (*Doc, error) {
	past, err := d.core.At(heads)
	if err != nil {
		return nil, err
	}
	return join(past), nil
}

// Entry is a commit in the log.
type Entry struct {
	ID      commit.ID
	Author  commit.Author
	Gen     uint64
	Wall    uint64 // Unix milliseconds, by the author's clock
	Parents []commit.ID
	// Void means that the commit's author was removed. It has no effect, unless it is Repeated.
	Void bool
	// Repeated means that a void edit has its effect all the same: see [Doc.RepeatAccepted].
	Repeated bool
	// Locked means that the commit has no effect yet, because it or an ancestor lacks its key.
	Locked bool
	// Deltas are the commit's changes. Only Log sets them.
	Deltas []Delta
}

// Commits yields the commits after a version, or all commits. Replicas with the same commits
// use the same order: parents before children, one branch at a time.
func (d *Doc) Commits(since ...commit.ID) iter.Seq2[Entry, error] {
	return entriesOf(d.core.Commits(slices.Clone(since)))
}

// Log is like Commits, with each commit's deltas. Applied in order, they turn the version into
// the current document. The deltas of a writer's removal revert the commits that it voids.
func (d *Doc) Log(since ...commit.ID) iter.Seq2[Entry, error] {
	return entriesOf(d.core.Log(slices.Clone(since)))
}

// VoidEdit returns the author's latest edit among some commits and their ancestors that a removal or demotion has
// voided, and that nobody has repeated. ok is false if there is none.
func (d *Doc) VoidEdit(heads ...commit.ID) (id commit.ID, ok bool, err error) {
	return d.core.VoidEdit(heads)
}

// Ops returns the operations of an applied commit, decrypted if necessary. A commit whose key is missing has none. It
// updates caches, so it must not run concurrently with any other call of d.
func (d *Doc) Ops(c *commit.Commit) (*commit.Ops, error) {
	if c == nil {
		return nil, fmt.Errorf("read operations: the commit is nil: %w", commit.ErrMalformed)
	}
	return d.core.OpsOf(c)
}
