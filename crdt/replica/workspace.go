package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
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
	index *privateDoc
	space *space
}

// CreateWorkspace creates a workspace, which this device owns. The name is local, like a document's, and may be "".
// Removing a member who has created a document takes the recovery key.
func (r *Replica) CreateWorkspace(ctx context.Context, name string, o PrivateOptions) (*Workspace, error) {
	if err := r.set.Alive(); err != nil {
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
	w.space.searched.Store(true) // no stored document can name an index that is new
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
	w := d.indexed()
	if w == nil {
		return nil, fmt.Errorf("open workspace %q: it is a document, %w", nameOrID, ErrNoWorkspace)
	}
	return w, nil
}

// Workspaces returns the workspaces of this device, sorted by name and ID, without those that it only keeps.
func (r *Replica) Workspaces(ctx context.Context) (list []*Workspace, _ error) {
	if err := r.set.Alive(); err != nil {
		return nil, err
	}
	for _, d := range r.private.only(r.Docs()) {
		_, _ = d.mesh.ReadCircle(ctx) // loads a document that is new here, as after a restore; a damaged one is omitted
		if w := d.indexed(); w != nil && !d.IsKeeper() {
			list = append(list, w)
		}
	}
	return list, ctx.Err()
}

// IsWorkspace reports whether the document is the index of a workspace.
func (d *Doc) IsWorkspace() bool { return d.indexed() != nil }

// Index returns the document that stands for the workspace. Its ID, name, tickets, roles and keepers are the
// workspace's, and [Replica.Recover] takes it. An edit of its keys "docs" and "kept" fails with [crdt.ErrReserved].
func (w *Workspace) Index() *Doc {
	if w.index == nil { // a zero Workspace
		return new(Doc)
	}
	return w.index.Doc
}

// call runs f with the listing as a call that Close cancels, and names the action in its error.
func (w *Workspace) call(ctx context.Context, action string, f func(context.Context, *workspace.Listing) error) error {
	index := w.Index()
	err := index.stored.WhileOpen(ctx, func(ctx context.Context) error {
		l, err := w.listing(ctx)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		return f(ctx, l)
	})
	if err != nil {
		return fmt.Errorf("%s workspace %s: %w", HideTickets(action), cmp.Or(index.name, index.id.String()), err)
	}
	return nil
}

// listing returns the content of the index.
func (w *Workspace) listing(ctx context.Context) (*workspace.Listing, error) {
	return stored.Query(ctx, &w.index.stored, listingOf)
}

func listingOf(s *stored.State) *workspace.Listing {
	if inSpace(s).listing == nil {
		inSpace(s).listing = workspace.ListingOf(s.Core)
	}
	return inSpace(s).listing
}

// WorkspaceDoc names a document of a workspace.
type WorkspaceDoc struct {
	ID   commit.ID
	Name string // the same for all members; may be ""
}

// entryOf drops a name that Create would refuse, since any writer can enter one.
func entryOf(l *workspace.Listing, id commit.ID) WorkspaceDoc {
	if name := l.Names[id]; checkName(name) == nil {
		return WorkspaceDoc{id, name}
	}
	return WorkspaceDoc{ID: id}
}

func (a WorkspaceDoc) compare(b WorkspaceDoc) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID))
}

// Docs returns the workspace's documents, sorted by name and ID. Some may not have arrived yet.
func (w *Workspace) Docs(ctx context.Context) (list []WorkspaceDoc, err error) {
	err = w.call(ctx, "list", func(_ context.Context, l *workspace.Listing) error {
		for id := range l.Names {
			if !w.space.isForeign(id) {
				list = append(list, entryOf(l, id))
			}
		}
		return nil
	})
	slices.SortFunc(list, WorkspaceDoc.compare)
	return list, err
}

