package version2

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

func (p *Rules) Floor() int {
	if z := p.best((*ballot).InEffect); z != nil {
		return z.At
	}
	if p.base != nil {
		return 0
	}
	return horizon.None
}

func (p *Rules) Named() int {
	newest := p.Floor()
	for _, z := range p.ballots {
		if !z.Broken() {
			newest = max(newest, z.At)
		}
	}
	return newest
}

// Settle has nothing to do: a horizon takes effect with its last vote, and excludes no commit.
func (p *Rules) Settle(rules.Past) (map[commit.ID]bool, error) { return nil, nil }

// Suggest returns a commit that all active writers have built on, so that their commits in transit do not break a
// horizon there. It is in the newer half of the history, and follows the amendments, the repeats and the epoch; or it is None.
func (p *Rules) Suggest(epoch commit.Digest) int {
	h := p.history
	bound := h.Graph.Len() - 1
	middle := (p.Floor() + bound) / 2
	for _, a := range h.Authors() {
		if last, _ := h.Last(a); last > middle && p.Role(a) >= commit.Write {
			bound = min(bound, last)
		}
	}

	least := slices.Max(slices.Concat([]int{middle + 1}, p.Changes(), p.epochs[epoch]))
	for _, s := range slices.Backward(h.Graph.CriticalSpans()) {
		if at := min(s.End-1, bound); at >= max(s.First, least) {
			return horizon.Unbridged(&h.Graph, at)
		}
	}
	return horizon.None
}

// BaseEpoch returns the epoch for a new base. Concurrent epochs can all be fresh, but a replica that has compacted
// trusts only that of its base. So the epoch of the horizon in effect stays until a revocation ends it.
func (p *Rules) BaseEpoch() (commit.Digest, error) {
	epoch, err := p.EditEpoch()
	if err != nil {
		return epoch, err
	}
	if z := p.best((*ballot).InEffect); z != nil && p.isFresh(z.epoch) {
		return z.epoch, nil
	}
	return epoch, nil
}

// DraftHorizon returns the vote that names commit at as a horizon, given the bytes of its base under an epoch.
func (p *Rules) DraftHorizon(key ed25519.PrivateKey, at int, epoch commit.Digest, base []byte) *commit.Control {
	return p.draftVote(key, motion{p.history.IDs[at], epoch, sha256.Sum256(base)})
}

func (p *Rules) draftVote(key ed25519.PrivateKey, m motion) *commit.Control {
	v := vote{m, *commit.SignBase(key, p.history.Doc, m.at, m.digest)}
	return &commit.Control{Horizon: v.encode()}
}

// Pending returns the horizon that was named but is not in effect yet, and the authors that must vote first.
func (p *Rules) Pending() (at commit.ID, awaited []commit.Author, ok bool) {
	if z := p.pending(); z != nil {
		return z.at, z.Awaited(), true
	}
	return at, nil, false
}

// pending returns the best ballot that may still take effect, or nil.
func (p *Rules) pending() *ballot {
	floor, removed := p.Floor(), func(a commit.Author) bool { return p.Role(a) < commit.Write }
	return p.best(func(z *ballot) bool {
		right, judged := p.replica.Verdicts[z.claim()]
		return z.At > floor && !z.Agreed() && !z.Broken() && (right || !judged) && !slices.ContainsFunc(z.Awaited(), removed)
	})
}

// DraftVote returns the author's vote for the best pending horizon whose digest is right. It is nil if none awaits the
// author, and while commits are locked.
func (p *Rules) DraftVote(key ed25519.PrivateKey, past rules.Past) (*commit.Control, error) {
	for z := p.pending(); z != nil && p.Locked() == 0 && slices.Contains(z.Awaited(), p.replica.Author); z = p.pending() {
		if err := p.history.CheckSealed("agree to horizon of"); err != nil {
			return nil, err
		}
		switch _, err := p.baseOf(z, past); {
		case err == nil:
			return p.draftVote(key, z.motion), nil
		case errors.Is(err, rules.ErrLocked):
			return nil, nil
		case !errors.Is(err, errWrongBase):
			return nil, err
		}
	}
	return nil, nil
}

