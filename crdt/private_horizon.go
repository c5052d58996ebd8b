package crdt

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
)

// The rules of horizons in private documents are those of horizon.Ballot. A horizon changes no role. Its only effect
// is that commits which were void as of it stay void, even if their author is invited again.

// motion is the subject of a vote.
type motion struct {
	at     commit.ID     // the horizon
	epoch  commit.Digest // whose key encrypts the base
	digest commit.Digest // of the encrypted base
}

// vote is the content of commit.Control.Horizon:
//
//	horizon (32 bytes), epoch (32), digest (32), the author's commit.SignBase (64)
type vote struct {
	motion
	signature commit.Signature
}

const voteSize = len(commit.ID{}) + 2*len(commit.Digest{}) + len(commit.Signature{})

func (v vote) encode() []byte { return slices.Concat(v.at[:], v.epoch[:], v.digest[:], v.signature[:]) }

func decodeVote(data []byte) (v vote, ok bool) {
	rest := data
	for _, field := range [][]byte{v.at[:], v.epoch[:], v.digest[:], v.signature[:]} {
		rest = rest[copy(field, rest):]
	}
	return v, len(data) == voteSize
}

// checkVote makes only the checks that a compacted replica can make as well. A vote for an unknown commit has no
// effect.
func checkVote(doc commit.ID, author commit.Author, data []byte) error {
	if v, ok := decodeVote(data); !ok || !commit.VerifyBase(author, doc, v.at, v.digest, &v.signature) {
		return fmt.Errorf("its vote for a horizon is malformed or badly signed: %w", ErrInvalid)
	}
	return nil
}

// ballot is a motion and its votes.
type ballot struct {
	*horizon.Ballot
	motion
	former map[commit.Author]bool // devices that may have void commits before the horizon

	namings   []int            // the votes of managers
	signer    int              // the one with the least ID
	signature commit.Signature // in that commit

	void      []int // as of the horizon
	voidKnown bool
}

// addVote counts commit n if its horizon is an ancestor, and its author is a manager as of the horizon, or is a writer
// that has seen a manager's vote.
func (h *history) addVote(n int, b block.Block, data []byte) {
	p, author := h.private, h.authorOf(n)
	v, _ := decodeVote(data)
	at, ok := h.number(v.at)
	if !ok || at == n || !h.graph.Contains([]int{n}, at) {
		return
	}
	z := p.ballotOn(v.motion)
	if manages(h.role(author, []int{at})) {
		if z == nil {
			z = h.openBallot(at, v.motion)
		}
		if len(z.namings) == 0 || h.ids[n].Compare(h.ids[z.signer]) < 0 {
			z.signer, z.signature = n, v.signature
		}
		z.namings = append(z.namings, n)
	}
	if z != nil && horizon.ContainsAny(&h.graph, []int{n}, z.namings) && z.Vote(author, n) {
		p.votes = append(p.votes, keyCommit{commit: n, block: b})
	}
}

// manages reports whether a role may name a horizon. The recovery key is offline, so it takes no part.
func manages(r commit.Role) bool { return r == commit.Manage || r == commit.Owner }

func (p *privateHistory) ballotOn(m motion) *ballot {
	if i := slices.IndexFunc(p.ballots, func(z *ballot) bool { return z.motion == m }); i >= 0 {
		return p.ballots[i]
	}
	return nil
}

func (h *history) openBallot(at int, m motion) *ballot {
	p := h.private
	var voters []commit.Author
	for _, member := range h.viewAt([]int{at}).Members() {
		if member.Role == commit.Write || manages(member.Role) {
			voters = append(voters, member.Card.Device)
		}
	}
	z := &ballot{Ballot: horizon.NewBallot(&h.graph, at, voters), motion: m, former: h.formerAt(at)}
	before := h.amendmentsIn([]int{at})
	for i := range p.amendments {
		if !before.Has(i) {
			h.judgeAmendment(z, i)
		}
	}
	p.ballots = append(p.ballots, z)
	return z
}

