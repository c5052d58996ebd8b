package control

import (
	"context"
	"fmt"
	"io"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
)

// ImportedDocs lists the documents that ImportWorkspace has created.
type ImportedDocs struct {
	Docs []WorkspaceDoc `json:"docs"`
}

// ExportedDocs describes the folder that ExportWorkspace has written.
type ExportedDocs struct {
	Docs        int `json:"docs"`
	Attachments int `json:"attachments"`
	// Missing lists what a partial export lacks.
	Missing []MissingPart `json:"missing,omitempty"`
}

// MissingPart is a document, or one of its attachments, that was not on the node.
type MissingPart struct {
	WorkspaceDoc
	Attachment string `json:"attachment,omitempty"` // its root
}

// CopyToWorkspace adds a document to a workspace, with the values, formats and attachments of another. It fetches those
// attachments first.
func (c *Client) CopyToWorkspace(ctx context.Context, doc, workspace, name string) (WorkspaceDoc, error) {
	return post[WorkspaceDoc](ctx, c, "workspace/copy", url.Values{"doc": {doc}, "workspace": {workspace}, "name": {name}})
}

// CopyDoc is CopyToWorkspace for a private document outside any workspace. recoveryCard is as in CreatePrivateDoc.
func (c *Client) CopyDoc(ctx context.Context, doc, name, recoveryCard string) (PrivateDoc, error) {
	return c.postPrivate(ctx, "doc/copy", url.Values{"doc": {doc}, "name": {name}}, recoveryCard)
}

// ExportWorkspace writes the documents and attachments of a workspace as plain files to a new folder. Unless the export
// is partial, the node fetches what it lacks, and nothing is written if it cannot.
func (c *Client) ExportWorkspace(ctx context.Context, workspace, dir string, partial bool) (ExportedDocs, error) {
	query := url.Values{"workspace": {workspace}}
	setFlag(query, "partial", partial)
	archive, err := c.data(ctx, "workspace/export", query)
	if err != nil {
		return ExportedDocs{}, err
	}
	defer archive.Close()

	manifest, err := pagefiles.WriteFolder(dir, pagefiles.ReadTar(archive))
	missing := convert(manifest.Missing, func(m pagefiles.Missing) MissingPart {
		return MissingPart{WorkspaceDoc{ID: m.ID, Name: m.Name}, m.Attachment}
	})
	return ExportedDocs{len(manifest.Pages), len(manifest.Attachments), missing}, err
}

// ImportWorkspace adds the documents in a folder from ExportWorkspace to a workspace.
func (c *Client) ImportWorkspace(ctx context.Context, workspace, dir string) (imported ImportedDocs, err error) {
	archive := &body{write: func(w io.Writer) error { return pagefiles.WriteTar(w, pagefiles.ReadFolder(dir)) }}
	err = c.upload(ctx, "workspace/import", url.Values{"workspace": {workspace}}, archive, "application/x-tar", nil, &imported)
	return imported, err
}

// refuseWorkspace fails for an action that, given a workspace, would reach only its index.
func refuseWorkspace(r *request, d *replica.Doc, action string) error {
	if !d.IsWorkspace() {
		return nil
	}
	return &Error{Code: CodeUsage, Message: fmt.Sprintf("%s %s: it is a workspace", action, r.text("doc")),
		Hint: "name one of its documents as WORKSPACE/NAME; to fetch and copy all: p2pnode workspace export"}
}

// openForCopy opens the request's document, and fetches the attachments that the members of a copy could get nowhere else.
func (s *server) openForCopy(ctx context.Context, r *request) (*replica.Doc, error) {
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := refuseWorkspace(r, d, "copy"); err != nil {
		return nil, err
	}
	if err := pagefiles.FetchAttachments(ctx, s.node, d); err != nil {
		return nil, fmt.Errorf("copy %s: %w", r.text("doc"), err)
	}
	return d, nil
}

func (s *server) workspaceCopy(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	from, err := s.openForCopy(ctx, r)
	if err != nil {
		return nil, err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	d, err := pagefiles.CopyWithCursors(ctx, from, docs.Author(), func() (*replica.Doc, error) { return w.Copy(ctx, from, r.text("name")) })
	if err != nil {
		return nil, err
	}
	return WorkspaceDoc{ID: d.ID().String(), Name: r.text("name")}, nil
}

func (s *server) docCopy(ctx context.Context, r *request) (any, error) {
	return s.newPrivate(ctx, r, func(docs *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		from, err := s.openForCopy(ctx, r)
		if err != nil {
			return nil, err
		}
		return pagefiles.CopyWithCursors(ctx, from, docs.Author(), func() (*replica.Doc, error) { return from.ForkPrivate(ctx, r.text("name"), o) })
	})
}

// workspaceExport answers with a tar of the plain files.
func (s *server) workspaceExport(ctx context.Context, r *request, out *dataWriter) error {
	extent := pagefiles.Whole
	if r.flag("partial") {
		extent = pagefiles.Partial
	}
	_, err := s.onWorkspace(func(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
		return nil, pagefiles.WriteTar(out, pagefiles.Export(ctx, s.node, w, extent))
	})(ctx, r)
	return err
}

// workspaceImport reads such a tar from the body.
func (s *server) workspaceImport(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	created, err := pagefiles.Import(ctx, s.node, w, docs.Author(), pagefiles.ReadTar(r.http.Body))
	return ImportedDocs{convert(created, workspaceDocOf)}, err
}
