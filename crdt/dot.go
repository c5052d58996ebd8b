package crdt

import (
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// step is the context of a commit that is being applied.
type step struct {
	history     *history
	commit      int
	unseen      []causal.Span // applied commits that are not its ancestors
	void        bool          // it only takes its place in the logs of texts and lists
	cleared     []*mapping    // the maps that it has cleared
	at          spot          // the location of the dots that it is editing
	rollbackLog *rollbackLog  // receives the dots that it removes, or nil
}

// saw reports whether the author had seen commit c.
func (s *step) saw(c int) bool {
	return !slices.ContainsFunc(s.unseen, func(u causal.Span) bool { return u.First <= c && c < u.End })
}

// dot is a value that a commit has written and no descendant of that commit has removed. A removed dot needs no
// tombstone: a remover is applied after all commits that it had seen, so a dot that arrives later was not seen and
// stays.
type dot struct {
	commit int
	value  string // or none
	delta  int64
}

// unseenDots returns the dots that the step's author had not seen. The others go into the rollback log.
func (s *step) unseenDots(dots []dot) []dot {
	var kept, lost []dot
	switch seen := func(d dot) bool { return s.saw(d.commit) }; {
	case !slices.ContainsFunc(dots, seen):
		return dots
	case !slices.ContainsFunc(dots, func(d dot) bool { return !seen(d) }):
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
func dumpDots(h *history, b []byte, dots []dot) []byte {
	b = binary.AppendUvarint(b, uint64(len(dots)))
	for _, d := range slices.SortedStableFunc(slices.Values(dots), func(x, y dot) int {
		return h.ids[x.commit].Compare(h.ids[y.commit])
	}) {
		id := h.ids[d.commit]
		b = append(b, id[:]...)
		b = binary.AppendVarint(pack.AppendSized(b, d.value), d.delta)
	}
	return b
}
