package app

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Errors of workspaces.
var (
	// ErrHeld means that a document takes no edits until a change of members has reached it: see [Workspace.Pending].
	ErrHeld = replica.ErrHeld
	// ErrInWorkspace means an attempt to change the members or keepers of one document of a workspace.
	ErrInWorkspace = replica.ErrInWorkspace
	// ErrNoWorkspace means that a name, ID or ticket is that of a single document.
	ErrNoWorkspace = replica.ErrNoWorkspace
	// ErrHasDocs means that [App.Forget] was given a workspace: use [Workspace.Forget].
	ErrHasDocs = replica.ErrHasDocs
	// ErrUnreachable means that no member or keeper has answered.
	ErrUnreachable = replica.ErrUnreachable
	// ErrNoWriter means that a reader has not left a workspace, since only a writer can take its request to be removed.
	ErrNoWriter = replica.ErrNoWriter
)

// Workspace is a set of documents with the same members, keepers and recovery key. [CreateIn] adds a document, and
// [LoadIn] opens one. Every member gets all of them in the background. It is safe for concurrent use.
type Workspace struct {
	space *replica.Workspace
	index *Doc[struct{}] // for its members; it has no content, since space keeps the list
}

// CreateWorkspace creates a workspace, which this device owns. The name is local, and may be "". Options.Recovery and
// Options.Keepers apply as they do to a document.
func (a *App) CreateWorkspace(ctx context.Context, name string) (*Workspace, error) {
	o, secret := a.privateOptions()
	space, err := a.docs.CreateWorkspace(ctx, name, o)
	if err != nil {
		return nil, err
	}
	w, err := a.Workspace(ctx, space.Index().ID().String())
	if err == nil {
		w.index.recovery, err = secret, w.index.addKeepers(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, space.Forget(context.WithoutCancel(ctx)))
	}
	return w, nil
}

// Workspace opens a workspace of this device by its name or ID. The error is [ErrUnknown] if there is none.
func (a *App) Workspace(ctx context.Context, nameOrID string) (*Workspace, error) {
	space, err := a.docs.Workspace(ctx, nameOrID)
	if err != nil {
		return nil, err
	}
	trees, err := doctree.OpenVersions(ctx, space.Index())
	if err != nil {
		return nil, err
	}
	return &Workspace{space, &Doc[struct{}]{app: a, doc: space.Index(), trees: trees}}, nil
}

// Workspaces returns the names of this device's workspaces, or the ID of one without a name.
func (a *App) Workspaces(ctx context.Context) (names []string, err error) {
	list, err := a.docs.Workspaces(ctx)
	for _, w := range list {
		names = append(names, cmp.Or(w.Index().Name(), w.Index().ID().String()))
	}
	return names, err
}

// JoinWorkspace is [Join] for a ticket from [Workspace.Invite] or [Workspace.InviteCard]. It returns once the list of
// documents is here. With the ticket of a single document, it joins that and returns [ErrNoWorkspace].
func (a *App) JoinWorkspace(ctx context.Context, ticket, name string) (*Workspace, error) {
	index, err := Join[struct{}](ctx, a, ticket, name)
	if err != nil {
		return nil, err
	}
	index.Close()
	return a.Workspace(ctx, index.ID())
}

// RecoverWorkspace is [Recover] for a workspace with all its documents. [Workspace.Pending] lists those that it could not
// fetch.
func (a *App) RecoverWorkspace(ctx context.Context, key, workspace string, o RecoverOptions) (*Workspace, Recovery, error) {
	index, recovery, err := Recover[struct{}](ctx, a, key, workspace, o)
	if err != nil {
		return nil, recovery, err
	}
	index.Close()
	w, err := a.Workspace(ctx, index.ID())
	return w, recovery, err
}

// LostWork is like [Doc.LostWork], for the members, the list and all documents.
func (w *Workspace) LostWork(ctx context.Context) (LostWork, error) { return w.index.LostWork(ctx) }

// Reapply is like [Doc.Reapply], for all of [Workspace.LostWork]. With the key it also fetches the documents that the
// recovery has missed.
func (w *Workspace) Reapply(ctx context.Context, key string) (LostWork, error) {
	return w.index.Reapply(ctx, key)
}

