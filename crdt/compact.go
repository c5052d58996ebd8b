package crdt

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
)

// Compaction replaces old history by the state that it produced. A founder names a horizon (Retire), the other writers
// commit after that (Agree), and then each replica may drop the earlier commits (Compact). A new replica starts from
// the state at the horizon, the base (Begin).
//
//	internal/horizon    when a horizon takes effect; read this first
//	compact_horizon.go  feeds commits to that package, and acts on its decisions
//	compact_base.go     bases: making, encoding and verifying them
//	compact_fold.go     objects without their history
//	compact_trail.go    the outline of the dropped history, which keeps cursors valid
//	private_compact.go  the same steps for private documents, whose rules are in horizon.Ballot

// Retire names a horizon: the newest commit that all active writers have built on or, failing
// that, the newest of all. Once every writer has committed after this, Compact can drop the
// history before it. Retire returns the one or two commits that it makes, and the new head.
//
// Edits must be sealed. The error is [ErrRole] unless the author is one of the [Doc.Founders].
//
// In a private document each writer must call Agree, since an edit does not count. Retire may make
// a third commit for a new key, and fails with [ErrLocked] while commits wait for one.
func (d *Doc) Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, Head, error) {
	if d.open != nil {
		return nil, Head{}, fmt.Errorf("set horizon of %s: %w", d.id, ErrOpen)
	}
	if d.Private() {
		blocks, head, err := d.retirePrivate(key, wall)
		if err != nil {
			err = fmt.Errorf("set horizon of %s: %w", d.id, err)
		}
		return blocks, head, err
	}

	if d.Role(d.author) < commit.Manage || !d.history.founder(d.author) {
		return nil, Head{}, fmt.Errorf("set horizon of %s: author %s has not been a manager since the first commit: %w", d.id, d.author, ErrRole)
	}
	if err := cmp.Or(d.broken, d.checkKey(key)); err != nil {
		return nil, Head{}, err
	}

	// Choose the horizon. No commit may be concurrent with it, so without a suggestion several heads are merged first.
	// The caller has not stored that merge yet, and fresh supplies it to the replay.
	var blocks []block.Block
	fresh := make(map[commit.ID]block.Block)
	at := d.history.horizons.Suggest()
	if heads := d.history.graph.Heads(); at < 0 && len(heads) > 1 {
		if len(heads) > commit.ParentsMax {
			return nil, Head{}, fmt.Errorf("set horizon of %s: %d heads: %w", d.id, len(heads), ErrHeads)
		}
		b, head, err := d.commitEmpty(heads, key, wall)
		if err != nil {
			return nil, Head{}, err
		}
		blocks, fresh[head.ID] = append(blocks, b), b
	}
	if at < 0 {
		at = d.history.graph.Heads()[0]
	}

	// Compute the base, whose digest lets a new replica verify it.
	data, err := d.baseAt(at, d.source(fresh))
	if err != nil {
		return blocks, Head{}, fmt.Errorf("set horizon of %s: %w", d.id, err)
	}
	if len(data) > BaseSizeMax {
		return blocks, Head{}, fmt.Errorf("set horizon of %s: its content has %d bytes and the limit is %d; remove some content: %w", d.id, len(data), BaseSizeMax, ErrFull)
	}
	digest := commit.Digest(sha256.Sum256(data))
	id := d.history.ids[at]
	// This replica has just computed the digest, and need not check it again.
	d.judged[claim{id, digest}] = true

	// Name the horizon in a commit.
	err = d.Update(func(tx *Tx) error {
		tx.add(nil, commit.Op{Code: commit.OpHorizon, Data: slices.Concat(id[:], digest[:], commit.SignBase(key, d.id, id, digest)[:])})
		return nil
	})
	if err != nil {
		return blocks, Head{}, err
	}
	b, head, err := d.Seal(key, wall)
	return append(blocks, b), head, err
}

// Founders returns the authors that may call Retire, sorted: the managers since the first commit or, in a private
// document, all managers and owners.
func (d *Doc) Founders() []commit.Author {
	return slices.DeleteFunc(sortedAuthors(d.Members()), func(a commit.Author) bool {
		if d.Private() {
			return !manages(d.Role(a))
		}
		return d.Role(a) < commit.Manage || !d.history.founder(a)
	})
}

