package app

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// migrationNameSizeMax is in bytes.
const migrationNameSizeMax = 255

// Migrate is [Doc.Update] for an edit that the document needs once, such as moving data to a new field. It does nothing
// if a migration with this name has run here, or has arrived from another device, or if this device may not write. So
// call it whenever the app opens the document.
//
// Devices that run it while they are out of touch end with the effect of one run, if f depends on nothing but the value.
// That is the run which has read the newer content, and the users' edits of either result are kept.
// New items get their IDs when f has returned; those that f has stored in the document are replaced too. Concurrent
// edits win over the migration, and are not migrated. No undo reverts it.
//
// A migration that runs before the first edit of a workspace's page declares its template. If members create the page
// while apart, [Workspace.Merge] keeps the template once, with everyone's edits of it, and no default replaces an edit.
//
// A run that changes nothing is recorded too, but is no edit: [Doc.ChangedBy] and [Workspace.Watch] ignore it.
func (d *Doc[T]) Migrate(ctx context.Context, name string, f func(*T) error) (Version, error) {
	if f == nil {
		return "", fmt.Errorf("migrate %s: the function is nil", d.doc.ID())
	}
	if name == "" || len(name) > migrationNameSizeMax || !utf8.ValidString(name) {
		return "", fmt.Errorf("migrate %s: %w: a name must be UTF-8 of 1 to %d bytes", d.doc.ID(), ErrValue, migrationNameSizeMax)
	}
	latest, err := d.trees.At(ctx, "")
	if err != nil {
		return "", fmt.Errorf("migrate %s: %w", d.doc.ID(), err)
	}
	if hasMigrated(latest.Root, name) {
		return Version(latest.Version), nil
	}

	mayWrite := false
	v, err := d.trees.Edit(ctx, doctree.Edit{Migration: name, Formats: declared(d.codec.formats), Func: func(root *docvalue.Node) (*docvalue.Node, error) {
		mayWrite = true
		return migrated(d.codec, root, name, f)
	}})
	if errors.Is(err, ErrRole) && !mayWrite {
		return Version(latest.Version), nil // a writer's run will arrive
	}
	return Version(v), err
}

// onlyNames returns an object that has only the names of a root.
func onlyNames(root *docvalue.Node) *docvalue.Node {
	return docvalue.New(docvalue.Object).Carry(namesKey, root)
}

func hasMigrated(root *docvalue.Node, name string) bool {
	return onlyNames(root).Get(namesKey).Get(docitem.MigratedPrefix+name) != nil
}

// migrated returns the edited copy of a root after a migration.
func migrated[T any](c *codec, root *docvalue.Node, name string, f func(*T) error) (*docvalue.Node, error) {
	if hasMigrated(root, name) {
		return root, nil
	}
	draft, err := edited(c, root, f)
	if err != nil {
		return nil, err
	}
	names := onlyNames(root)
	names = names.With(namesKey, names.Get(namesKey).With(docitem.MigratedPrefix+name, docvalue.NewScalar(true)))
	return docvalue.Reproducible(root, draft, name).Carry(namesKey, names), nil
}
