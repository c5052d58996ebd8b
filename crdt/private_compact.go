package crdt

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
)

// retirePrivate is Retire for a private document. The blocks that it returns are applied, even with an error.
func (d *Doc) retirePrivate(key ed25519.PrivateKey, wall uint64) (blocks []block.Block, head Head, err error) {
	if err := cmp.Or(d.broken, d.Unlock(key)); err != nil {
		return nil, head, err
	}
	if !manages(d.Role(d.author)) {
		return nil, head, fmt.Errorf("author %s is not a manager: %w", d.author, ErrRole)
	}
	if d.Locked() > 0 {
		return nil, head, ErrLocked
	}

	// Up to three commits follow: a new key, a merge and the vote. keep collects them for the caller, and in fresh for
	// the replay, since they are not stored yet.
	fresh := make(map[commit.ID]block.Block)
	keep := func(b block.Block, h Head, err error) error {
		if b.Size() > 0 {
			blocks, head, fresh[h.ID] = append(blocks, b), h, b
		}
		return err
	}
	if err := keep(d.Rekey(key, wall)); err != nil {
		return blocks, head, err
	}

	// Choose the horizon. Without a suggestion it is the newest commit, after a merge if there are several.
	epoch, err := d.editEpoch()
	at := d.history.suggest(epoch)
	if err == nil && at == horizon.None {
		if len(d.history.tips()) > 1 {
			err = keep(d.commitEmpty(d.history.tips(), key, wall))
		}
		at = d.history.tips()[0]
	}
	if err != nil {
		return blocks, head, err
	}

	// Compute the base, and vote for its digest.
	data, err := d.sealBase(at, epoch, d.source(fresh))
	if err != nil {
		return blocks, head, err
	}
	if len(data) > BaseSizeMax {
		return blocks, head, fmt.Errorf("its content has %d bytes and the limit is %d; remove some content: %w", len(data), BaseSizeMax, ErrFull)
	}
	err = keep(d.vote(key, wall, motion{d.history.ids[at], epoch, sha256.Sum256(data)}))
	return blocks, head, err
}

// suggest returns a commit that all active writers have built on, so that their commits in transit do not break a
// horizon there. It is in the newer half of the history, and follows the amendments and the epoch; or it is None.
func (h *history) suggest(epoch commit.Digest) int {
	p, bound := h.private, h.graph.Len()-1
	middle := (h.floor() + bound) / 2
	for a, last := range h.last {
		if last > middle && h.roleNow(h.authors[a]) >= commit.Write {
			bound = min(bound, last)
		}
	}
	least := slices.Max(slices.Concat([]int{middle + 1}, p.latest, p.epochs[epoch]))
	for _, s := range slices.Backward(h.graph.CriticalSpans()) {
		if at := min(s.End-1, bound); at >= max(s.First, least) {
			return at
		}
	}
	return horizon.None
}

func (d *Doc) vote(key ed25519.PrivateKey, wall uint64, m motion) (block.Block, Head, error) {
	v := vote{m, *commit.SignBase(key, d.id, m.at, m.digest)}
	b, head, _, err := d.emit(key, wall, d.history.tips(), commit.Control{Horizon: v.encode()})
	return b, head, err
}

// claim returns the key of a motion in Doc.judged.
func (m motion) claim() claim {
	return claim{m.at, sha256.Sum256(slices.Concat(m.epoch[:], m.digest[:]))}
}

// pending returns the best ballot that may still take effect, or nil.
func (d *Doc) pending() *ballot {
	h := d.history
	floor, removed := h.floor(), func(a commit.Author) bool { return h.roleNow(a) < commit.Write }
	return h.best(func(z *ballot) bool {
		right, judged := d.judged[z.claim()]
		return z.At > floor && !z.Agreed() && !z.Broken() && (right || !judged) && !slices.ContainsFunc(z.Awaited(), removed)
	})
}

// agreePrivate is Agree for a private document. It waits while commits are locked.
func (d *Doc) agreePrivate(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	if err := cmp.Or(d.broken, d.Unlock(key)); err != nil {
		return block.Block{}, Head{}, err
	}
	for z := d.pending(); z != nil && d.Locked() == 0 && slices.Contains(z.Awaited(), d.author); z = d.pending() {
		if d.open != nil {
			return block.Block{}, Head{}, fmt.Errorf("agree to horizon of %s: %w", d.id, ErrOpen)
		}
		switch _, err := d.baseOf(z); {
		case err == nil:
			return d.vote(key, wall, z.motion)
		case errors.Is(err, ErrLocked):
			return block.Block{}, Head{}, nil
		case !errors.Is(err, errWrongBase):
			return block.Block{}, Head{}, err
		}
	}
	return block.Block{}, Head{}, nil
}

