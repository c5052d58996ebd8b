package edit

import (
	"cmp"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Emit makes a commit of control, and applies it as any other replica will. If the draft is nil, it returns the zero
// Block.
func (e *Editor) Emit(key ed25519.PrivateKey, wall uint64, draft *commit.Control) (block.Block, history.Head, core.Report, error) {
	if draft == nil {
		return block.Block{}, history.Head{}, core.Report{}, nil
	}
	return e.emit(key, wall, e.doc.Rules.Tips(), draft)
}

func (e *Editor) emit(key ed25519.PrivateKey, wall uint64, parents []int, draft *commit.Control) (block.Block, history.Head, core.Report, error) {
	d := e.doc
	fail := func(err error) (block.Block, history.Head, core.Report, error) {
		return block.Block{}, history.Head{}, core.Report{}, err
	}
	if err := d.History.CheckSealed("commit to"); err != nil {
		return fail(err)
	}
	if len(parents) > commit.ParentsMax {
		return fail(fmt.Errorf("commit to %s: %d heads: %w", d.ID, len(parents), ErrHeads))
	}
	if err := cmp.Or(d.Broken(), d.CheckKey(key)); err != nil {
		return fail(err)
	}

	b, err := d.Rules.EncodeControl(key, parents, wall, draft)
	if err != nil {
		return fail(fmt.Errorf("commit to %s: %w", d.ID, err))
	}
	id, _ := commit.IDOf(b.Cid())
	head := history.Head{ID: id, Signature: commit.Sign(key, d.ID, id)}

	report, err := d.Apply([]block.Block{b}, []history.Head{head})
	if err == nil && len(report.Rejected) > 0 {
		err = report.Rejected[0].Err
	}
	if err != nil {
		return fail(err)
	}
	return b, head, report, nil
}

// Amend changes the membership.
func (e *Editor) Amend(key ed25519.PrivateKey, wall uint64, change rules.Amendment) (block.Block, history.Head, core.Report, error) {
	if err := e.doc.Unlock(key); err != nil {
		return block.Block{}, history.Head{}, core.Report{}, err
	}
	draft, err := e.doc.Rules.DraftAmendment(change)
	if err != nil {
		return block.Block{}, history.Head{}, core.Report{}, fmt.Errorf("change members of %s: %w", e.doc.ID, err)
	}
	return e.Emit(key, wall, draft)
}

// Rekey starts a new epoch if an edit needs one. Otherwise it returns the zero Block.
func (e *Editor) Rekey(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	return e.emitKeys(key, wall, rules.Rules.DraftEpoch)
}

// Supply wraps keys for the readers that lack them, or returns the zero Block.
func (e *Editor) Supply(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	return e.emitKeys(key, wall, rules.Rules.DraftWraps)
}

func (e *Editor) emitKeys(key ed25519.PrivateKey, wall uint64, draftOf func(rules.Rules) (*commit.Control, error)) (block.Block, history.Head, error) {
	if err := e.doc.Unlock(key); err != nil {
		return block.Block{}, history.Head{}, err
	}
	draft, err := draftOf(e.doc.Rules)
	if err != nil {
		return block.Block{}, history.Head{}, err
	}
	b, head, _, err := e.Emit(key, wall, draft)
	return b, head, err
}

// Merge joins as many heads as possible, if there are more than a commit can follow. Otherwise it returns the zero Block.
func (e *Editor) Merge(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	d := e.doc
	heads := d.Rules.Tips()
	if len(heads) <= commit.ParentsMax {
		return block.Block{}, history.Head{}, nil
	}
	if d.Rules.Role(d.Author) < commit.Write {
		return block.Block{}, history.Head{}, fmt.Errorf("merge heads of %s: author %s lacks the write role: %w", d.ID, d.Author, rules.ErrRole)
	}
	return e.Join(key, wall, heads[:commit.ParentsMax])
}

// Join makes a commit without edits that follows some heads.
func (e *Editor) Join(key ed25519.PrivateKey, wall uint64, heads []int) (block.Block, history.Head, error) {
	if err := cmp.Or(e.doc.Broken(), e.doc.CheckKey(key)); err != nil {
		return block.Block{}, history.Head{}, err
	}
	if draft := e.doc.Rules.DraftMerge(); draft != nil {
		b, head, _, err := e.emit(key, wall, heads, draft)
		return b, head, err
	}
	e.begin(heads)
	return e.Seal(key, wall)
}
