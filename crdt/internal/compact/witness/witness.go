// Package witness compacts documents of version 1. A reader who works on private documents can skip it.
//
// A founder names a horizon in an edit. Any later commit of a writer confirms it, and a commit that follows those of all
// writers is the witness that puts it into effect.
//
// Invariant: no commit is concurrent with a horizon when it is named.
package witness

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version1"
)

// Scheme implements compact.Scheme.
type Scheme struct {
	Doc    *core.Doc
	Editor *edit.Editor
}

// rules returns the present rules, which any new commit may replace.
func (s Scheme) rules() *version1.Rules { return s.Doc.Rules.(*version1.Rules) }

func (s Scheme) MayRetire(a commit.Author) bool { return s.rules().MayRetire(a) }

func (s Scheme) Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, history.Head, error) {
	d := s.Doc
	if !s.MayRetire(d.Author) {
		return nil, history.Head{}, fmt.Errorf("set horizon of %s: author %s has not been a manager since the first commit: %w", d.ID, d.Author, rules.ErrRole)
	}
	if err := cmp.Or(d.Broken(), d.CheckKey(key)); err != nil {
		return nil, history.Head{}, err
	}

	// Choose the horizon. No commit may be concurrent with it, so without a suggestion several heads are merged first.
	var blocks []block.Block
	at := s.rules().Suggest()
	if heads := d.History.Graph.Heads(); at < 0 && len(heads) > 1 {
		if len(heads) > commit.ParentsMax {
			return nil, history.Head{}, fmt.Errorf("set horizon of %s: %d heads: %w", d.ID, len(heads), edit.ErrHeads)
		}
		b, _, err := s.Editor.Join(key, wall, heads)
		if err != nil {
			return nil, history.Head{}, err
		}
		blocks = append(blocks, b)
	}
	if at < 0 {
		at = d.History.Graph.Heads()[0]
	}

	// Compute the base, whose digest lets a new replica verify it. The caller has not stored the merge yet.
	data, err := s.rules().BaseAt(at, d.Source(blocks...))
	if err != nil {
		return blocks, history.Head{}, fmt.Errorf("set horizon of %s: %w", d.ID, err)
	}
	if len(data) > rules.BaseSizeMax {
		return blocks, history.Head{}, fmt.Errorf("set horizon of %s: its content has %d bytes and the limit is %d; remove some content: %w",
			d.ID, len(data), rules.BaseSizeMax, edit.ErrFull)
	}

	// Name the horizon in a commit.
	proposal := s.rules().Propose(key, at, data)
	tx := new(edit.Tx)
	err = s.Editor.Update(tx, func() error {
		tx.Add(nil, proposal)
		return nil
	})
	if err != nil {
		return blocks, history.Head{}, err
	}
	b, head, err := s.Editor.Seal(key, wall)
	return append(blocks, b), head, err
}

func (s Scheme) Pending() (id commit.ID, awaited []commit.Author, ok bool) {
	at, awaited := s.rules().Pending()
	if at == horizon.None {
		return id, nil, false
	}
	return s.Doc.History.IDs[at], awaited, true
}

func (s Scheme) Agree(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	d := s.Doc
	_, awaited, ok := s.Pending()
	awaitsOnlyOthers := len(awaited) > 0 && !slices.Contains(awaited, d.Author)
	if !ok || awaitsOnlyOthers || d.Rules.Role(d.Author) < commit.Write {
		return block.Block{}, history.Head{}, nil
	}

	if err := d.History.CheckSealed("agree to horizon of"); err != nil {
		return block.Block{}, history.Head{}, err
	}
	heads := d.History.Graph.Heads()
	if len(heads) > commit.ParentsMax {
		return block.Block{}, history.Head{}, fmt.Errorf("agree to horizon of %s: %d heads: %w", d.ID, len(heads), edit.ErrHeads)
	}
	return s.Editor.Join(key, wall, heads)
}

func (s Scheme) Compact() ([]commit.ID, error) {
	// The commits that the horizon excludes go even if there is nothing before it to drop.
	d := s.Doc
	outside, err := d.EnforceHorizons(d.Source())
	if err != nil {
		return nil, d.Break(err)
	}
	gone := slices.Collect(maps.Keys(outside))
	floor := d.Rules.Floor()
	compactedThere := floor == 0 && d.History.Compacted()
	if floor < 0 || compactedThere {
		return gone, nil
	}

	// Replace the horizon and its ancestors by the base.
	data, err := s.rules().BaseAt(floor, d.Source())
	if err != nil {
		return nil, err
	}
	gone = append(gone, d.History.IDs[:floor+1]...)
	begun, err := core.Restore(data, d.Author, nil)
	if err != nil {
		return nil, err
	}
	if err := d.Restart(begun.Rules.Base(), floor); err != nil {
		return nil, err
	}
	return gone, nil
}

func (s Scheme) Base() (rules.SignedBase, error) { return s.baseAt(s.Doc.Rules.Floor()) }

func (s Scheme) Origin() (rules.SignedBase, error) { return s.baseAt(0) }

func (s Scheme) baseAt(n int) (rules.SignedBase, error) {
	data, err := s.rules().BaseAt(n, s.Doc.Source())
	if err != nil {
		return rules.SignedBase{}, err
	}
	return s.rules().Sign(n, data)
}

func (s Scheme) Proven() bool { return s.rules().Proven() }

// Only version 2 has horizons besides the newest, keepers that need another's base, and bases that replace a history.

func (s Scheme) InEffect(commit.ID) bool   { return false }
func (s Scheme) Supersedes(*core.Doc) bool { return false }

func (s Scheme) BaseAt(at commit.ID) (rules.SignedBase, error) {
	return rules.SignedBase{}, fmt.Errorf("base of %s: no horizon is in effect at %s: %w", s.Doc.ID, at, history.ErrMissing)
}

func (s Scheme) CompactTo(rules.SignedBase) ([]commit.ID, error) {
	return nil, fmt.Errorf("compact %s: no horizon in effect has this base: %w", s.Doc.ID, history.ErrMissing)
}