// Create adds a document, which all members get. It needs the write role, and no network. The name may be ""; the error
// is [ErrName] if it is taken. This device owns the document.
func (w *Workspace) Create(ctx context.Context, name string) (d *Doc, err error) {
	err = w.withName(ctx, fmt.Sprintf("create %q in", name), name, func(ctx context.Context, _ *workspace.Listing) error {
		r := w.index.replica
		blocks, head, err := w.space.team.Load().Create(r.o.Key, uint64(time.Now().UnixMilli()))
		if err != nil {
			return err
		}

		// The document is stored first, since an entry without one would keep every removal incomplete.
		id, _ := commit.IDOf(blocks[0].Cid())
		if d, _, err = r.ensure(ctx, id, "", store.History{Private: true, Blocks: blocks, Heads: []crdt.Head{head}}); err != nil {
			return err
		}
		ctx = context.WithoutCancel(ctx)
		if err := w.list(ctx, id, name); err != nil {
			return errors.Join(err, r.forget(ctx, d))
		}
		defer w.space.announce(id)
		return d.stored.Touch(ctx)
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Rename gives a document, given by its name or ID, another name for all members.
func (w *Workspace) Rename(ctx context.Context, nameOrID, name string) error {
	return w.withName(ctx, fmt.Sprintf("rename %q in", nameOrID), name, func(ctx context.Context, l *workspace.Listing) error {
		if name == "" {
			return fmt.Errorf("the new name is empty: %w", ErrName)
		}
		id, err := w.resolve(l, nameOrID)
		if err != nil {
			return err
		}
		return w.list(ctx, id, name)
	})
}

// withName is call for an f that gives a document a name, which is valid and stays free meanwhile.
func (w *Workspace) withName(ctx context.Context, action, name string, f func(context.Context, *workspace.Listing) error) error {
	return w.call(ctx, action, func(ctx context.Context, _ *workspace.Listing) error {
		if err := w.space.naming.Take(ctx); err != nil {
			return err
		}
		defer w.space.naming.Unlock()
		l, err := w.listing(ctx)
		if err := cmp.Or(err, checkName(name), w.index.stored.CheckRemoved()); err != nil {
			return err
		}
		if !utf8.ValidString(name) {
			return fmt.Errorf("the name is not UTF-8: %w", ErrName)
		}
		if other, err := w.resolve(l, name); err == nil {
			return fmt.Errorf("another document, %s, has that name: %w", other, ErrName)
		}
		return f(ctx, l)
	})
}

func (w *Workspace) list(ctx context.Context, id commit.ID, name string) error {
	return w.editIndex(ctx, func(tx *crdt.Tx) { workspace.List(tx, id, name) })
}

// editIndex makes an edit that state.AsUser would refuse.
func (w *Workspace) editIndex(ctx context.Context, f func(*crdt.Tx)) error {
	_, err := w.index.stored.Edit(ctx, "", func(s *stored.State) error {
		return s.Core.Transact(func(tx *crdt.Tx) error { f(tx); return nil })
	})
	return err
}

// resolve returns the document with a name or ID, or ErrUnknown.
func (w *Workspace) resolve(l *workspace.Listing, nameOrID string) (commit.ID, error) {
	var ids []commit.ID
	if id, notID := ParseID(nameOrID); notID != nil {
		ids = l.Named(nameOrID)
	} else if l.Has(id) || w.space.doc(id) != nil {
		ids = append(ids, id)
	}
	ids = slices.DeleteFunc(ids, w.space.isForeign)
	if len(ids) == 0 {
		return commit.ID{}, ErrUnknown
	}
	return ids[0], nil
}

// Open returns a document by its name or ID, and fetches it if need be. Of several with one name, all members get the
// same. The error is [ErrUnknown] if the workspace has no such document, and [ErrUnreachable] if no member or keeper
// has begun to send it within five seconds. Without a sync of the list, ErrUnknown comes with [ErrOffline] or
// ErrUnreachable.
func (w *Workspace) Open(ctx context.Context, nameOrID string) (d *Doc, err error) {
	err = w.call(ctx, fmt.Sprintf("open %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolve(l, nameOrID)
		if err != nil { // a link to a document may arrive before its entry
			id, err = w.resolveAfterSync(ctx, nameOrID)
		}
		if err == nil {
			d, err = w.await(ctx, id)
		}
		return err
	})
	return d, err
}

// resolveAfterSync is resolve with the list of the members that can be reached.
func (w *Workspace) resolveAfterSync(ctx context.Context, nameOrID string) (commit.ID, error) {
	synced := w.index.members.SyncBriefly(ctx)
	l, err := w.listing(ctx)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return commit.ID{}, err
	}
	id, err := w.resolve(l, nameOrID)
	if err == nil || synced {
		return id, err
	}

	cause := ErrUnreachable
	if !w.index.replica.station.Online() {
		cause = ErrOffline
	}
	return id, fmt.Errorf("%w, but the list may be old: %w", err, cause)
}

// workspaceFor returns the workspace in which Replica.Open finds a document, or nil, and its name or ID there.
func (r *Replica) workspaceFor(ctx context.Context, nameOrID string) (*Workspace, string) {
	if index, name, ok := strings.Cut(nameOrID, "/"); ok {
		w, _ := r.Workspace(ctx, index)
		return w, name
	}
	d, id, err := r.find(nameOrID)
	if err != nil || d != nil {
		return nil, ""
	}
	for _, w := range r.spaces.joined() {
		if l, err := w.listing(ctx); err == nil && l.Has(id) && !w.space.isForeign(id) {
			return w, nameOrID
		}
	}
	return nil, ""
}

// Unlist gives up a document that is listed but not here, as when only a removed member had it. It returns to the list if
// a writer has it after all. The error is [ErrName] for a document that is here.
func (w *Workspace) Unlist(ctx context.Context, nameOrID string) error {
	return w.call(ctx, fmt.Sprintf("unlist %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolve(l, nameOrID)
		if err != nil {
			return err
		}
		if w.local(ctx, id) != nil {
			return fmt.Errorf("this device has the document, and only a lost one can be unlisted: %w", ErrName)
		}
		return w.editIndex(ctx, func(tx *crdt.Tx) { workspace.Unlist(tx, id) })
	})
}

// Watch yields each document that arrives or gets commits, until ctx ends. The ID of the index stands for a change of
// the list or of the members, and comes once at the start. A slow consumer gets a document once for several changes.
func (w *Workspace) Watch(ctx context.Context) iter.Seq2[WorkspaceDoc, error] {
	return func(yield func(WorkspaceDoc, error) bool) {
		if err := w.Index().stored.Alive(); err != nil {
			yield(WorkspaceDoc{}, err)
			return
		}
		wake := w.space.subscribe(w.index.id)
		defer w.space.unsubscribe(wake)
		for {
			changed := w.space.changes(wake)
			l, err := w.listing(ctx)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				yield(WorkspaceDoc{}, fmt.Errorf("watch workspace %s: %w", w.index.id, err))
				return
			}
			for _, id := range changed {
				if !yield(entryOf(l, id), nil) {
					return
				}
			}

			select {
			case <-wake:
			case <-ctx.Done():
			case <-w.index.stored.Gone():
			case <-w.index.replica.set.Closed():
			}
		}
	}
}

// WaitKept is [Doc.WaitKept] for the index and all documents that are here.
func (w *Workspace) WaitKept(ctx context.Context) error {
	return w.call(ctx, "store", func(ctx context.Context, l *workspace.Listing) error {
		if err := w.index.WaitKept(ctx); err != nil {
			return err
		}
		return each(ctx, w.present(ctx, l), fetchesMax, func(d *privateDoc) error { return d.WaitKept(ctx) })
	})
}

// Forget deletes the workspace and its documents from this device, as [Replica.Forget] does. The device stays a member.
func (w *Workspace) Forget(ctx context.Context) error {
	return w.call(ctx, "forget", func(ctx context.Context, l *workspace.Listing) error {
		if err := w.space.fetching.Take(ctx); err != nil {
			return err
		}
		defer w.space.fetching.Unlock()

		// The index goes last, so that an interrupted call can be repeated.
		r := w.index.replica
		if err := each(ctx, w.present(ctx, l), tendsMax, func(d *privateDoc) error { return r.forget(ctx, d.Doc) }); err != nil {
			return err
		}
		return r.forget(ctx, w.index.Doc)
	})
}

// present returns the workspace's documents on this device, listed or not.
func (w *Workspace) present(ctx context.Context, l *workspace.Listing) []*privateDoc {
	for id := range l.Names {
		w.local(ctx, id)
	}
	w.loadUnlisted(ctx)
	return w.space.all()
}

// loadUnlisted loads the stored documents that only their labels tie to the workspace. It searches once, since a
// document that arrives later is loaded on arrival.
func (w *Workspace) loadUnlisted(ctx context.Context) {
	if w.space.searched.Load() {
		return
	}
	r := w.index.replica
	for _, d := range r.private.only(r.Docs()) {
		if d.related() == nil && d.findWorkspace(ctx) != nil {
			_ = d.stored.Touch(ctx) // a damaged document has reported itself
		}
	}
	w.space.searched.Store(ctx.Err() == nil)
}

// local returns a document if it is here and belongs to the workspace. It loads one that has not shown its label yet.
func (w *Workspace) local(ctx context.Context, id commit.ID) *privateDoc {
	if d := w.space.doc(id); d != nil || w.space.isForeign(id) {
		return d
	}
	if d := w.index.replica.byID(id); d != nil {
		begun, _ := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return s.Tip.End > 0 }) // a damaged one counts as missing
		if begun && w.space.doc(id) == nil && !d.stored.Forgotten() {
			w.space.setForeign(id)
		}
	}
	return w.space.doc(id)
}
