package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// Errors of workspaces.
var (
	// ErrHeld means that a document of a workspace takes no edits for now, since a removed member might read them.
	// [Workspace.Pending] says what it needs.
	ErrHeld = workspace.ErrHeld

	// ErrHasDocs means an attempt to forget only the index of a workspace.
	ErrHasDocs = errors.New("it is a workspace, whose documents would stay readable; forget it as a workspace")
	// ErrNoWorkspace means that a document is not a workspace.
	ErrNoWorkspace = errors.New("not a workspace")
)

// Workspace is a set of private documents with the same members, keepers and recovery key: those of one more document,
// its [Workspace.Index]. While Run runs, each member fetches all of them, and passes changes of the index's members on
// to them. It is safe for concurrent use.
type Workspace struct {
	index *Doc
	inner *spaces.Workspace
}

// exportWorkspace returns the one Workspace that stands for another. It is nil for nil, and for a forgotten one.
func (r *Replica) exportWorkspace(inner *spaces.Workspace) *Workspace {
	if inner == nil {
		return nil
	}
	index := r.private.byID(inner.Index().ID())
	if index == nil || index.place != inner.Index() {
		return nil
	}
	index.workspace.CompareAndSwap(nil, &Workspace{index.Doc, inner})
	return index.workspace.Load()
}

// exportDoc returns the Doc of a stored document, which may be nil, with the error that has come with it.
func (r *Replica) exportDoc(doc *stored.Doc, err error) (*Doc, error) {
	if doc == nil {
		return nil, err
	}
	d, gone := r.Lookup(doc.ID())
	return d, cmp.Or(err, gone)
}

// CreateWorkspace creates a workspace, which this device owns. The name is local, like a document's, and may be "".
// Its owners own the documents that members create, as after [Workspace.OwnNewDocs].
func (r *Replica) CreateWorkspace(ctx context.Context, name string, o PrivateOptions) (*Workspace, error) {
	w, err := r.createIndex(ctx, name, o)
	if err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx) // the workspace exists, and must not stay without the notice
	if err := w.OwnNewDocs(ctx); err != nil {
		return nil, errors.Join(err, w.Forget(ctx))
	}
	return w, nil
}

// createIndex creates a workspace whose index has only its first commit.
func (r *Replica) createIndex(ctx context.Context, name string, o PrivateOptions) (*Workspace, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	b, head, err := workspace.CreateIndex(r.o.Key, r.privateGenesis(o))
	if err != nil {
		return nil, err
	}
	if _, _, err := r.ensure(ctx, head.ID, name, store.History{Private: true, Blocks: []block.Block{b}, Heads: []crdt.Head{head}}); err != nil {
		return nil, err
	}

	w, err := r.Workspace(context.WithoutCancel(ctx), head.ID.String())
	if err != nil {
		return nil, err
	}
	w.inner.NoteNew()
	return w, nil
}

// Workspace returns a workspace of this device by the name or ID of its index, which [Replica.Join] brings here. The
// error is [ErrUnknown] if there is no such document, and [ErrNoWorkspace] if it is no index.
func (r *Replica) Workspace(ctx context.Context, nameOrID string) (*Workspace, error) {
	d, _, err := r.find(nameOrID)
	switch {
	case d != nil:
		err = cmp.Or(ctx.Err(), d.stored.Touch(ctx))
	case err == nil, errors.Is(err, ErrUnknown):
		err = ErrUnknown
	}
	if err != nil {
		return nil, fmt.Errorf("open workspace %q: %w", HideTickets(nameOrID), err)
	}
	w := r.exportWorkspace(d.place.Indexed())
	if w == nil {
		return nil, fmt.Errorf("open workspace %q: it is a document, %w", nameOrID, ErrNoWorkspace)
	}
	return w, nil
}

// Workspaces returns the workspaces of this device, sorted by name and ID, without those that it only keeps.
func (r *Replica) Workspaces(ctx context.Context) (list []*Workspace, _ error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	for _, d := range r.private.only(r.Docs()) {
		_, _ = d.mesh.ReadCircle(ctx) // loads a document that is new here, as after a restore; a damaged one is omitted
		if w := r.exportWorkspace(d.place.Indexed()); w != nil && !d.IsKeeper() {
			list = append(list, w)
		}
	}
	return list, ctx.Err()
}

// IsWorkspace reports whether the document is the index of a workspace.
func (d *Doc) IsWorkspace() bool { return d.place.Indexed() != nil }

