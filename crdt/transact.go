package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// TransactionSizeMax is the maximum size of the edits of [Doc.Transact] in bytes. Each edit counts about 40 bytes
// besides its key and value. A peer holds all commits of a transaction until the last arrives, so this is well below
// [WaitingMax].
const TransactionSizeMax = 32 << 20

// Transact is like Update for edits that may need several commits, up to [TransactionSizeMax]. A single value must
// still fit in one: see [ValueSizeMax]. Earlier edits must be sealed. Call Seal until it returns the zero Block, and
// publish only the last head: the earlier commits then have no signature, so every replica applies all of them or
// none. Undo reverts them together.
func (d *Doc) Transact(f func(*Tx) error) error {
	if d.open != nil {
		return fmt.Errorf("edit %s: %w", d.id, ErrOpen)
	}
	return d.update(f, func(tx *Tx) error {
		if !tx.Full() && !slices.ContainsFunc(tx.edits, edit.isMarked) && !slices.ContainsFunc(tx.edits, edit.isDraft) {
			return d.take(tx)
		}
		if tx.size > TransactionSizeMax {
			return fmt.Errorf("edit %s: %d bytes of edits exceed the limit of %d; split them, or use an attachment: %w",
				d.id, tx.size, TransactionSizeMax, ErrFull)
		}
		var edits []edit
		for _, e := range draftsLast(tx.edits) {
			edits = appendPieces(edits, e)
		}
		for _, e := range edits {
			if len(e.op.Data) <= pieceMax {
				continue
			}
			if path := e.target.keys(); len(e.op.Data) > ValueSizeMax(path...) {
				return fmt.Errorf("edit %s: the value at %q has %d bytes, and the limit is %d; use a text or an attachment: %w",
					d.id, path, len(e.op.Data), ValueSizeMax(path...), ErrFull)
			}
		}
		sortByMark(edits)
		d.backlog = &backlog{edits: edits}
		return d.openBacklog(nil)
	})
}

// names returns the names that lead to an object.
func (p *path) names() []name {
	if p == nil {
		return nil
	}
	return append(p.parent.names(), p.name)
}

// keys returns the keys that lead to an object.
func (p *path) keys() []string {
	if p == nil {
		return nil
	}
	return append(p.parent.keys(), p.name.key)
}

// appendPieces appends an edit, or several if it is a long insertion.
func appendPieces(edits []edit, e edit) []edit {
	if e.op.Code != commit.OpInsert || len(e.op.Data) <= pieceMax {
		return append(edits, e)
	}
	pos := e.op.Pos
	for piece, n := range newObject(nil, e.target.name).content.(sequenceContent).pieces(e.op.Data) {
		edits = append(edits, edit{e.target, commit.Op{Code: commit.OpInsert, Pos: pos, Count: n, Data: piece}, e.mark})
		pos += n
	}
	return edits
}

// firstOfTransaction returns the index of the commit that begins the transaction of mine[i], among the author's commits.
func (d *Doc) firstOfTransaction(mine []int, i int) (int, error) {
	for ; i > 0 && mine[i-1] > 0; i-- {
		_, ops, err := d.source(nil).commit(d.history.ids[mine[i]])
		if err != nil {
			return 0, err
		}
		if !repair.Continues(ops, d.history.ids[mine[i-1]]) {
			break
		}
	}
	return i, nil
}

// RevertMax is the maximum number of commits that [Doc.Revert] takes: one commit must list them all.
const RevertMax = 2048

// Revert is like Undo for chosen commits of the author, which need not be the latest. Reverting the commits of a revert
// redoes it. Commits that are undone, void or compacted are ignored, like migrations; [ErrMissing] means that none is left.
func (d *Doc) Revert(commits ...commit.ID) error {
	if d.open != nil {
		return fmt.Errorf("undo in %s: %w", d.id, ErrOpen)
	}
	if len(commits) > RevertMax {
		return fmt.Errorf("undo %d commits in %s: the limit is %d: %w", len(commits), d.id, RevertMax, ErrFull)
	}
	h := d.history
	undone := h.undone()
	targets := slices.DeleteFunc(d.knownNumbers(commits), func(n int) bool { return n == 0 || undone[n] || h.isVoid(h.graph.Heads(), n) })
	targets = d.withoutMigrations(targets)
	if len(targets) == 0 {
		return fmt.Errorf("undo in %s: %w", d.id, ErrMissing)
	}
	if i := slices.IndexFunc(targets, func(n int) bool { return h.authorOf(n) != d.author }); i >= 0 {
		return fmt.Errorf("undo in %s: commit %s has another author: %w", d.id, h.ids[targets[i]], ErrRole)
	}
	return d.revert(targets)
}