// Pending returns the horizon that was named but is not in effect yet, and the authors that must commit first, sorted.
// If there are none, any commit that follows all heads puts it into effect. ok is false if no horizon is pending.
func (d *Doc) Pending() (id commit.ID, awaited []commit.Author, ok bool) {
	h := d.history
	if d.Private() {
		if z := d.pending(); z != nil {
			return z.at, z.Awaited(), true
		}
		return id, nil, false
	}
	at, awaited := h.horizons.Pending(func(p horizon.Proposal) bool {
		right, judged := d.judged[claim{h.ids[p.At], p.Digest}]
		return judged && !right
	})
	if at == horizon.None {
		return id, nil, false
	}
	return h.ids[at], awaited, true
}

// Agree makes an empty commit if that advances the pending horizon: if the author is awaited,
// or no author is. Otherwise it returns the zero Block. Edits must be sealed, and the heads few
// enough for one commit to follow.
//
// In a private document the commit is a vote, and Agree first checks the digest with a replay.
func (d *Doc) Agree(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	if d.Private() {
		return d.agreePrivate(key, wall)
	}
	_, awaited, ok := d.Pending()
	awaitsOnlyOthers := len(awaited) > 0 && !slices.Contains(awaited, d.author)
	if !ok || awaitsOnlyOthers || d.Role(d.author) < commit.Write {
		return block.Block{}, Head{}, nil
	}
	heads := d.history.graph.Heads()
	switch {
	case d.open != nil:
		return block.Block{}, Head{}, fmt.Errorf("agree to horizon of %s: %w", d.id, ErrOpen)
	case len(heads) > commit.ParentsMax:
		return block.Block{}, Head{}, fmt.Errorf("agree to horizon of %s: %d heads: %w", d.id, len(heads), ErrHeads)
	}
	return d.commitEmpty(heads, key, wall)
}

// Horizon returns the horizon in effect, which every other commit precedes or follows. ok is false
// if there is none.
func (d *Doc) Horizon() (id commit.ID, ok bool) {
	if n := d.history.floor(); n >= 0 {
		return d.history.ids[n], true
	}
	return id, false
}

// Outranks reports whether d's horizon would be in effect on a replica that also knew o's. A nil
// o has none.
func (d *Doc) Outranks(o *Doc) bool {
	a, b := d.history.floor(), horizon.None
	if o != nil {
		b = o.history.floor()
	}
	if a == horizon.None || b == horizon.None {
		return a != horizon.None
	}
	return d.history.Commit(a).Outranks(o.history.Commit(b))
}

// Wrong returns the commits that were named as horizons with a false digest, which would
// deceive replicas that start from the base.
func (d *Doc) Wrong() []commit.ID {
	var list []commit.ID
	for says, right := range d.judged {
		if !right {
			list = append(list, says.at)
		}
	}
	slices.SortFunc(list, commit.ID.Compare)
	return list
}

// Compact drops the history before the horizon; asking for an older version then fails with
// ErrBeforeHorizon. It returns the commits that are no longer needed: the horizon, its ancestors,
// and those it excludes. Without a horizon, or with nothing before it, there are none.
//
// In a private document a later commit may need the dropped history, and only a replica that still
// has it can merge that commit. So wait for stragglers first. A keeper uses CompactTo.
func (d *Doc) Compact() ([]commit.ID, error) {
	if err := d.checkSealed("compact"); err != nil {
		return nil, err
	}
	if _, ok := d.Horizon(); ok && d.Private() {
		b, err := d.Base()
		if err != nil {
			return nil, err
		}
		return d.CompactTo(b)
	}

	// The commits that the horizon excludes go even if there is nothing before it to drop.
	from := d.source(nil)
	outside, err := d.enforceHorizons(from)
	if err != nil {
		d.broken = err
		return nil, err
	}
	gone := slices.Collect(maps.Keys(outside))
	floor := d.history.horizons.Current()
	compactedThere := floor == 0 && d.base != nil
	if floor < 0 || compactedThere {
		return gone, nil
	}

	// Replace the horizon and its ancestors by the base.
	data, err := d.baseAt(floor, from)
	if err != nil {
		return nil, err
	}
	gone = append(gone, d.history.ids[:floor+1]...)
	begun, err := restore(data, d.author, d.blocks)
	if err != nil {
		return nil, err
	}
	if err := d.restart(begun.base, floor); err != nil {
		return nil, err
	}
	return gone, nil
}

