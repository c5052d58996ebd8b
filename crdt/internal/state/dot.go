package state

import (
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Step is the context of a commit that is being applied.
type Step struct {
	history     *history.History
	commit      int
	unseen      []causal.Span // applied commits that are not its ancestors
	void        bool          // it only takes its place in the logs of texts and lists
	cleared     []*Map        // the maps that it has cleared
	at          spot          // the location of the dots that it is editing
	rollbackLog *rollbackLog  // receives the dots that it removes, or nil
}

// saw reports whether the author had seen commit c.
func (s *Step) saw(c int) bool {
	return !slices.ContainsFunc(s.unseen, func(u causal.Span) bool { return u.First <= c && c < u.End })
}

// Dot is a value that a commit has written and no descendant of that commit has removed. A removed dot needs no
// tombstone: a remover is applied after all commits that it had seen, so a dot that arrives later was not seen and
// stays.
type Dot struct {
	Commit int
	Value  string // or none
	Delta  int64
}

// unseenDots returns the dots that the step's author had not seen. The others go into the rollback log.
func (s *Step) unseenDots(dots []Dot) []Dot {
	var kept, lost []Dot
	switch seen := func(d Dot) bool { return s.saw(d.Commit) }; {
	case !slices.ContainsFunc(dots, seen):
		return dots
	case !slices.ContainsFunc(dots, func(d Dot) bool { return !seen(d) }):
		lost = dots
	default:
		for _, d := range dots {
			if seen(d) {
				lost = append(lost, d)
			} else {
				kept = append(kept, d)
			}
		}
	}
	if s.rollbackLog != nil {
		s.rollbackLog.put(loss{s.at, s.commit, lost})
	}
	return kept
}

// dumpDots appends dots in an order that does not depend on their arrival. The dots of one commit keep their order,
// which is the same on every replica.
func dumpDots(h *history.History, b []byte, dots []Dot) []byte {
	b = binary.AppendUvarint(b, uint64(len(dots)))
	for _, d := range slices.SortedStableFunc(slices.Values(dots), func(x, y Dot) int {
		return h.IDs[x.Commit].Compare(h.IDs[y.Commit])
	}) {
		id := h.IDs[d.Commit]
		b = append(b, id[:]...)
		b = binary.AppendVarint(pack.AppendSized(b, d.Value), d.Delta)
	}
	return b
}
