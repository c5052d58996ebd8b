package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Hooks is all that a document knows of the layers above it.
type Hooks interface {
	Listener
	Limits
	// Complete may add commits to a change that has applied some from elsewhere, before it is written. The document is
	// locked. An error does not fail the change.
	Complete(c *Change) error
}

// Listener hears of a document's changes once they are on disk.
type Listener interface {
	// NoteLog hears of a state that was just loaded or written, before any peer does. amended means that its members may
	// have changed. The document is locked.
	NoteLog(s *State, amended bool)
	// NoteWritten follows NoteLog after a write. heads is nil if the state was dropped meanwhile. The document is locked.
	NoteWritten(c *Change, heads []crdt.Head)
	// NoteReceived follows NoteWritten if the change has applied commits made elsewhere.
	NoteReceived(ctx context.Context, turn Turn, from peer.ID, c *Change)
}

// Limits knows the reasons to refuse commits that the document itself does not show.
type Limits interface {
	// Charge fails if a quota has no room for this many bytes from a peer. A size of 0 asks whether a pull is worthwhile.
	Charge(from peer.ID, size uint64) error
	// RemovedBy returns the device that has removed this one, if a member has proven that.
	RemovedBy() (by commit.Author, ok bool)
	// CopyCommand returns the command with which a removed device saves the readable content.
	CopyCommand() string
	// Explain adds the likely cause and a remedy to a crdt.ErrRole or crdt.ErrLocked.
	Explain(ctx context.Context, err error) error
}

// Charge is [Limits.Charge].
func (d *Doc) Charge(from peer.ID, size uint64) error { return d.hooks.Charge(from, size) }

// Removed is [Limits.RemovedBy] for a document that is still open.
func (d *Doc) Removed() (by commit.Author, ok bool) {
	if d.Alive() != nil {
		return by, false
	}
	return d.hooks.RemovedBy()
}

// ErrRemoved accompanies [crdt.ErrRole] on a device that was removed from a private document.
var ErrRemoved = errors.New("this device was removed from the document")

// CheckRemoved fails once a member has proven this device's removal. The local copy still shows the role, but this
// device's commits reach no member.
func (d *Doc) CheckRemoved() error {
	if _, removed := d.Removed(); removed {
		return d.RemovedError(fmt.Errorf("document %s: %w", d.id, crdt.ErrRole))
	}
	return nil
}

// RemovedError adds ErrRemoved and a remedy to an error.
func (d *Doc) RemovedError(err error) error {
	return fmt.Errorf("%w: %w; ask a manager for a new invitation, or copy what is readable: %s", err, ErrRemoved, d.hooks.CopyCommand())
}

// ExplainRole adds the likely cause and a remedy to an error for lack of a role or a key.
func (d *Doc) ExplainRole(ctx context.Context, err error) error {
	if !errors.Is(err, crdt.ErrRole) && !errors.Is(err, crdt.ErrLocked) {
		return err
	}
	return d.hooks.Explain(ctx, err)
}