// Index returns the document that stands for the workspace. Its ID, name, tickets, roles and keepers are the
// workspace's, and [Replica.Recover] takes it. An edit of the keys that hold the list fails with [crdt.ErrReserved].
func (w *Workspace) Index() *Doc {
	if w.index == nil { // a zero Workspace
		return new(Doc)
	}
	return w.index
}

// WorkspaceDoc names a document of a workspace by its ID and its Name, which is the same for all members and may be "".
type WorkspaceDoc = spaces.WorkspaceDoc

// Docs returns the workspace's documents, sorted by name and ID, without deleted ones. Some may not have arrived yet.
func (w *Workspace) Docs(ctx context.Context) (list []WorkspaceDoc, err error) {
	return w.inner.Docs(ctx)
}

// Create adds a document, which all members get. It needs the write role, and no network. The name may be ""; the error
// is [ErrName] if it is taken. The workspace's owners own it, but see [Workspace.OwnNewDocs].
func (w *Workspace) Create(ctx context.Context, name string) (d *Doc, err error) {
	created, err := w.inner.Create(ctx, name)
	if err != nil {
		return nil, err
	}
	return w.index.replica.Lookup(created.ID())
}

// Rename gives a document, given by its name or ID, another name for all members.
func (w *Workspace) Rename(ctx context.Context, nameOrID, name string) error {
	return w.inner.Rename(ctx, nameOrID, name)
}

// Open returns a document by its name or ID, and fetches it if need be. Of several with one name, all members get the
// same. The error is [ErrUnknown] if the workspace has no such document, and [ErrUnreachable] if no member or keeper
// has begun to send it within five seconds, or if the senders are lost. Without a sync of the list, ErrUnknown comes with
// [ErrOffline] or ErrUnreachable. A document in the trash opens only by its ID.
func (w *Workspace) Open(ctx context.Context, nameOrID string) (d *Doc, err error) {
	return w.Index().replica.exportDoc(w.inner.Open(ctx, nameOrID))
}

// workspaceFor returns the workspace in which Replica.Open finds a document, or nil, and its name or ID there.
func (r *Replica) workspaceFor(ctx context.Context, nameOrID string) (*spaces.Workspace, string) {
	if index, name, ok := strings.Cut(nameOrID, "/"); ok {
		w, err := r.Workspace(ctx, index)
		if err != nil {
			return nil, ""
		}
		return w.inner, name
	}
	d, id, err := r.find(nameOrID)
	isHere := d != nil && !d.place.IsArriving()
	if err != nil || isHere {
		return nil, ""
	}
	return r.spaces.Listing(ctx, id), id.String()
}

// Unlist gives up a document that is listed but not here, as when only a removed member had it. It returns to the list if
// a writer has it after all. The error is [ErrName] for a document that is here.
func (w *Workspace) Unlist(ctx context.Context, nameOrID string) error {
	return w.inner.Unlist(ctx, nameOrID)
}

// Watch yields each document that arrives or whose content changes, until ctx ends. The ID of the index stands for a change of
// the list or of the members, and comes once at the start. A slow consumer gets a document once for several changes.
func (w *Workspace) Watch(ctx context.Context) iter.Seq2[WorkspaceDoc, error] {
	return func(yield func(WorkspaceDoc, error) bool) {
		if err := w.Index().stored.Alive(); err != nil {
			yield(WorkspaceDoc{}, err)
			return
		}
		w.inner.Watch(ctx)(yield)
	}
}

// WaitKept is [Doc.WaitKept] for the index and all documents that are here.
func (w *Workspace) WaitKept(ctx context.Context) error {
	return w.inner.Call(ctx, "store", func(ctx context.Context, _ *workspace.Listing) error {
		if err := w.index.WaitKept(ctx); err != nil {
			return err
		}
		return w.inner.ForUnkept(ctx, func(doc *spaces.Doc) error { return w.waitKept(ctx, doc) })
	})
}

func (w *Workspace) waitKept(ctx context.Context, doc *spaces.Doc) error {
	d, err := w.index.replica.Lookup(doc.ID())
	if err != nil {
		return err
	}
	return d.WaitKept(ctx)
}

// Forget deletes the workspace and its documents from this device, as [Replica.Forget] does. The device stays a member.
func (w *Workspace) Forget(ctx context.Context) error {
	return w.inner.Forget(ctx)
}
