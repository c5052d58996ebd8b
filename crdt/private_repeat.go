package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// RepeatAccepted keeps the work that this replica had accepted before it heard of a removal or demotion. A writer or
// keeper calls it after each Apply or Amend that has changed the members or voided commits, with the heads from before
// that call, and then Seal until it returns the zero Block. It returns the edits that have lost their effect since, and
// that those commits repeat. Edits that a cut has discarded are not among them.
//
// A repeated edit stays void, but has its effect: once, in its own place, and with the edits that others have made inside
// it. A repeat needs no key, and is not held.
func (d *Doc) RepeatAccepted(before ...commit.ID) ([]commit.ID, error) {
	h := d.core.History
	edits := d.core.Rules.Ledger().Accepted(d.core.Author, h.Known(before))
	if len(edits) == 0 {
		return nil, nil
	}
	return h.Named(edits), d.editor.Repeat(edits)
}

// LateWork is the edits of one device that its removal or demotion had not seen, and that other members have repeated.
type LateWork struct {
	Device commit.Author
	Edits  []commit.ID     // parents first
	By     []commit.Author // the devices that have repeated them
	// Cut names the revocations. As the cut of another [Removal] it discards these edits, and no others. It is empty if the
	// device has lost its role by the removal of its inviter, whose cut then decides.
	Cut []commit.ID
}

// LateWork returns the late work since the last compaction, sorted by device. It updates caches, so it must not run
// concurrently with any other call of d.
func (d *Doc) LateWork() (list []LateWork) {
	h, r := d.core.History, d.core.Rules
	if len(r.Ledger().Repeats()) == 0 {
		return nil
	}

	repeated := make(map[commit.Author][]int)
	for n := range h.Count() {
		if r.Ledger().IsRepeated(n) && r.Role(h.AuthorOf(n)) < commit.Write {
			repeated[h.AuthorOf(n)] = append(repeated[h.AuthorOf(n)], n)
		}
	}

	// An edit that one of several concurrent revocations had seen is not late.
	for device, edits := range repeated {
		cut := h.Known(r.Departures(device))
		if late := slices.DeleteFunc(edits, func(n int) bool { return h.Graph.Contains(cut, n) }); len(late) > 0 {
			list = append(list, LateWork{Device: device, Edits: h.Named(late), By: r.Ledger().Repeaters(device), Cut: h.Named(h.ByID(cut))})
		}
	}
	slices.SortFunc(list, func(a, b LateWork) int { return slices.Compare(a.Device[:], b.Device[:]) })
	return list
}
