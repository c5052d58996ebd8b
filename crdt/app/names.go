package app

import (
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// namesKey is a map in the document's root, from the keys of persons to their names. As content it is encrypted, synced
// and backed up. Go values and changes omit it.
const namesKey = docitem.NamesKey

// SetName sets the name under which all members see one, given by its ID or a device's, such as [App.Device]. A name is
// a label of up to 255 bytes, and proves nothing: every writer can set every name, and so name the readers.
func (d *Doc[T]) SetName(ctx context.Context, member, name string) error {
	members, err := d.Members(ctx)
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == member || slices.Contains(m.Devices, member) })
	switch {
	case err != nil:
	case i < 0:
		err = fmt.Errorf("%w; use an ID from Doc.Members", ErrNotFound)
	case len(name) > replica.NameSizeMax || !utf8.ValidString(name):
		err = fmt.Errorf("%w: a name must be UTF-8 of at most %d bytes", ErrValue, replica.NameSizeMax)
	case members[i].Name != name:
		_, err = d.doc.Update(ctx, func(tx *crdt.Tx) error { tx.Map(namesKey).Set(members[i].ID, name); return nil })
	}
	if err != nil {
		return fmt.Errorf("name member %.80q: %w", member, err)
	}
	return nil
}

// readNames prefers the document's own names to those of its workspace.
func (d *Doc[T]) readNames(ctx context.Context, members []Member) error {
	if w := d.doc.Workspace(); w != nil {
		if err := readNamesIn(ctx, w.Index(), members); err != nil {
			return err
		}
	}
	return readNamesIn(ctx, d.doc, members)
}

// readNamesIn also looks under a member's devices: before it is linked, a device's key is its person's.
func readNamesIn(ctx context.Context, doc *replica.Doc, members []Member) error {
	v, _, err := doc.Get(ctx, namesKey)
	names, _ := v.(map[string]any)
	for i, m := range members {
		for _, key := range append([]string{m.ID}, m.Devices...) {
			if name, ok := names[key].(string); ok && len(name) <= replica.NameSizeMax {
				members[i].Name = name
				break
			}
		}
	}
	return err
}

// withoutNames returns the part of a root that the Go value shows.
func withoutNames(root *docvalue.Node) *docvalue.Node { return root.Carry(namesKey, nil) }

// withNames returns an edited copy of withoutNames(root), with the names of root.
func withNames(draft, root *docvalue.Node) (*docvalue.Node, error) {
	if draft.Get(namesKey) != nil {
		return nil, fmt.Errorf("%w: the key %q is reserved", ErrValue, namesKey)
	}
	return draft.Carry(namesKey, root), nil
}
