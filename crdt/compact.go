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

// Compaction replaces old history by the state that it produced. A founder names a horizon
// (Retire), the other writers commit after that (Agree), and then each replica may drop what
// precedes it (Compact). A new replica starts from the state at the horizon, the base (Begin).
//
//	internal/horizon    when a horizon takes effect; read this first
//	compact_horizon.go  feeds commits to that package, and acts on its decisions
//	compact_base.go     bases: making, encoding and verifying them
//	compact_fold.go     objects without their history

// Retire names a horizon: the newest commit that all active writers have built on or, failing
// that, the newest of all. Once every writer has committed after this, Compact can drop the
// history before it. Retire returns the one or two commits that it makes, and the new head.
//
// Edits must be sealed. The error is [ErrRole] unless the author is one of the [Doc.Founders].
func (d *Doc) Retire(key ed25519.PrivateKey, wall uint64) ([]block.Block, Head, error) {
	if d.open != nil {
		return nil, Head{}, fmt.Errorf("set horizon of %s: %w", d.id, ErrOpen)
	}
	if d.Private() {
		return nil, Head{}, fmt.Errorf("set horizon of %s: %w", d.id, ErrVersion)
	}
	if d.Role(d.author) < commit.Manage || !d.history.founder(d.author) {
		return nil, Head{}, fmt.Errorf("set horizon of %s: author %s has not been a manager since the first commit: %w", d.id, d.author, ErrRole)
	}
	if err := cmp.Or(d.broken, d.checkKey(key)); err != nil {
		return nil, Head{}, err
	}
	var blocks []block.Block
	fresh := make(map[commit.ID]block.Block)
	at := d.history.horizons.Suggest()
	if heads := d.history.graph.Heads(); at < 0 && len(heads) > 1 {
		if len(heads) > commit.ParentsMax {
			return nil, Head{}, fmt.Errorf("set horizon of %s: %d heads: %w", d.id, len(heads), ErrHeads)
		}
		b, head, err := d.follows(heads, key, wall)
		if err != nil {
			return nil, Head{}, err
		}
		blocks, fresh[head.ID] = append(blocks, b), b
	}
	if at < 0 {
		at = d.history.graph.Heads()[0]
	}
	data, err := d.baseAt(at, d.source(fresh))
	if err != nil {
		return blocks, Head{}, fmt.Errorf("set horizon of %s: %w", d.id, err)
	}
	if len(data) > BaseSizeMax {
		return blocks, Head{}, fmt.Errorf("set horizon of %s: its content has %d bytes and the limit is %d; remove some content: %w", d.id, len(data), BaseSizeMax, ErrFull)
	}
	digest := commit.Digest(sha256.Sum256(data))
	id := d.history.ids[at]
	d.judged[claim{id, digest}] = true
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

// Founders returns the authors who may call Retire, sorted: those who have been managers since
// the first commit.
func (d *Doc) Founders() []commit.Author {
	return slices.DeleteFunc(sortedAuthors(d.Members()), func(a commit.Author) bool {
		return d.Role(a) < commit.Manage || !d.history.founder(a)
	})
}

// Pending returns the horizon that was named but is not in effect yet, and the authors who must
// commit first, sorted. If there are none, any commit that follows all heads puts it into effect.
// ok is false if no horizon is pending.
func (d *Doc) Pending() (id commit.ID, awaited []commit.Author, ok bool) {
	h := d.history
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
func (d *Doc) Agree(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	_, awaited, ok := d.Pending()
	if !ok || len(awaited) > 0 && !slices.Contains(awaited, d.author) || d.Role(d.author) < commit.Write {
		return block.Block{}, Head{}, nil
	}
	heads := d.history.graph.Heads()
	switch {
	case d.open != nil:
		return block.Block{}, Head{}, fmt.Errorf("agree to horizon of %s: %w", d.id, ErrOpen)
	case len(heads) > commit.ParentsMax:
		return block.Block{}, Head{}, fmt.Errorf("agree to horizon of %s: %d heads: %w", d.id, len(heads), ErrHeads)
	}
	return d.follows(heads, key, wall)
}

// Horizon returns the horizon in effect, which every other commit precedes or follows. ok is false
// if there is none.
func (d *Doc) Horizon() (id commit.ID, ok bool) {
	if d.history.horizons.Current() < 0 {
		return id, false
	}
	return d.history.ids[d.history.horizons.Current()], true
}

// Outranks reports whether d's horizon would be in effect on a replica that also knew o's. A nil
// o has none.
func (d *Doc) Outranks(o *Doc) bool {
	a, b := d.history.horizons.Current(), horizon.None
	if o != nil {
		b = o.history.horizons.Current()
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
func (d *Doc) Compact() ([]commit.ID, error) {
	if d.open != nil {
		return nil, fmt.Errorf("compact %s: %w", d.id, ErrOpen)
	}
	if d.broken != nil {
		return nil, d.broken
	}
	from := d.source(nil)
	outside, err := d.conclude(from)
	if err != nil {
		d.broken = err
		return nil, err
	}
	gone := slices.Collect(maps.Keys(outside))
	floor := d.history.horizons.Current()
	if floor < 0 || floor == 0 && d.base != nil {
		return gone, nil
	}
	data, err := d.baseAt(floor, from)
	if err != nil {
		return nil, err
	}
	gone, rest := append(gone, d.history.ids[:floor+1]...), slices.Clone(d.history.ids[floor:])
	begun, err := restore(data, d.author, d.blocks)
	if err != nil {
		return nil, err
	}
	d.base = begun.base
	if err = d.rebuild(rest, from, nil); err == nil {
		_, err = d.settle(from)
	}
	if err != nil {
		d.broken = err
		return nil, err
	}
	for _, w := range slices.Clone(d.waiting.order) {
		if w.commit.Gen <= uint64(d.base.gen) {
			d.reject(w, ErrBeforeHorizon, new(Report))
		}
	}
	d.merge()
	d.forget()
	return gone, nil
}

// Compacted reports whether the history begins with a base: see Origin.
func (d *Doc) Compacted() bool { return d.base != nil }

// Base returns the document as of the horizon in effect, for [Begin]. Its bytes are the same on
// every replica. Unless Compact was called, it replays the commits up to the horizon. Without a
// horizon the error is [ErrMissing].
func (d *Doc) Base() (Base, error) {
	h := d.history
	if h.horizons.Current() < 0 {
		return Base{}, fmt.Errorf("base of %s: no horizon: %w", d.id, ErrMissing)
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
	return d.signedBase(0, d.base.bytes)
}

// Begin returns a replica that starts from a base. Apply the commits that follow the base, and do
// not trust the replica until Proven reports true.
func Begin(id commit.ID, b Base, author commit.Author, blocks Blocks) (*Doc, error) {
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
func (d *Doc) Proven() bool {
	return d.base != nil && slices.ContainsFunc(d.history.horizons.Named(), func(z *horizon.Horizon) bool {
		return z.At == 0 && z.Witnessed && z.Digest == sha256.Sum256(d.base.bytes)
	})
}
