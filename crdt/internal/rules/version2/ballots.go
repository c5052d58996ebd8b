package version2

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// The rules of horizons are those of horizon.Ballot. A horizon changes no role. Its only effect is that commits which
// were void as of it stay void, even if their author is invited again or they are repeated.

// motion is the subject of a vote.
type motion struct {
	at     commit.ID     // the horizon
	epoch  commit.Digest // whose key encrypts the base
	digest commit.Digest // of the encrypted base
}

// claim returns the key of a motion in Replica.Verdicts.
func (m motion) claim() rules.Claim {
	return rules.Claim{At: m.at, Digest: sha256.Sum256(slices.Concat(m.epoch[:], m.digest[:]))}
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
		return fmt.Errorf("its vote for a horizon is malformed or badly signed: %w", history.ErrInvalid)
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

// followInBallots shows the newest commit, n, to all ballots.
func (p *Rules) followInBallots(n int, parents []int) {
	for _, z := range p.ballots {
		z.Follow(&p.history.Graph, n, parents)
	}
}

// addVote counts commit n if its horizon is an ancestor, and its author is a manager as of the horizon, or is a writer
// that has seen a manager's vote.
func (p *Rules) addVote(n int, b block.Block, data []byte) {
	author := p.history.AuthorOf(n)
	v, _ := decodeVote(data)
	at, ok := p.history.Number(v.at)
	if !ok || at == n || !p.history.Graph.Contains([]int{n}, at) {
		return
	}
	z := p.ballotOn(v.motion)
	if rules.Manages(p.roleAt(author, []int{at})) {
		if z == nil {
			z = p.openBallot(at, v.motion)
		}
		if len(z.namings) == 0 || p.history.IDs[n].Compare(p.history.IDs[z.signer]) < 0 {
			z.signer, z.signature = n, v.signature
		}
		z.namings = append(z.namings, n)
	}
	if z != nil && horizon.ContainsAny(&p.history.Graph, []int{n}, z.namings) && z.Vote(author, n) {
		p.votes = append(p.votes, keyCommit{commit: n, block: b})
	}
}

func (p *Rules) ballotOn(m motion) *ballot {
	if i := slices.IndexFunc(p.ballots, func(z *ballot) bool { return z.motion == m }); i >= 0 {
		return p.ballots[i]
	}
	return nil
}

func (p *Rules) openBallot(at int, m motion) *ballot {
	var voters []commit.Author
	for _, member := range p.viewAt([]int{at}).Members() {
		if member.Role == commit.Write || rules.Manages(member.Role) {
			voters = append(voters, member.Card.Device)
		}
	}
	z := &ballot{Ballot: horizon.NewBallot(&p.history.Graph, at, voters), motion: m, former: p.formerAt(at)}
	before := p.amendmentsIn([]int{at})
	for i := range p.amendments {
		if !before.Has(i) {
			p.judgeAmendment(z, i)
		}
	}
	for _, r := range p.ledger.Repeats() {
		if !p.history.Graph.Contains([]int{at}, r.Commit) {
			p.judgeRepeat(z, r)
		}
	}
	p.ballots = append(p.ballots, z)
	return z
}

// formerAt returns the devices that have had a grant up to a commit, and may not write as of it.
func (p *Rules) formerAt(at int) map[commit.Author]bool {
	former := make(map[commit.Author]bool)
	set := p.amendmentsIn([]int{at})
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
func (p *Rules) judgeAmendment(z *ballot, i int) {
	a, e := p.amendments[i], p.roster.Entry(i)
	early := slices.ContainsFunc(a.cut, func(n int) bool { return !p.history.Graph.Contains([]int{n}, z.At) })
	if early {
		z.Break(a.commit)
		return
	}
	if restores(e.Grants, z.former) && !z.AgreedIn(&p.history.Graph, []int{a.commit}) {
		z.Break(a.commit)
	}
}

func restores(grants []commit.Grant, former map[commit.Author]bool) bool {
	return slices.ContainsFunc(grants, func(g commit.Grant) bool { return g.Role >= commit.Write && former[g.Card.Device] })
}

// checkAgainstBase refuses an amendment that breaks the horizon of a compacted history.
func (p *Rules) checkAgainstBase(a *commit.Amendment, parents []int) error {
	if p.base == nil {
		return nil
	}
	if r := a.Revocation; r != nil {
		if _, ok := p.history.Numbered(r.Cut); !ok {
			return fmt.Errorf("its cut is unknown or compacted: %w", history.ErrBeforeHorizon)
		}
	}
	if z := p.baseBallot(); (z == nil || !z.AgreedIn(&p.history.Graph, parents)) && restores(a.Grants, p.formerAt(0)) {
		return fmt.Errorf("it may restore compacted edits: %w", history.ErrBeforeHorizon)
	}
	return nil
}

// baseBallot returns the ballot on the base with which the history begins, or nil if no manager's vote has arrived.
func (p *Rules) baseBallot() *ballot { return p.ballotOn(p.base.motion) }

// frozen returns the commits that the horizons in effect in a version keep void, besides those in void.
func (p *Rules) frozen(version, void []int) (more []int) {
	for _, z := range p.ballots {
		if !z.Agreed() || !slices.ContainsFunc(version, func(n int) bool { return n > z.At }) {
			continue
		}
		if !z.voidKnown {
			z.void, z.voidKnown = p.Void([]int{z.At}), true
		}
		restored := func(n int) bool { return !history.Has(void, n) }
		if slices.ContainsFunc(z.void, restored) && z.InEffectIn(&p.history.Graph, version) {
			more = append(more, z.void...)
		}
	}
	return more
}

// best returns the preferred one of the ballots that ok accepts, or nil: the same on every replica.
func (p *Rules) best(ok func(*ballot) bool) (best *ballot) {
	for _, z := range p.ballots {
		if ok(z) && (best == nil || cmp.Or(cmp.Compare(p.history.Gens[z.At], p.history.Gens[best.At]), z.at.Compare(best.at),
			bytes.Compare(z.digest[:], best.digest[:]), bytes.Compare(z.epoch[:], best.epoch[:])) > 0) {
			best = z
		}
	}
	return best
}
