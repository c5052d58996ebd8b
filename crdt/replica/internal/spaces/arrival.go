package spaces

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A document comes in sections, each of which is a valid version, and this device's role is in one of the first. So only a
// record tells a part from the whole. The document is created with that record, and arrives when a pull from a device that
// has the whole reaches its end. Until then it is pending, does not open, and is offered to nobody.

// NoteArriving marks a document that has that record.
func (d *Doc) NoteArriving() { d.arriving.Store(true) }

// IsArriving reports whether the first fetch of a document has yet to end.
func (d *Doc) IsArriving() bool { return d != nil && d.arriving.Load() }

// SetArrived ends that.
func (d *Doc) SetArrived(ctx context.Context) error {
	if !d.IsArriving() {
		return nil
	}
	if err := d.set.Store.SetArrived(context.WithoutCancel(ctx), d.id); err != nil {
		return err
	}
	d.arriving.Store(false)
	d.spaces.notePresence(d.id)
	if sp := d.space.Load(); sp != nil {
		sp.announce(d.id)
	}
	return nil
}

// isWhole reports whether the document has arrived, and this device's role in it too.
func (d *Doc) isWhole() bool { return d.granted.Load() && !d.IsArriving() }

// isArriving is IsArriving for a document of the space, which may be nil.
func (sp *space) isArriving(id commit.ID) bool { return sp != nil && sp.doc(id).IsArriving() }
