package absorb

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// counter goes by the tally instead of the base, which may be compacted.
func (m *merging) counter(p *edit.Path, total state.Sum) {
	key := state.PathKey(p.Names())
	hash := sha256.Sum256([]byte(key))
	tally := m.tx.PathOf(append(m.record.Path(), state.Name{Key: hex.EncodeToString(hash[:16]), Kind: commit.Counter}))

	// The page has the template's amount already, so only the tally gets it.
	given := m.base.defaults[key].total
	for _, amount := range given.Parts() {
		if amount != 0 {
			m.tx.Add(tally, commit.Op{Code: commit.OpAdd, Delta: amount})
		}
	}
	for _, amount := range total.Minus(given).Minus(m.standing(tally, p.Name.Kind)).Parts() {
		if amount > 0 || (amount < 0 && p.Name.Kind == commit.Counter) {
			m.tx.Add(p, commit.Op{Code: commit.OpAdd, Delta: amount})
			m.tx.Add(tally, commit.Op{Code: commit.OpAdd, Delta: amount})
		}
	}
}

// standing returns a tally without the merges that have lost. Their authors take those amounts back, so a merge that did so
// too would subtract them twice. A grow-only counter keeps them, and later merges add that much less.
func (m *merging) standing(tally *edit.Path, of commit.Kind) (total state.Sum) {
	o := m.tx.Find(tally)
	if !o.IsThere() {
		return total
	}
	for _, dot := range o.Content.(*state.Counter).Dots {
		isLost := m.hasLost(dot.Commit) && of == commit.Counter
		if !isLost && !m.withdraws(dot.Commit) {
			total.Add(dot.Delta)
		}
	}
	return total
}

// withdraws reports whether a commit of the page corrects a merge that has lost.
func (m *merging) withdraws(n int) bool {
	if !strings.HasPrefix(m.markerOf(n), marker.Correction) {
		return false
	}
	target, ok := m.tx.Doc().History.Number(repair.TargetOf(m.markerOf(n)))
	return ok && m.hasLost(target)
}
