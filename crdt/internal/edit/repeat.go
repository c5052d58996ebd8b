package edit

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Repeat has Seal make the commits that repeat some void edits, which ascend. They replace any that are not sealed yet.
func (e *Editor) Repeat(edits []int) (err error) {
	if err := e.doc.CheckReady("repeat edits in"); err != nil {
		return err
	}
	e.repeats, err = e.doc.Rules.DraftRepeats(edits, e.doc.Ops)
	return err
}

// sealRepeat makes the next of those commits, or returns the zero Block.
func (e *Editor) sealRepeat(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	if len(e.repeats) == 0 {
		return block.Block{}, history.Head{}, nil
	}
	b, head, _, err := e.emit(key, wall, e.parentsOfRepeat(), e.repeats[0])
	if err != nil {
		e.repeats = nil
		return b, head, fmt.Errorf("repeat edits in %s: %w", e.doc.ID, err)
	}
	e.repeats = e.repeats[1:]
	return b, head, nil
}

// parentsOfRepeat returns a writer's tips, or all heads for a keeper, which can read none. A repeat need not follow what
// it names, so of too many it keeps the newest, and one that continues the author's own history.
func (e *Editor) parentsOfRepeat() []int {
	d, h := e.doc, e.doc.History
	heads := d.Rules.Tips()
	if d.Rules.Role(d.Author) < commit.Write {
		heads = h.Graph.Heads()
	}
	if len(heads) <= commit.ParentsMax {
		return heads
	}

	older := len(heads) - commit.ParentsMax + 1
	own, _ := h.Last(d.Author)
	i := slices.IndexFunc(heads[:older], func(n int) bool { return h.Graph.Contains([]int{n}, own) })
	return slices.Concat([]int{heads[max(i, 0)]}, heads[older:])
}
