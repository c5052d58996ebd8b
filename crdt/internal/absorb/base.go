package absorb

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
)

// base is the content of the twin that the page has, by merges or by its own template.
type base struct {
	content
	version    []int            // of the twin, or nil if it was not read
	defaults   map[string]value // the values that stem from the template, and that no merge has read yet
	isUnknown  bool             // the twin has compacted it, and it is empty here
	overwrites bool             // merges may have written registers that it lacks, and the twin's present ones are newer
}

// findBase also finds the page's template.
func (m *merging) findBase(now content) error {
	h := m.twin.History
	last := m.record.Last()
	pending := slices.DeleteFunc(slices.Clone(m.record.Lost), func(r receipt.Receipt) bool { return r.Withdrawn })

	// A version with the present content need not be here: it may differ only in its members or keys.
	isPresent := func(r receipt.Receipt) bool { return r.Digest == now.digest }
	if _, err := h.Version(headsOf(h, slices.DeleteFunc(slices.Concat(last, pending), isPresent))); err != nil {
		return fmt.Errorf("read the version of %s that a member has merged: %w; try again after a sync", m.twin.ID, err)
	}
	_, hasAll := h.Numbered(headsOf(h, m.record.Lost))
	m.base.overwrites = hasAll && len(m.record.Lost) > 0

	theirs, err := m.findTemplates()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(last, isPresent) {
		m.base.content = now
		return nil
	}

	merged := h.Graph.Reduce(h.Known(headsOf(h, last)))
	m.base.values, m.base.version = make(map[string]value), merged
	if len(merged) > 0 {
		if m.base.content, err = m.contentAt(merged); err != nil {
			return err
		}
	} else if len(last) > 0 {
		m.base.isUnknown, m.base.overwrites = true, hasAll
	} else {
		m.base.isUnknown = h.Compacted() && m.sharesMigration(now)
	}
	return m.addTemplate(theirs, merged)
}

// headsOf returns the heads of the versions that some receipts name, but for those that are compacted.
func headsOf(h *history.History, receipts []receipt.Receipt) (heads []commit.ID) {
	for _, r := range receipts {
		if isCompacted := h.Compacted() && r.Gen < uint64(h.Gens[0]); !isCompacted {
			heads = append(heads, r.Heads...)
		}
	}
	return heads
}

// contentAt reads a version of the twin as the last merge did. The merge of a twin that is passed on must not delete what
// it newly omits: the other twin's merge does, and this one would hit the copy that stands.
func (m *merging) contentAt(version []int) (content, error) {
	past, err := m.twin.At(m.twin.History.Named(version))
	if err != nil {
		return content{}, err
	}
	omitted := m.record.Latest().Omitted
	if m.isPassedOn() {
		omitted = slices.Concat(omitted, omissions(m.tx.Doc(), m.twin))
	}
	return contentOf(past, omitted)
}
