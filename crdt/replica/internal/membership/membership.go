// Package membership changes the members of a stored document: by invitations (invite.go), tickets (offers.go) and removals
// (remove.go). It also wraps the keys that members lack (supply.go). It asks no peer; package departure fetches the work
// that a removal would void.
//
// Invariant: an amendment reaches the disk together with the new key and the wraps that it calls for.
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ErrInWorkspace means an attempt to change the members of one document of a workspace.
var ErrInWorkspace = errors.New("the document has the members and keepers of its workspace; change them there")

// Amending is a change that amends the membership.
type Amending struct {
	*stored.Change
	Core   *crdt.Doc
	Device commit.Author // this one, even if the recovery key signs
	last   commit.ID     // the latest amendment, or zero
	// removes is set once an amendment has ended a grant.
	removes bool
}

// Amend makes an amendment in a document that has members of its own. After a refusal the state is intact.
func (m *Amending) Amend(a crdt.Amendment) error {
	if err := CheckOwnMembers(m.Core); err != nil {
		return err
	}
	if err := m.Emit(a); err != nil {
		return err
	}
	m.removes = m.removes || a.Remove != nil
	return nil
}

// Emit makes an amendment in any document, and leaves a new key to the next edit.
func (m *Amending) Emit(a crdt.Amendment) error {
	b, head, report, err := m.Core.Amend(m.Key, m.Now, a)
	if err != nil {
		return err
	}
	m.Add(b)
	m.Report.Void = append(m.Report.Void, report.Void...)
	m.Report.Restored = append(m.Report.Restored, report.Restored...)
	m.last = head.ID
	return nil
}

// Change writes the amendments that f makes, with a new key if they remove a member, and with keys for new
// members. It returns the last amendment, or the zero ID.
func Change(ctx context.Context, d *stored.Doc, f func(*Amending) error) (commit.ID, error) {
	turn, err := d.TakeTurn(ctx)
	if err != nil {
		return commit.ID{}, fmt.Errorf("change members of %s: %w", d.ID(), err)
	}
	id, err := changeInTurn(ctx, turn, f)
	turn.End()
	return id, d.ExplainRole(ctx, err)
}

func changeInTurn(ctx context.Context, turn stored.Turn, f func(*Amending) error) (commit.ID, error) {
	d := turn.Doc()
	if !d.Private() { // the roles of version 1 are edits, not amendments
		return commit.ID{}, fmt.Errorf("change members of %s: the document is not private: %w", d.ID(), crdt.ErrVersion)
	}
	if err := d.CheckRemoved(); err != nil {
		return commit.ID{}, err
	}
	var m Amending
	var refused error // the pending edits of others must still be written
	_, err := turn.Write(ctx, func(c *stored.Change) error {
		if err := c.MergeHeads(); err != nil {
			return err
		}
		m = Amending{Change: c, Device: d.Set().Author, Core: c.State.Core}
		refused = f(&m)
		if m.last == (commit.ID{}) {
			return nil
		}
		if m.removes {
			if err := c.Rekey(); err != nil {
				return err
			}
		}
		return c.Supply()
	})
	if err := cmp.Or(err, refused); err != nil {
		return commit.ID{}, err
	}
	return m.last, nil
}

// CheckOwnMembers refuses a change of members in a document that takes them from its workspace.
func CheckOwnMembers(core *crdt.Doc) error {
	if kind, _ := workspace.Of(core); kind == workspace.Document {
		return fmt.Errorf("change members of %s: %w", core.ID(), ErrInWorkspace)
	}
	return nil
}
