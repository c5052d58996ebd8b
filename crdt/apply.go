package crdt

import (
	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Limits on waiting commits.
const (
	// WaitingMax is the size in bytes of the commits kept between calls of Apply. Beyond it the
	// oldest are dropped, and can be fetched again.
	WaitingMax = history.WaitingMax // 64 MiB
	// MissingMax is the limit of Report.Missing. Parents of the longest-waiting commits come first.
	MissingMax = history.MissingMax // 1,024
)

// Report is the outcome of [Doc.Apply].
type Report struct {
	Applied  []block.Block // parents before children
	Rejected []Rejection
	Missing  []commit.ID // absent parents of waiting commits; up to MissingMax
	Void     []commit.ID // previously applied commits that no longer have an effect
	Restored []commit.ID // in a private document, those that were void or locked and now have an effect
	Outside  []commit.ID // previously applied commits that the horizon now excludes: see Horizon
	Forks    []Fork
	// Disputed reports that a manager known to be removed has changed roles or named a horizon.
	// Such a commit is void, yet its removals, its appointees' commits and its horizon all count.
	Disputed bool
}

// Fork is two concurrent commits by one author. They merge normally, but prove that the
// author's key is in use twice.
type Fork struct {
	Author   commit.Author
	ID1, ID2 commit.ID
}

// Rejection is a commit or head that every replica refuses, and the reason.
type Rejection struct {
	ID  commit.ID
	Err error
}

// Apply merges commits and signed heads, in any order and with duplicates. Authentic commits
// whose parents are present are applied; the rest wait for a later call, up to [WaitingMax]
// bytes. Edits must be sealed ([ErrOpen]); any other error means that the state is lost.
func (d *Doc) Apply(blocks []block.Block, heads []Head) (Report, error) {
	report, err := d.core.Apply(blocks, innerHeads(heads))
	return reportOf(report), err
}

// Waiting returns the size in bytes of the commits that await a parent or a signature. A Doc
// rebuilt from the applied commits loses them.
func (d *Doc) Waiting() int { return d.core.Waiting().Size() }
