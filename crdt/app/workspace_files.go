package app

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
)

// ErrNoExport means that a folder is not a whole export of a workspace.
var ErrNoExport = pagefiles.ErrMalformed

// CopyIn is [CreateIn] for a document with the content of another: its values, formats, stored cursors and attachments,
// but not its history or members. It fetches the attachments first, and copies nothing if one is unavailable.
func CopyIn[T any](ctx context.Context, w *Workspace, from *Doc[T], name string) (*Doc[T], error) {
	if err := from.fetchAttachments(ctx); err != nil {
		return nil, err
	}
	return openIn[T](ctx, w, func(ctx context.Context, name string) (*replica.Doc, error) {
		return pagefiles.CopyWithCursors(ctx, from.doc, from.app.docs.Author(), func() (*replica.Doc, error) { return w.space.Copy(ctx, from.doc, name) })
	}, name)
}

// Copy is [CopyIn] for a copy outside any workspace, as from [Create]. It has a recovery key of its own.
func Copy[T any](ctx context.Context, from *Doc[T], name string) (*Doc[T], error) {
	if err := from.fetchAttachments(ctx); err != nil {
		return nil, err
	}
	o, secret := from.app.privateOptions()
	doc, err := pagefiles.CopyWithCursors(ctx, from.doc, from.app.docs.Author(), func() (*replica.Doc, error) { return from.doc.ForkPrivate(ctx, name, o) })
	if err != nil {
		return nil, err
	}
	return adopt(ctx, from.app, doc, from.codec, secret, (*Doc[T]).addKeepers)
}

// fetchAttachments fetches the attachments of the latest version. The members of a copy can get them from no other device.
func (d *Doc[T]) fetchAttachments(ctx context.Context) error {
	if err := pagefiles.FetchAttachments(ctx, d.app.node, d.doc); err != nil {
		return fmt.Errorf("copy %s: %w", d.ID(), err)
	}
	return nil
}

// ExportOptions configure [Workspace.Export].
type ExportOptions struct {
	// Partial exports only what this device has. By default Export fetches the rest, and fails if it cannot.
	Partial bool
}

// Export writes all documents as JSON, and their attachments as they are, to a new folder. The files are not encrypted.
// It returns the documents that a partial export lacks, or of which it lacks an attachment.
func (w *Workspace) Export(ctx context.Context, dir string, o ExportOptions) (incomplete []WorkspaceDoc, _ error) {
	extent := pagefiles.Whole
	if o.Partial {
		extent = pagefiles.Partial
	}
	manifest, err := pagefiles.WriteFolder(dir, pagefiles.Export(ctx, w.index.app.node, w.space, extent))
	for _, m := range manifest.Missing {
		if n := len(incomplete); n == 0 || incomplete[n-1].ID != m.ID {
			incomplete = append(incomplete, WorkspaceDoc{ID: m.ID, Name: m.Name})
		}
	}
	return incomplete, err
}

// Import adds the documents in a folder from [Workspace.Export], and returns them. They get new IDs, which replace the
// old ones in their content. One whose name is taken gets a number, as in "plan (2)".
//
// It changes nothing if a file is invalid ([ErrNoExport]), or if all names are taken, as in a repeated import ([ErrName]).
func (w *Workspace) Import(ctx context.Context, dir string) ([]WorkspaceDoc, error) {
	a := w.index.app
	created, err := pagefiles.Import(ctx, a.node, w.space, a.docs.Author(), pagefiles.ReadFolder(dir))
	return workspaceDocsOf(created), err
}