var errWrongBase = fmt.Errorf("the horizon's digest does not match the history: %w", history.ErrInvalid)

// baseOf returns the base that a ballot is about. Unless the history begins with it, that takes a replay.
func (p *Rules) baseOf(z *ballot, past rules.Past) (rules.SignedBase, error) {
	b := rules.SignedBase{At: z.at, Author: p.history.AuthorOf(z.signer), Signature: z.signature}
	if p.base != nil && p.base.motion == z.motion {
		b.Bytes = slices.Clone(p.base.bytes)
		return b, nil
	}

	accepts := (*Rules).isFresh
	if z.InEffect() { // every writer has checked its epoch
		accepts = (*Rules).mayBeFresh
	}
	data, err := p.sealBase(z.At, z.epoch, past, accepts)
	if err == nil || errors.Is(err, rules.ErrEpoch) {
		right := err == nil && len(data) <= rules.BaseSizeMax && sha256.Sum256(data) == z.digest
		p.replica.Verdicts[z.claim()] = right
		if right {
			b.Bytes = data
			return b, nil
		}
		err = errWrongBase
	}
	return rules.SignedBase{}, fmt.Errorf("base of %s: %w", p.history.Doc, err)
}

// agreed returns a ballot in effect at a commit, or nil.
func (p *Rules) agreed(at commit.ID) *ballot {
	return p.best(func(z *ballot) bool { return z.at == at && z.InEffect() })
}

// InEffect reports whether a commit is a horizon in effect, not necessarily the newest.
func (p *Rules) InEffect(at commit.ID) bool { return p.agreed(at) != nil }

// BaseAt returns the base of a horizon in effect.
func (p *Rules) BaseAt(at commit.ID, past rules.Past) (rules.SignedBase, error) {
	z := p.agreed(at)
	if z == nil {
		return rules.SignedBase{}, fmt.Errorf("base of %s: no horizon is in effect at %s: %w", p.history.Doc, at, history.ErrMissing)
	}
	return p.baseOf(z, past)
}

// SignedOrigin returns the base that a compacted history begins with.
func (p *Rules) SignedOrigin(past rules.Past) (rules.SignedBase, error) {
	if z := p.baseBallot(); z != nil {
		return p.baseOf(z, past)
	}
	return rules.SignedBase{}, fmt.Errorf("base of %s: find the commit that named the horizon: %w", p.history.Doc, history.ErrMissing)
}

// Agreed returns a base and the number of its horizon, if all writers have voted for exactly this base, or else nil.
func (p *Rules) Agreed(b rules.SignedBase) (base *Base, at int) {
	if !IsBase(b.Bytes) {
		return nil, 0
	}
	_, base, err := ParseBase(slices.Clone(b.Bytes))
	if err != nil {
		return nil, 0
	}
	z := p.ballotOn(base.motion)
	if z == nil || !z.InEffect() || z.at != b.At {
		return nil, 0
	}
	return base, z.At
}

// Proven reports whether the history is compacted, and all writers as of the horizon have voted for its base.
func (p *Rules) Proven() bool {
	if p.base == nil {
		return false
	}
	z := p.baseBallot()
	return z != nil && z.InEffect()
}

// KeepsRoles reports whether the amendments of another replica would change no role.
func (p *Rules) KeepsRoles(theirs *authority.Roster) bool {
	union := p.roster.Clone()
	for i := range theirs.Len() {
		if e := theirs.Entry(i); !union.Has(e.ID) {
			union.Add(*e)
		}
	}
	return slices.EqualFunc(union.View(union.All()).Members(), p.Devices(), func(a, b authority.Member) bool {
		return a.Card.Device == b.Card.Device && a.Role == b.Role
	})
}