// restart replaces the commits up to floor by a base.
func (d *Doc) restart(b *base, floor int) error {
	d.base = b
	from := d.source(nil)
	err := d.rebuild(slices.Clone(d.history.ids[floor:]), from)
	if err == nil {
		_, err = d.settleHorizons(from)
	}
	if err != nil {
		d.broken = err
		return err
	}
	for _, w := range slices.Clone(d.waiting.order) {
		if w.commit.Gen <= uint64(d.base.gen) {
			d.reject(w, ErrBeforeHorizon, new(Report))
		}
	}
	d.merge()
	d.dropSignatures()
	return nil
}

// Compacted reports whether the history begins with a base: see Origin.
func (d *Doc) Compacted() bool { return d.base != nil }

// Base returns the document as of the horizon in effect, for [Begin]. Its bytes are the same on
// every replica. Unless Compact was called, it replays the commits up to the horizon. Without a
// horizon the error is [ErrMissing].
func (d *Doc) Base() (Base, error) {
	h := d.history
	if h.floor() < 0 {
		return Base{}, fmt.Errorf("base of %s: no horizon: %w", d.id, ErrMissing)
	}
	if d.Private() {
		return d.BaseAt(h.ids[h.floor()])
	}
	data, err := d.baseAt(h.horizons.Current(), d.source(nil))
	if err != nil {
		return Base{}, err
	}
	return d.signedBase(h.horizons.Current(), data)
}

// Origin returns the base that the history begins with after Compact or Begin. Its horizon may be
// older than the one in effect. Without a base the error is ErrMissing.
func (d *Doc) Origin() (Base, error) {
	if d.base == nil {
		return Base{}, fmt.Errorf("base of %s: the document is not compacted: %w", d.id, ErrMissing)
	}
	if d.Private() {
		if z := d.history.baseBallot(); z != nil {
			return d.baseOf(z)
		}
		return Base{}, fmt.Errorf("base of %s: find the commit that named the horizon: %w", d.id, ErrMissing)
	}
	return d.signedBase(0, d.base.bytes)
}

// Begin returns a replica that starts from a base. Apply the commits that follow the base, and do
// not trust the replica until Proven reports true.
func Begin(id commit.ID, b Base, author commit.Author, blocks Blocks) (*Doc, error) {
	if isSealed(b.Bytes) {
		d, err := beginSealed(id, b, author, blocks)
		if err != nil {
			return nil, fmt.Errorf("begin %s: %w", id, err)
		}
		return d, nil
	}
	if err := b.verify(id); err != nil {
		return nil, fmt.Errorf("begin %s: %w", id, err)
	}
	d, err := restore(b.Bytes, author, blocks)
	if err != nil {
		return nil, err
	}
	if d.id != id || d.base == nil || len(d.history.ids) != 1 || d.history.ids[0] != b.At {
		return nil, fmt.Errorf("begin %s: the base does not match the document: %w", id, ErrSnapshot)
	}
	return d, nil
}

// Proven reports whether later commits confirm the document's base: a founder named its
// horizon, and all writers have seen that. Founders are trusted: by forking the history they
// could prove any base.
//
// In a private document all writers as of the horizon have voted for the base. A creator can be
// the only one on an old version: see Supersedes and LatestAmendments.
func (d *Doc) Proven() bool {
	if d.base != nil && d.Private() {
		z := d.history.baseBallot()
		return z != nil && z.InEffect()
	}
	return d.base != nil && slices.ContainsFunc(d.history.horizons.Named(), func(z *horizon.Horizon) bool {
		return z.At == 0 && z.Witnessed && z.Digest == sha256.Sum256(d.base.bytes)
	})
}
