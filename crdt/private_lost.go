package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// LostWork is the work of lost devices that a recovery without a cut has voided, and that nobody has repeated.
type LostWork struct {
	Edits []commit.ID // parents first
	// Removed lists the members that a lost device had removed or demoted, and that have their roles back.
	Removed []Device
	// Removals repeat those changes, with their original cuts.
	Removals []Amendment
	// Invited lists the void invitations and promotions.
	Invited []Device
}

// Empty reports whether no work is void.
func (w LostWork) Empty() bool { return len(w.Edits)+len(w.Removed)+len(w.Invited) == 0 }

// LostWork returns the work of lost devices that has turned up after their recovery. Only an owner gets any. It updates
// caches, so it must not run concurrently with any other call of d.
func (d *Doc) LostWork() (w LostWork, err error) {
	members := d.core.Rules.LostMembers()
	w.Removed = devicesOf(members.Removed)
	w.Invited = devicesOf(members.Invited)
	w.Removals = convert(members.Removals, func(a rules.Amendment) Amendment {
		return Amendment{Grants: a.Grants, Remove: (*Removal)(a.Remove)}
	})

	edits, err := d.core.Rules.LostEdits(d.core.Ops)
	w.Edits = d.core.History.Named(edits)
	return w, err
}

// ReapplyEdits repeats the edits of [Doc.LostWork], so the content is as if they were valid. Call Seal until it returns
// the zero Block. The error is [ErrLocked] if one of them lacks its key.
func (d *Doc) ReapplyEdits() error {
	edits, err := d.core.Rules.LostEdits(d.core.Ops)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(edits, d.core.Rules.IsLocked) {
		return fmt.Errorf("apply lost edits to %s: %w", d.ID(), ErrLocked)
	}
	return d.editor.Repeat(edits)
}
