// Package voting compacts private documents.
//
// A manager names a horizon in a vote, and it takes effect when all writers have voted for the same encrypted base. A
// keeper can therefore compact with another replica's base, without reading it.
//
// Invariant: a replica votes only for a base that it has computed itself.
package voting

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version2"
)

// Scheme implements compact.Scheme.
type Scheme struct {
	Doc    *core.Doc
	Editor *edit.Editor
}

// rules returns the present rules, which any new commit or key may replace.
func (s Scheme) rules() *version2.Rules { return s.Doc.Rules.(*version2.Rules) }

func (s Scheme) MayRetire(a commit.Author) bool { return rules.Manages(s.Doc.Rules.Role(a)) }

// Retire returns blocks that are applied, even with an error.
func (s Scheme) Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, history.Head, error) {
	var commits made
	err := s.retire(key, wall, &commits)
	if err != nil {
		err = fmt.Errorf("set horizon of %s: %w", s.Doc.ID, err)
	}
	return commits.blocks, commits.head, err
}

// made is the commits of one Retire, which the caller has not stored yet.
type made struct {
	blocks []block.Block
	head   history.Head
}

// keep adds a commit, if there is one, and returns the error.
func (m *made) keep(b block.Block, head history.Head, err error) error {
	if b.Size() > 0 {
		m.blocks = append(m.blocks, b)
		m.head = head
	}
	return err
}

// retire makes up to three commits: a new key, a merge and the vote.
func (s Scheme) retire(key ed25519.PrivateKey, wall uint64, commits *made) error {
	d := s.Doc
	if err := cmp.Or(d.Broken(), d.Unlock(key)); err != nil {
		return err
	}
	if !s.MayRetire(d.Author) {
		return fmt.Errorf("author %s is not a manager: %w", d.Author, rules.ErrRole)
	}
	if d.Rules.Locked() > 0 {
		return rules.ErrLocked
	}
	if err := commits.keep(s.Editor.Rekey(key, wall)); err != nil {
		return err
	}
	epoch, err := s.rules().BaseEpoch()
	if err != nil {
		return err
	}

	// Choose the horizon. Without a suggestion it is the newest commit, after a merge if there are several.
	at := s.rules().Suggest(epoch)
	if at == horizon.None && len(d.Rules.Tips()) > 1 {
		if err := commits.keep(s.Editor.Join(key, wall, d.Rules.Tips())); err != nil {
			return err
		}
	}
	if at == horizon.None {
		at = d.Rules.Tips()[0]
	}

	// Compute the base, and vote for its digest.
	data, err := s.rules().SealBase(at, epoch, d.Source(commits.blocks...))
	if err != nil {
		return err
	}
	if len(data) > rules.BaseSizeMax {
		return fmt.Errorf("its content has %d bytes and the limit is %d; remove some content: %w", len(data), rules.BaseSizeMax, edit.ErrFull)
	}
	b, head, _, err := s.Editor.Emit(key, wall, s.rules().DraftHorizon(key, at, epoch, data))
	return commits.keep(b, head, err)
}

func (s Scheme) Pending() (commit.ID, []commit.Author, bool) { return s.rules().Pending() }

func (s Scheme) Agree(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	d := s.Doc
	if err := cmp.Or(d.Broken(), d.Unlock(key)); err != nil {
		return block.Block{}, history.Head{}, err
	}
	vote, err := s.rules().DraftVote(key, d.Source())
	if err != nil {
		return block.Block{}, history.Head{}, err
	}
	b, head, _, err := s.Editor.Emit(key, wall, vote)
	return b, head, err
}

func (s Scheme) InEffect(at commit.ID) bool { return s.rules().InEffect(at) }

func (s Scheme) Compact() ([]commit.ID, error) {
	if s.Doc.Rules.Floor() == horizon.None {
		return nil, nil
	}
	b, err := s.Base()
	if err != nil {
		return nil, err
	}
	return s.CompactTo(b)
}

func (s Scheme) CompactTo(b rules.SignedBase) ([]commit.ID, error) {
	d := s.Doc
	base, at := s.rules().Agreed(b)
	if base == nil {
		return nil, fmt.Errorf("compact %s: no horizon in effect has this base: %w", d.ID, history.ErrMissing)
	}
	if at == 0 && d.History.Compacted() {
		return nil, nil
	}
	gone := slices.Clone(d.History.IDs[:at+1])
	return gone, d.Restart(base, at)
}

func (s Scheme) Base() (rules.SignedBase, error) {
	return s.BaseAt(s.Doc.History.IDs[s.Doc.Rules.Floor()])
}

func (s Scheme) BaseAt(at commit.ID) (rules.SignedBase, error) {
	return s.rules().BaseAt(at, s.Doc.Source())
}

func (s Scheme) Origin() (rules.SignedBase, error) { return s.rules().SignedOrigin(s.Doc.Source()) }

func (s Scheme) Proven() bool { return s.rules().Proven() }

func (s Scheme) Supersedes(o *core.Doc) bool {
	switch {
	case !s.Proven():
		return false
	case o.Rules.Version() != s.Doc.Rules.Version():
		return o.History.Count() == 0
	case o.History.Compacted() && !horizon.CommitOf(s.Doc.History, 0).Outranks(horizon.CommitOf(o.History, 0)):
		return false
	}
	return s.rules().KeepsRoles(o.Rules.Roster())
}
