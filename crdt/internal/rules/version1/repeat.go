package version1

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// rules.Ledger has the rules of repeats. Here a repeat and a cut are operations, each with the lowest generation that it
// concerns. That number tells any replica, a compacted one too, whether the commit reaches behind a horizon.

// verdict is the commit.OpRepeat or commit.OpCut of a commit.
type verdict struct {
	commit  int
	code    commit.Code
	from    uint32
	subject [32]byte // the last edit that is repeated, or the author who is cut
}

// verdictOf returns the first such operation that an author with some role may make. No other one counts.
func verdictOf(role commit.Role, ops *commit.Ops) (v verdict, ok bool) {
	for _, op := range ops.Document {
		if op.Code == commit.OpRepeat || (op.Code == commit.OpCut && role == commit.Manage) {
			return verdict{code: op.Code, from: uint32(op.Count), subject: [32]byte(op.Data)}, true
		}
	}
	return v, false
}

func (r *Rules) addVerdict(v verdict) {
	r.verdicts = append(r.verdicts, v)
	if reach := r.reachOf(v); reach.Len() > 0 {
		r.history.Graph.Unsettle(reach)
	}
	if v.code == commit.OpRepeat {
		r.ledger.Add(rules.Repeat{Commit: v.commit, Last: []commit.ID{v.subject}, From: v.from})
	}
}

// reachOf returns the commits whose past a verdict may change. Texts and lists take the past of a critical one for final.
func (r *Rules) reachOf(v verdict) causal.Span {
	first := 1
	for first < v.commit && r.history.Gens[first] < v.from {
		first++
	}
	return causal.Span{First: first, End: v.commit}
}

// verdictIn returns the verdict of commit n.
func (r *Rules) verdictIn(n int) (v verdict, ok bool) {
	if i, ok := slices.BinarySearchFunc(r.verdicts, n, func(v verdict, n int) int { return v.commit - n }); ok {
		return r.verdicts[i], true
	}
	return v, false
}

// Revises implements horizon.History.
func (r *Rules) Revises(n, at int) bool {
	v, ok := r.verdictIn(n)
	return ok && v.from <= r.history.Gens[at]
}

func (r *Rules) Ledger() *rules.Ledger { return r.ledger }

func (r *Rules) IsEdit(n int) bool {
	_, isVerdict := r.verdictIn(n)
	return !isVerdict
}

func (r *Rules) Unrepeated(version []int) []int { return r.Void(version) }

// withoutRepeated removes from some void commits those that a version repeats.
func (r *Rules) withoutRepeated(version, void []int) []int {
	if len(r.verdicts) == 0 || len(void) == 0 {
		return void
	}
	s := r.StandingAt(version)
	covers := r.ledger.Covers(s, version)
	return slices.DeleteFunc(void, func(n int) bool { return r.ledger.Restores(s, covers, n) })
}

// standing implements rules.Standing.
type standing struct {
	rules   *Rules
	version []int
}

func (r *Rules) StandingAt(version []int) rules.Standing { return standing{r, version} }

func (s standing) MayRepeat(a commit.Author) bool { return s.rules.MayWrite(a, s.version) }
func (s standing) IsRevoked(n int) bool           { return s.rules.isRevoked(s.version, n) }
func (s standing) Counts(n int) bool              { return !s.IsRevoked(n) }

func (s standing) IsCut(n int) bool {
	h := s.rules.history
	return slices.ContainsFunc(s.rules.verdicts, func(v verdict) bool {
		concerns := v.code == commit.OpCut && v.subject == h.AuthorOf(n) && h.Gens[n] >= v.from
		return concerns && h.Graph.Contains(s.version, v.commit) && !h.Graph.Contains([]int{n}, v.commit) && s.Counts(v.commit)
	})
}

// Departures returns the first removals since the author's last grant of the right to write.
func (r *Rules) Departures(a commit.Author) []commit.ID {
	g := &r.history.Graph
	follows := func(x, y grant) bool { return x.commit != y.commit && g.Contains([]int{x.commit}, y.commit) }
	ends := slices.DeleteFunc(slices.Clone(r.removed), func(x grant) bool {
		isRenewed := func(y grant) bool {
			return y.role >= commit.Write && follows(y, x) && !r.isRevoked(g.Heads(), y.commit)
		}
		return x.author != a || slices.ContainsFunc(r.grants[a], isRenewed)
	})

	var first []int
	for _, x := range ends {
		if !slices.ContainsFunc(ends, func(y grant) bool { return follows(x, y) }) {
			first = append(first, x.commit)
		}
	}
	return r.history.Named(slices.Compact(r.history.ByID(first)))
}

