package crdt

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
)

// Graph and the next four methods implement horizon.History.
func (h *history) Graph() *causal.Graph { return &h.graph }

func (h *history) Compacted() bool { return h.base != nil }

func (h *history) Commit(n int) horizon.Commit {
	return horizon.Commit{ID: h.ids[n], Gen: h.gens[n], Author: h.authorOf(n)}
}

func (h *history) MayWrite(a commit.Author, version []int) bool {
	if slices.Equal(version, h.graph.Heads()) {
		return h.roleNow(a) >= commit.Write // cached
	}
	return h.role(a, version) >= commit.Write
}

func (h *history) Writers() iter.Seq[horizon.Writer] {
	return func(yield func(horizon.Writer) bool) {
		for a, grants := range h.grants {
			w := horizon.Writer{Author: a, Last: horizon.None}
			for _, g := range grants {
				if g.role >= commit.Write {
					w.Grants = append(w.Grants, g.commit)
				}
			}
			if n, ok := h.known[a]; ok {
				w.Last = h.last[n]
			}
			if len(w.Grants) > 0 && !yield(w) {
				return
			}
		}
	}
}

// trackHorizons passes the newest commit, n, to the tracker, with the horizons that it validly names.
func (h *history) trackHorizons(doc commit.ID, n int, parents []int, role commit.Role, ops *commit.Ops) {
	var proposals []horizon.Proposal
	for _, op := range ops.Document {
		if op.Code == commit.OpHorizon && role == commit.Manage && h.founder(h.authorOf(n)) {
			if p, ok := h.proposal(doc, n, op.Data); ok {
				proposals = append(proposals, p)
			}
		}
	}
	h.horizons.Add(n, parents, proposals)
}

// proposal decodes an OpHorizon of commit n. ok reports whether it names an ancestor of n and is
// signed by n's author.
func (h *history) proposal(doc commit.ID, n int, data []byte) (p horizon.Proposal, ok bool) {
	id, rest := commit.ID(data), data[len(commit.ID{}):]
	at, ok := h.number(id)
	if !ok || at == n || !h.graph.Contains([]int{n}, at) {
		return p, false
	}
	p = horizon.Proposal{By: n, At: at, Digest: commit.Digest(rest), Signature: commit.Signature(rest[len(commit.Digest{}):])}
	return p, commit.VerifyBase(h.authorOf(n), doc, id, p.Digest, &p.Signature)
}

// founder reports whether the first commit made an author a manager. Only founders name horizons,
// because a replica that starts from a base can verify no other role.
func (h *history) founder(a commit.Author) bool {
	if h.base != nil {
		return h.base.founders[a]
	}
	return h.role(a, []int{0}) == commit.Manage
}

// enforceHorizons calls settleHorizons and, if that excludes commits, recomputes the state without them. It returns
// those commits.
func (d *Doc) enforceHorizons(from *source) (map[commit.ID]bool, error) {
	outside, err := d.settleHorizons(from)
	if err != nil || len(outside) == 0 {
		return nil, err
	}
	h := d.history
	for n, id := range h.ids {
		if !outside[id] {
			continue
		}
		c, _, err := from.commit(h.ids[n])
		if err != nil {
			return nil, err
		}
		for _, p := range c.Parents { // they may become heads
			if p.Signature != nil && !outside[p.ID] {
				d.signed[p.ID] = p.Signature
			}
		}
	}
	ids := slices.DeleteFunc(slices.Clone(h.ids), func(id commit.ID) bool { return outside[id] })
	if err := d.rebuild(ids, from); err != nil {
		return nil, err
	}
	_, err = d.settleHorizons(from) // which leaves nothing outside any more
	return outside, err
}

// settleHorizons puts witnessed horizons into effect, and returns the commits that this excludes.
func (d *Doc) settleHorizons(from *source) (map[commit.ID]bool, error) {
	numbers, err := d.history.horizons.Settle(func(p horizon.Proposal) (bool, error) { return d.verify(p, from) })
	if err != nil || len(numbers) == 0 {
		return nil, err
	}
	outside := make(map[commit.ID]bool)
	for n := range numbers {
		outside[d.history.ids[n]] = true
	}
	return outside, nil
}

// claim is a proposal's digest for a commit. Unlike commit numbers, it survives a rebuild.
type claim struct {
	at     commit.ID
	digest commit.Digest
}

// verify reports whether a proposal has the right digest. That takes a replay, so it is cached.
func (d *Doc) verify(p horizon.Proposal, from *source) (right bool, err error) {
	says := claim{d.history.ids[p.At], p.Digest}
	if right, ok := d.judged[says]; ok {
		return right, nil
	}
	base, err := d.baseAt(p.At, from)
	if err != nil {
		return false, fmt.Errorf("verify horizon of %s: %w", d.id, err)
	}
	right = sha256.Sum256(base) == p.Digest && len(base) <= BaseSizeMax
	d.judged[says] = right
	return right, nil
}
