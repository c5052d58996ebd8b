package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// LostWork is the work of lost devices that a recovery without a cut has voided, and that nobody has repeated.
type LostWork struct {
	Edits []commit.ID // parents first
	// Removed lists the members that a lost device had removed or demoted, and that have their roles back.
	Removed []Device
	// Removals make those changes again, with their cuts if they had any.
	Removals []Amendment
	// Invited lists the void invitations and promotions.
	Invited []Device
}

// Empty reports whether no work is void.
func (w LostWork) Empty() bool { return len(w.Edits)+len(w.Removed)+len(w.Invited) == 0 }

// LostWork returns the work of lost devices that has turned up after their recovery. Only an owner gets any. It updates
// caches, so it must not run concurrently with any other call of d.
func (d *Doc) LostWork() (LostWork, error) { return d.lostWork(rules.Loss{}) }

// LostWorkOf is LostWork for some of the lost devices, without the edits and removals that were void already in an earlier
// version. An owner calls it after Apply, with the heads from before, and passes the edits to
// [Doc.RepeatEdits].
func (d *Doc) LostWorkOf(devices []commit.Author, before ...commit.ID) (LostWork, error) {
	isNamed := func(device commit.Author) bool { return slices.Contains(devices, device) }
	return d.lostWork(rules.Loss{Of: isNamed, Known: d.core.History.Known(before)})
}

func (d *Doc) lostWork(of rules.Loss) (w LostWork, _ error) {
	r := d.core.Rules
	if r.Role(d.core.Author) < commit.Owner {
		return w, nil
	}

	members := r.LostMembers(of)
	w.Invited = devicesOf(members.Invited)
	w.Removed = devicesOf(convert(members.Removals, func(x rules.LostRemoval) authority.Member { return x.Member }))
	w.Removals = convert(members.Removals, func(x rules.LostRemoval) Amendment {
		return Amendment{Grants: x.Again.Grants, Remove: (*Removal)(x.Again.Remove)}
	})

	edits, err := r.LostEdits(of, d.core.Ops)
	w.Edits = d.core.History.Named(edits)
	return w, err
}

// RepeatEdits repeats some edits of [Doc.LostWork]. One that lacks its key takes effect once that arrives. Call Seal until
// it returns the zero Block.
func (d *Doc) RepeatEdits(edits []commit.ID) error {
	return d.editor.Repeat(slices.Sorted(slices.Values(d.core.History.Known(edits))))
}

// ReapplyEdits repeats the edits of [Doc.LostWork], so the content is as if they were valid. Call Seal until it returns
// the zero Block. The error is [ErrLocked] if one of them lacks its key.
func (d *Doc) ReapplyEdits() error {
	w, err := d.LostWork()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(d.core.History.Known(w.Edits), d.core.Rules.IsLocked) {
		return fmt.Errorf("apply lost edits to %s: %w", d.ID(), ErrLocked)
	}
	return d.RepeatEdits(w.Edits)
}
