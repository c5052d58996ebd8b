package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// LostWork is the work of lost devices that a recovery without a cut has voided, and that no owner has applied again.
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
	w.Edits = d.core.History.Named(edits.Pending)
	return w, err
}

// ReapplyEdits makes the edits of [Doc.LostWork] again, as this author's, so the content is as if they were valid. Seal
// as for Undo. The error is [ErrLocked] if one of them lacks its key.
func (d *Doc) ReapplyEdits() error { return d.undos.ReapplyEdits() }