// formerAt returns the devices that have had a grant up to a commit, and may not write as of it.
func (h *history) formerAt(at int) map[commit.Author]bool {
	p, former := h.private, make(map[commit.Author]bool)
	set := h.amendmentsIn([]int{at})
	view := p.view(set)
	for i := range p.roster.Len() {
		for _, g := range p.roster.Entry(i).Grants {
			if set.Has(i) && view.Role(g.Card.Device) < commit.Write {
				former[g.Card.Device] = true
			}
		}
	}
	return former
}

// judgeAmendment breaks a horizon if a later amendment may change the validity of earlier edits: by a cut before it,
// or by a grant that would restore them because the horizon is not agreed yet.
func (h *history) judgeAmendment(z *ballot, i int) {
	a, e := h.private.amendments[i], h.private.roster.Entry(i)
	early := slices.ContainsFunc(a.cut, func(n int) bool { return !h.graph.Contains([]int{n}, z.At) })
	if early {
		z.Break(a.commit)
		return
	}
	if restores(e.Grants, z.former) && !z.AgreedIn(&h.graph, []int{a.commit}) {
		z.Break(a.commit)
	}
}

func restores(grants []commit.Grant, former map[commit.Author]bool) bool {
	return slices.ContainsFunc(grants, func(g commit.Grant) bool { return g.Role >= commit.Write && former[g.Card.Device] })
}

// checkAgainstBase refuses an amendment that breaks the horizon of a compacted history.
func (h *history) checkAgainstBase(a *commit.Amendment, parents []int) error {
	if h.base == nil {
		return nil
	}
	if r := a.Revocation; r != nil {
		if _, ok := h.numbered(r.Cut); !ok {
			return fmt.Errorf("its cut is unknown or compacted: %w", ErrBeforeHorizon)
		}
	}
	if z := h.baseBallot(); (z == nil || !z.AgreedIn(&h.graph, parents)) && restores(a.Grants, h.formerAt(0)) {
		return fmt.Errorf("it may restore compacted edits: %w", ErrBeforeHorizon)
	}
	return nil
}

// baseBallot returns the ballot on the base with which the history begins, or nil if no manager's vote has arrived.
func (h *history) baseBallot() *ballot { return h.private.ballotOn(h.base.sealed.motion) }

// frozen returns the commits that the horizons in effect in a version keep void, besides those in void.
func (h *history) frozen(version, void []int) (more []int) {
	for _, z := range h.private.ballots {
		if !z.Agreed() || !slices.ContainsFunc(version, func(n int) bool { return n > z.At }) {
			continue
		}
		if !z.voidKnown {
			z.void, z.voidKnown = h.privateVoid([]int{z.At}), true
		}
		restored := func(n int) bool { return !sortedHas(void, n) }
		if slices.ContainsFunc(z.void, restored) && z.InEffectIn(&h.graph, version) {
			more = append(more, z.void...)
		}
	}
	return more
}

// best returns the preferred one of the ballots that ok accepts, or nil: the same on every replica.
func (h *history) best(ok func(*ballot) bool) (best *ballot) {
	for _, z := range h.private.ballots {
		if ok(z) && (best == nil || cmp.Or(cmp.Compare(h.gens[z.At], h.gens[best.At]), z.at.Compare(best.at),
			bytes.Compare(z.digest[:], best.digest[:]), bytes.Compare(z.epoch[:], best.epoch[:])) > 0) {
			best = z
		}
	}
	return best
}

// floor returns the newest horizon in effect in a document of either version, or horizon.None.
func (h *history) floor() int {
	if h.private == nil {
		return h.horizons.Current()
	}
	if z := h.best((*ballot).InEffect); z != nil {
		return z.At
	}
	if h.base != nil {
		return 0
	}
	return horizon.None
}
