package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// IsOwnUndo reports whether commit n is an undo by the author.
func (u *Undoer) IsOwnUndo(n int) bool {
	return len(u.doc.History.Undos[n]) > 0 && u.doc.History.AuthorOf(n) == u.doc.Author
}

// firstOfTransaction returns the index of the commit that begins the transaction of mine[i], among the author's commits.
func (u *Undoer) firstOfTransaction(mine []int, i int) (int, error) {
	for ; i > 0 && mine[i-1] > 0; i-- {
		ops, err := u.doc.Ops(mine[i])
		if err != nil {
			return 0, err
		}
		if !marker.Continues(ops, u.doc.History.IDs[mine[i-1]]) {
			break
		}
	}
	return i, nil
}

// withoutMigrations removes the commits that no undo reverts. Those that cannot be read stay, and fail the undo.
func (u *Undoer) withoutMigrations(commits []int) []int {
	read := u.doc.Reader()
	return slices.DeleteFunc(slices.Clone(commits), func(n int) bool { return read.Marker(n) != "" && !u.isLoneLineEnd(read, n) })
}

// isLoneLineEnd reports whether a commit has ended a line that no other has. An undo may remove such a "\n", while one
// with a rival may hold the formats of both.
func (u *Undoer) isLoneLineEnd(read *core.Reader, n int) bool {
	if read.Marker(n) != marker.LineEnd {
		return false
	}

	var ended state.WriteSet
	for path, op := range read.Edits(n) {
		if op.Code == commit.OpInsert {
			ended.Reach(path)
		}
	}

	h := u.doc.History
	before, after := h.Graph.Base(n)
	for other := before + 1; other < after; other++ {
		isConcurrent := !h.Graph.Contains([]int{max(n, other)}, min(n, other))
		if !isConcurrent || read.Marker(other) != marker.LineEnd {
			continue
		}
		for path, op := range read.Edits(other) {
			if op.Code == commit.OpInsert && ended.Covers(path) {
				return false
			}
		}
	}
	return true
}