// CreateIn creates a document in a workspace. It needs the role Write, and works offline. The name is the same for all
// members, and may be ""; the error is [ErrName] if it is taken.
func CreateIn[T any](ctx context.Context, w *Workspace, name string) (*Doc[T], error) {
	c, err := compileRoot[T](w.index.app)
	if err != nil {
		return nil, err
	}
	doc, err := w.space.CreateWith(ctx, name, func(tx *crdt.Tx, heads []commit.ID) error {
		empty := docvalue.New(docvalue.Object)
		return docvalue.Edit{Version: heads, Base: empty, Draft: c.firstRoot(), Now: empty}.Write(tx)
	})
	if err != nil {
		return nil, err
	}
	return open[T](ctx, w.index.app, doc, c)
}

// LoadIn opens a document of a workspace by its name or ID, and fetches it if need be. So a link is just [Doc.ID]. The
// error is [ErrUnknown] if the workspace has no such document, and [ErrUnreachable] or [ErrOffline] if it cannot be
// fetched now. One of these accompanies ErrUnknown if no member could be asked for the latest list. See also [Typed].
func LoadIn[T any](ctx context.Context, w *Workspace, nameOrID string) (*Doc[T], error) {
	return openIn[T](ctx, w, w.space.Open, nameOrID)
}

func openIn[T any](ctx context.Context, w *Workspace, get func(context.Context, string) (*replica.Doc, error), name string) (*Doc[T], error) {
	c, err := compileRoot[T](w.index.app)
	if err != nil {
		return nil, err
	}
	doc, err := get(ctx, name)
	if err != nil {
		return nil, err
	}
	return open[T](ctx, w.index.app, doc, c)
}

// Close frees the Workspace's memory. Its documents stay open, and go on syncing.
func (w *Workspace) Close() { w.index.Close() }

// ID returns the workspace's ID, which is the same on all devices.
func (w *Workspace) ID() string { return w.index.ID() }

// RecoveryKey is like [Doc.RecoveryKey]. The owner also needs it to remove a member who owns a document. Anyone
// with a copy can read all documents, future ones too, and take the workspace over.
func (w *Workspace) RecoveryKey() string { return w.index.recovery }

// Replica returns the stored workspace, for everything that this package omits.
func (w *Workspace) Replica() *replica.Workspace { return w.space }

// WorkspaceDoc names a document of a workspace.
type WorkspaceDoc struct {
	ID   string
	Name string // may be ""
}

func workspaceDocOf(d replica.WorkspaceDoc) WorkspaceDoc { return WorkspaceDoc{d.ID.String(), d.Name} }

// Docs returns the documents, sorted by name and ID. Members that were apart may have given one name to several.
func (w *Workspace) Docs(ctx context.Context) (docs []WorkspaceDoc, err error) {
	list, err := w.space.Docs(ctx)
	return workspaceDocsOf(list), err
}

func workspaceDocsOf(list []replica.WorkspaceDoc) (docs []WorkspaceDoc) {
	for _, d := range list {
		docs = append(docs, workspaceDocOf(d))
	}
	return docs
}

// Watch yields each document that is created, arrives or changes, open or not, until ctx ends. The workspace's own ID
// stands for a change of Docs or Members, and comes once at the start. A slow consumer gets a document once for several
// changes. Watch tells only of the time in which it runs: [Workspace.Changes] also has the earlier changes.
func (w *Workspace) Watch(ctx context.Context) iter.Seq2[WorkspaceDoc, error] {
	return func(yield func(WorkspaceDoc, error) bool) {
		for d, err := range w.space.Watch(ctx) {
			if !yield(workspaceDocOf(d), err) {
				return
			}
		}
	}
}

// Rename gives a document another name, for all members.
func (w *Workspace) Rename(ctx context.Context, nameOrID, name string) error {
	return w.space.Rename(ctx, nameOrID, name)
}

// Unlist gives up a document that is listed but lost, as when only a removed member had it.
func (w *Workspace) Unlist(ctx context.Context, nameOrID string) error {
	return w.space.Unlist(ctx, nameOrID)
}

// WaitKept waits until a keeper has the list, and all documents and attachments that this device has.
func (w *Workspace) WaitKept(ctx context.Context) error { return w.space.WaitKept(ctx) }

// Forget deletes the workspace and its documents from this device, with any edits that no other has received.
func (w *Workspace) Forget(ctx context.Context) error { return w.space.Forget(ctx) }

// ForgetIfSent is [Workspace.Forget] on the terms of [App.ForgetIfSent].
func (w *Workspace) ForgetIfSent(ctx context.Context) error { return w.space.ForgetIfSent(ctx) }
