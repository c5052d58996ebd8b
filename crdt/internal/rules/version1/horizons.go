package version1

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Graph and the next four methods implement horizon.History.
func (r *Rules) Graph() *causal.Graph { return &r.history.Graph }

func (r *Rules) Compacted() bool { return r.base != nil }

func (r *Rules) Commit(n int) horizon.Commit { return horizon.CommitOf(r.history, n) }

func (r *Rules) MayWrite(a commit.Author, version []int) bool {
	if slices.Equal(version, r.history.Graph.Heads()) {
		return r.Role(a) >= commit.Write // cached
	}
	return r.roleAt(a, version) >= commit.Write
}

func (r *Rules) Writers() iter.Seq[horizon.Writer] {
	return func(yield func(horizon.Writer) bool) {
		for a, grants := range r.grants {
			w := horizon.Writer{Author: a, Last: horizon.None}
			for _, g := range grants {
				if g.role >= commit.Write {
					w.Grants = append(w.Grants, g.commit)
				}
			}
			if n, ok := r.history.Last(a); ok {
				w.Last = n
			}
			if len(w.Grants) > 0 && !yield(w) {
				return
			}
		}
	}
}

// trackHorizons passes the newest commit, n, to the tracker, with the horizons that it validly names.
func (r *Rules) trackHorizons(n int, parents []int, role commit.Role, document []commit.Op) {
	var proposals []horizon.Proposal
	for _, op := range document {
		if op.Code == commit.OpHorizon && role == commit.Manage && r.founder(r.history.AuthorOf(n)) {
			if p, ok := r.proposal(n, op.Data); ok {
				proposals = append(proposals, p)
			}
		}
	}
	r.horizons.Add(n, parents, proposals)
}

// proposal decodes an OpHorizon of commit n. ok reports whether it names an ancestor of n and is
// signed by n's author.
func (r *Rules) proposal(n int, data []byte) (p horizon.Proposal, ok bool) {
	id, rest := commit.ID(data), data[len(commit.ID{}):]
	at, ok := r.history.Number(id)
	if !ok || at == n || !r.history.Graph.Contains([]int{n}, at) {
		return p, false
	}
	p = horizon.Proposal{By: n, At: at, Digest: commit.Digest(rest), Signature: commit.Signature(rest[len(commit.Digest{}):])}
	return p, commit.VerifyBase(r.history.AuthorOf(n), r.history.Doc, id, p.Digest, &p.Signature)
}

// founder reports whether the first commit made an author a manager. Only founders name horizons,
// because a replica that starts from a base can verify no other role.
func (r *Rules) founder(a commit.Author) bool {
	if r.base != nil {
		return r.base.founders[a]
	}
	return r.roleAt(a, []int{0}) == commit.Manage
}

// MayRetire reports whether an author may name a horizon.
func (r *Rules) MayRetire(a commit.Author) bool { return r.Role(a) >= commit.Manage && r.founder(a) }

func (r *Rules) Floor() int { return r.horizons.Current() }

func (r *Rules) Named() int { return r.horizons.Newest() }

// Suggest returns a good commit to name as the next horizon, or horizon.None.
func (r *Rules) Suggest() int { return r.horizons.Suggest() }

// Pending returns the horizon that was named but is not in effect yet, or horizon.None, and the authors that must commit
// first.
func (r *Rules) Pending() (at int, awaited []commit.Author) {
	return r.horizons.Pending(func(p horizon.Proposal) bool {
		right, judged := r.replica.Verdicts[r.claimOf(p)]
		return judged && !right
	})
}

func (r *Rules) claimOf(p horizon.Proposal) rules.Claim {
	return rules.Claim{At: r.history.IDs[p.At], Digest: p.Digest}
}

// Propose returns the operation that names commit at as a horizon, given the bytes of its base.
func (r *Rules) Propose(key ed25519.PrivateKey, at int, base []byte) commit.Op {
	id := r.history.IDs[at]
	digest := commit.Digest(sha256.Sum256(base))
	// This replica has just computed the digest, and need not check it again.
	r.replica.Verdicts[rules.Claim{At: id, Digest: digest}] = true
	signature := commit.SignBase(key, r.history.Doc, id, digest)
	return commit.Op{Code: commit.OpHorizon, Data: slices.Concat(id[:], digest[:], signature[:])}
}

// Settle puts witnessed horizons into effect, if their digests are right.
func (r *Rules) Settle(past rules.Past) (map[commit.ID]bool, error) {
	numbers, err := r.horizons.Settle(func(p horizon.Proposal) (bool, error) { return r.verify(p, past) })
	if err != nil || len(numbers) == 0 {
		return nil, err
	}
	outside := make(map[commit.ID]bool)
	for n := range numbers {
		outside[r.history.IDs[n]] = true
	}
	return outside, nil
}

// verify reports whether a proposal has the right digest. That takes a replay, so it is cached.
func (r *Rules) verify(p horizon.Proposal, past rules.Past) (right bool, err error) {
	says := r.claimOf(p)
	if right, ok := r.replica.Verdicts[says]; ok {
		return right, nil
	}
	base, err := r.BaseAt(p.At, past)
	if err != nil {
		return false, fmt.Errorf("verify horizon of %s: %w", r.history.Doc, err)
	}
	right = sha256.Sum256(base) == p.Digest && len(base) <= rules.BaseSizeMax
	r.replica.Verdicts[says] = right
	return right, nil
}

// Proven reports whether later commits confirm the history's base: a founder named its horizon, and all writers have
// seen that.
func (r *Rules) Proven() bool {
	return r.base != nil && slices.ContainsFunc(r.horizons.Named(), func(z *horizon.Horizon) bool {
		return z.At == 0 && z.Witnessed && z.Digest == sha256.Sum256(r.base.bytes)
	})
}
