package crdt

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// ErrMember means that a removal names no member.
var ErrMember = rules.ErrMember

// Amendment is a change of a private document's membership. A demotion removes a device and grants it the lower role.
type Amendment struct {
	Grants []commit.Grant
	// Remove names a device, or a person, whose grants end. Each must have a lower role than the author.
	Remove *Removal
}

// Removal is the target of an Amendment.
type Removal struct {
	Device commit.Author
	Person commit.Person // all devices of this person, instead of Device
	// Cut is the version up to which the target's edits and invitations stay valid. By default it is all that this
	// replica shows. An earlier one undoes the work of a stolen device. A manager's cut is raised to the horizon in
	// effect. An earlier cut by an owner or the recovery key cancels the horizon, and needs a replica that has not
	// compacted.
	Cut []commit.ID
}

// Device is a member of a private document.
type Device struct {
	commit.Grant
	By commit.Author // the device that invited it
}

// Amend changes the membership of a private document. The report lists the commits whose effect has changed.
// Afterwards call Rekey, which shuts removed members out, and then Supply, which lets new ones in.
//
// Edits must be sealed. The error is [ErrRole] if the author may not make the change, [ErrLocked] if a cut names a
// locked commit. A document of version 1 has [Tx.Grant], and gives [ErrVersion] for all but the removal of a device. There a
// cut discards only [LateWork], and the error is the same if it leaves out any other edit.
func (d *Doc) Amend(key ed25519.PrivateKey, wall uint64, change Amendment) (block.Block, Head, Report, error) {
	b, head, report, err := d.editor.Amend(key, wall, rules.Amendment{Grants: change.Grants, Remove: (*rules.Removal)(change.Remove)})
	return b, Head(head), reportOf(report), err
}

// Devices returns the members of a private document, sorted. The recovery key and keepers are among them.
func (d *Doc) Devices() []Device { return devicesOf(d.core.Rules.Devices()) }

// Amendments returns the commits that have changed a private document's membership, parents first. They prove every
// role to a replica that lacks them: see RoleWith.
func (d *Doc) Amendments() []block.Block {
	roster := d.core.Rules.Roster()
	list := slices.Grow([]block.Block(nil), roster.Len())
	for i := range roster.Len() {
		list = append(list, roster.Entry(i).Block)
	}
	return list
}

// AmendmentCount returns the number of Amendments. The members change only when it does.
func (d *Doc) AmendmentCount() int { return d.core.Rules.Roster().Len() }

// LatestAmendments returns the amendments of a private document that no other follows, sorted. Unlike heads they
// outlast compaction, so a ticket names them to rule out a base that was made on an older membership.
func (d *Doc) LatestAmendments() []commit.ID {
	roster := d.core.Rules.Roster()
	return roster.Latest(roster.All())
}

// HasAmendment reports whether an amendment was applied, or came with the base.
func (d *Doc) HasAmendment(id commit.ID) bool { return d.core.Rules.Roster().Has(id) }

// RoleWith returns the role that a device would have if the replica also had these amendments, given parents first.
// It verifies them, and changes nothing.
func (d *Doc) RoleWith(device commit.Author, amendments []block.Block) (commit.Role, error) {
	roster := d.core.Rules.Roster().Clone()
	for _, b := range amendments {
		if err := roster.Prove(d.ID(), b); err != nil {
			return commit.None, fmt.Errorf("verify membership of %s: %w: %w", d.ID(), ErrInvalid, err)
		}
	}
	return roster.View(roster.All()).Role(device), nil
}

// RemovalProof returns the amendments that show a former member its removal, parents first: its grants, the revocations
// that end them, and their ancestors. They reveal nothing that follows the removal. The result is nil for a member, and
// for a device that never was one.
func (d *Doc) RemovalProof(device commit.Author) []block.Block {
	return d.core.Rules.RemovalProof(device)
}