var errWrongBase = fmt.Errorf("the horizon's digest does not match the history: %w", ErrInvalid)

// baseOf returns the base that a ballot is about. Unless the history begins with it, that takes a replay.
func (d *Doc) baseOf(z *ballot) (Base, error) {
	b := Base{At: z.at, Author: d.history.authorOf(z.signer), Signature: z.signature}
	if d.base != nil && d.base.sealed.motion == z.motion {
		b.Bytes = slices.Clone(d.base.bytes)
		return b, nil
	}
	data, err := d.sealBase(z.At, z.epoch, d.source(nil))
	if err == nil || errors.Is(err, ErrEpoch) {
		right := err == nil && len(data) <= BaseSizeMax && sha256.Sum256(data) == z.digest
		d.judged[z.claim()] = right
		if right {
			b.Bytes = data
			return b, nil
		}
		err = errWrongBase
	}
	return Base{}, fmt.Errorf("base of %s: %w", d.id, err)
}

// agreed returns a ballot in effect at a commit, or nil.
func (d *Doc) agreed(at commit.ID) *ballot {
	if !d.Private() {
		return nil
	}
	return d.history.best(func(z *ballot) bool { return z.at == at && z.InEffect() })
}

// InEffect reports whether a commit of a private document is a horizon in effect, not necessarily the newest. A later
// commit can cancel it, unless this replica has compacted.
func (d *Doc) InEffect(at commit.ID) bool { return d.agreed(at) != nil }

// BeginsWith reports whether a commit is the horizon at which the history was compacted.
func (d *Doc) BeginsWith(at commit.ID) bool { return d.base != nil && d.history.ids[0] == at }

// BaseAt is [Doc.Base] for any horizon of a private document that is in effect. The error is [ErrLocked] if the replica
// lacks a key, as a keeper does.
func (d *Doc) BaseAt(at commit.ID) (Base, error) {
	z := d.agreed(at)
	if z == nil {
		return Base{}, fmt.Errorf("base of %s: no horizon is in effect at %s: %w", d.id, at, ErrMissing)
	}
	return d.baseOf(z)
}

// CompactTo is [Doc.Compact] for a private document, with a base from BaseAt or from another replica. It needs no key.
// The error is [ErrMissing], and nothing has changed, unless all writers have voted for exactly this base.
func (d *Doc) CompactTo(b Base) ([]commit.ID, error) {
	if err := d.checkSealed("compact"); err != nil {
		return nil, err
	}
	var z *ballot
	var parsed *base
	if d.Private() && isSealed(b.Bytes) {
		_, parsed, _ = parseSealed(slices.Clone(b.Bytes))
		if parsed != nil {
			z = d.history.private.ballotOn(parsed.sealed.motion)
		}
	}
	if z == nil || !z.InEffect() || z.at != b.At {
		return nil, fmt.Errorf("compact %s: no horizon in effect has this base: %w", d.id, ErrMissing)
	}
	if z.At == 0 && d.base != nil {
		return nil, nil
	}
	gone := slices.Clone(d.history.ids[:z.At+1])
	return gone, d.restart(parsed, z.At)
}

// Supersedes reports whether a replica o of a private document may give up its history for that of d, which is
// compacted at a horizon that o lacks. That base must be the newer one, and the amendments that only o has must change
// no role. So a horizon on an old version, such as a restored backup's, cannot undo an invitation or a removal.
func (d *Doc) Supersedes(o *Doc) bool {
	switch {
	case !d.Private() || !d.Proven():
		return false
	case !o.Private():
		return o.count() == 0
	case o.base != nil && !d.history.Commit(0).Outranks(o.history.Commit(0)):
		return false
	}
	mine, theirs := d.history.private, &o.history.private.roster
	union := mine.roster.Clone()
	for i := range theirs.Len() {
		if e := theirs.Entry(i); !union.Has(e.ID) {
			union.Add(*e)
		}
	}
	return slices.EqualFunc(union.View(union.All()).Members(), mine.now().Members(), func(a, b authority.Member) bool {
		return a.Card.Device == b.Card.Device && a.Role == b.Role
	})
}

// LatestAmendments returns the amendments of a private document that no other follows, sorted. Unlike heads they
// outlast compaction, so a ticket names them to rule out a base that was made on an older membership.
func (d *Doc) LatestAmendments() []commit.ID {
	p := d.history.private
	if p == nil {
		return nil
	}
	return p.roster.Latest(p.roster.All())
}

// HasAmendment reports whether an amendment was applied, or came with the base.
func (d *Doc) HasAmendment(id commit.ID) bool { return d.Private() && d.history.private.roster.Has(id) }