// DraftRepeats gives each name a commit, whose Except is the oldest edit's parent. The oldest comes first: a later one could
// complete a horizon that excludes it.
func (r *Rules) DraftRepeats(edits []int, read rules.Reading) (drafts []*commit.Control, _ error) {
	h := r.history

	// A repeat restores no grant. For a commit without edits it would only report late work where there is none.
	var changing []int
	for _, n := range edits {
		ops, err := read(n)
		if err != nil {
			return nil, err
		}
		if ops.Edits() {
			changing = append(changing, n)
		}
	}

	names := r.ledger.Names(changing)
	oldest := func(last int) int {
		return changing[slices.IndexFunc(changing, func(n int) bool { return r.ledger.StandsFor(last, n) })]
	}
	slices.SortFunc(names, func(a, b int) int { return cmp.Compare(h.Gens[oldest(a)], h.Gens[oldest(b)]) })
	for _, last := range names {
		before := h.MainParent(h.Graph.Parents(nil, oldest(last)))
		drafts = append(drafts, &commit.Control{Repeat: &commit.Repeat{Last: h.Named([]int{last}), Except: h.Named([]int{before})}})
	}
	return drafts, nil
}

// DraftAmendment takes only the removal of another device. Its cut can discard only edits that are void.
func (r *Rules) DraftAmendment(change rules.Amendment) (*commit.Control, error) {
	x, me := change.Remove, r.replica.Author
	switch {
	case x == nil || x.Person != (commit.Person{}) || len(change.Grants) > 0:
		return nil, rules.ErrVersion
	case r.history.IsOpen():
		return nil, history.ErrOpen
	case r.Role(me) < commit.Manage || x.Device == me:
		return nil, fmt.Errorf("remove %s: only another manager can: %w", x.Device, rules.ErrRole)
	case len(r.grants[x.Device]) == 0, r.Role(x.Device) == commit.None && len(x.Cut) == 0:
		return nil, rules.ErrMember
	}
	if err := r.checkCut(x.Device, x.Cut); err != nil {
		return nil, fmt.Errorf("cut: %w", err)
	}
	return &commit.Control{Amendment: &commit.Amendment{Revocation: &commit.Revocation{Device: x.Device, Cut: x.Cut}}}, nil
}

// checkCut refuses a cut that would not discard all that it leaves out.
func (r *Rules) checkCut(a commit.Author, ids []commit.ID) error {
	h := r.history
	cut, err := h.Version(ids)
	if err != nil || len(cut) == 0 {
		return err
	}
	for _, n := range h.UnseenCommits(r.Tips(), cut) {
		if h.AuthorOf(n) == a && (!r.isRevoked(r.Tips(), n) || h.Gens[n] < r.cutFrom(a, cut)) {
			return fmt.Errorf("commit %s would stay: in a public document a cut discards only late work that follows the last horizon: %w", h.IDs[n], rules.ErrVersion)
		}
	}
	return nil
}

// cutFrom returns the lowest generation that a cut discards. It spares a horizon that may take effect, and then would
// exclude the cut.
func (r *Rules) cutFrom(a commit.Author, cut []int) uint32 {
	h := r.history
	kept := h.Gens[max(r.Named(), 0)]
	for n := range h.Count() {
		if h.AuthorOf(n) == a && h.Graph.Contains(cut, n) {
			kept = max(kept, h.Gens[n])
		}
	}
	return kept + 1
}

// EncodeControl writes a draft of DraftRepeats or DraftAmendment as operations.
func (r *Rules) EncodeControl(_ ed25519.PrivateKey, parents []int, wall uint64, draft *commit.Control) (block.Block, error) {
	h := r.history
	var w commit.Writer
	if x := draft.Repeat; x != nil {
		w.Add(commit.Op{Code: commit.OpRepeat, Object: -1, Count: int(h.Gens[h.Known(x.Except)[0]]) + 1, Data: x.Last[0][:]})
		return r.Encode(0, parents, wall, w.Bytes(), nil, true)
	}

	x := draft.Amendment.Revocation
	if r.Role(x.Device) > commit.None {
		w.Add(commit.Op{Code: commit.OpRole, Object: -1, Count: int(commit.None), Data: x.Device[:]})
	}
	if len(x.Cut) > 0 {
		w.Add(commit.Op{Code: commit.OpCut, Object: -1, Count: int(r.cutFrom(x.Device, h.Known(x.Cut))), Data: x.Device[:]})
	}
	return r.Encode(0, parents, wall, w.Bytes(), nil, len(x.Cut) > 0)
}
