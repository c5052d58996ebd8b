package crdt

import (
	"crypto/ed25519"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/compact"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

func (d *Doc) compaction() compact.Scheme { return compact.For(d.core, d.editor) }

// Retire names a horizon: the newest commit that all active writers have built on or, failing
// that, the newest of all. Once every writer has committed after this, Compact can drop the
// history before it. Retire returns the one or two commits that it makes, and the new head.
//
// Edits must be sealed. The error is [ErrRole] unless the author is one of the [Doc.Founders].
//
// In a private document each writer must call Agree, since an edit does not count. Retire may make
// a third commit for a new key, and fails with [ErrLocked] while commits wait for one.
func (d *Doc) Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, Head, error) {
	if err := d.core.History.CheckSealed("set horizon of"); err != nil {
		return nil, Head{}, err
	}
	blocks, head, err := d.compaction().Retire(key, wall)
	return blocks, Head(head), err
}

// Founders returns the authors that may call Retire, sorted: the managers since the first commit or, in a private
// document, all managers and owners.
func (d *Doc) Founders() []commit.Author {
	scheme := d.compaction()
	return slices.DeleteFunc(rules.SortedAuthors(d.Members()), func(a commit.Author) bool { return !scheme.MayRetire(a) })
}

// Pending returns the horizon that was named but is not in effect yet, and the authors that must commit first, sorted.
// If there are none, any commit that follows all heads puts it into effect. ok is false if no horizon is pending.
func (d *Doc) Pending() (id commit.ID, awaited []commit.Author, ok bool) {
	return d.compaction().Pending()
}

// Agree makes an empty commit if that advances the pending horizon: if the author is awaited,
// or no author is. Otherwise it returns the zero Block. Edits must be sealed, and the heads few
// enough for one commit to follow.
//
// In a private document the commit is a vote, and Agree first checks the digest with a replay.
func (d *Doc) Agree(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	return sealed(d.compaction().Agree(key, wall))
}

// Horizon returns the horizon in effect, which every other commit precedes or follows. ok is false
// if there is none.
func (d *Doc) Horizon() (id commit.ID, ok bool) {
	if n := d.core.Rules.Floor(); n >= 0 {
		return d.core.History.IDs[n], true
	}
	return id, false
}

// InEffect reports whether a commit of a private document is a horizon in effect, not necessarily the newest. A later
// commit can cancel it, unless this replica has compacted.
func (d *Doc) InEffect(at commit.ID) bool { return d.compaction().InEffect(at) }

// Outranks reports whether d's horizon would be in effect on a replica that also knew o's. A nil
// o has none.
func (d *Doc) Outranks(o *Doc) bool {
	if o == nil {
		return compact.Outranks(d.core, nil)
	}
	return compact.Outranks(d.core, o.core)
}

// Wrong returns the commits that were named as horizons with a false digest, which would
// deceive replicas that start from the base.
func (d *Doc) Wrong() []commit.ID { return d.core.Wrong() }

// Compact drops the history before the horizon; asking for an older version then fails with
// ErrBeforeHorizon. It returns the commits that are no longer needed: the horizon, its ancestors,
// and those it excludes. Without a horizon, or with nothing before it, there are none.
//
// In a private document a later commit may need the dropped history, and only a replica that still
// has it can merge that commit. So wait for stragglers first. A keeper uses CompactTo.
func (d *Doc) Compact() ([]commit.ID, error) {
	if err := d.core.CheckReady("compact"); err != nil {
		return nil, err
	}
	return d.compaction().Compact()
}

// CompactTo is [Doc.Compact] for a private document, with a base from BaseAt or from another replica. It needs no key.
// The error is [ErrMissing], and nothing has changed, unless all writers have voted for exactly this base.
func (d *Doc) CompactTo(b Base) ([]commit.ID, error) {
	if err := d.core.CheckReady("compact"); err != nil {
		return nil, err
	}
	return d.compaction().CompactTo(rules.SignedBase(b))
}

// Compacted reports whether the history begins with a base: see Origin.
func (d *Doc) Compacted() bool { return d.core.History.Compacted() }

// BeginsWith reports whether a commit is the horizon at which the history was compacted.
func (d *Doc) BeginsWith(at commit.ID) bool { return d.Compacted() && d.core.History.IDs[0] == at }
