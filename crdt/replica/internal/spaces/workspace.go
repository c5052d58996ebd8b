package spaces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/feed"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// Workspace is a set of private documents with the same members, keepers and recovery key: those of one more document,
// its [Workspace.Index].
// replica.Workspace documents it.
type Workspace struct {
	index *Doc
	space *space
	feed  *feed.Feed
}

// Call runs f with the listing as a call that Close cancels, and names the action in its error.
func (w *Workspace) Call(ctx context.Context, action string, f func(context.Context, *workspace.Listing) error) error {
	if w == nil { // that of a zero replica.Workspace
		return lifetime.ErrZero
	}
	index := w.index
	err := index.stored.WhileOpen(ctx, func(ctx context.Context) error {
		l, err := w.listing(ctx)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		return f(ctx, l)
	})
	if err != nil {
		return fmt.Errorf("%s workspace %s: %w", ticket.Document.Hide(action), cmp.Or(index.stored.Name(), index.id.String()), err)
	}
	return nil
}

// listing returns the content of the index.
func (w *Workspace) listing(ctx context.Context) (*workspace.Listing, error) {
	return stored.Query(ctx, w.index.stored, listingOf)
}

func listingOf(s *stored.State) *workspace.Listing {
	if inSpace(s).listing == nil {
		inSpace(s).listing = workspace.ListingOf(s.Core)
	}
	return inSpace(s).listing
}

// WorkspaceDoc names a document of a workspace.
// replica.WorkspaceDoc documents it.
type WorkspaceDoc struct {
	ID   commit.ID
	Name string // the same for all members; may be ""
}

// entryOf drops a name that Create would refuse, since any writer can enter one.
func entryOf(l *workspace.Listing, id commit.ID) WorkspaceDoc {
	if name := l.Name(id); stored.CheckName(name) == nil {
		return WorkspaceDoc{id, name}
	}
	return WorkspaceDoc{ID: id}
}

// Compare orders entries by name and ID.
func (a WorkspaceDoc) Compare(b WorkspaceDoc) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID))
}

// Docs returns the workspace's documents, sorted by name and ID.
func (w *Workspace) Docs(ctx context.Context) (list []WorkspaceDoc, err error) {
	err = w.Call(ctx, "list", func(_ context.Context, l *workspace.Listing) error {
		for _, id := range l.IDs() {
			if w.isShown(l, id) {
				list = append(list, entryOf(l, id))
			}
		}
		return nil
	})
	slices.SortFunc(list, WorkspaceDoc.Compare)
	return list, err
}

// Create adds a document, which all members get.
func (w *Workspace) Create(ctx context.Context, name string) (*Doc, error) {
	return w.CreateWith(ctx, name, nil)
}

// Content appends a new document's first edits to the commits that give it its members.
type Content func(wall uint64, beginning []block.Block, head crdt.Head) ([]block.Block, crdt.Head, error)

// CreateWith is Create for a document that has its content from the start. Nil is none.
func (w *Workspace) CreateWith(ctx context.Context, name string, content Content) (d *Doc, err error) {
	err = w.withName(ctx, fmt.Sprintf("create %q in", name), name, func(ctx context.Context, l *workspace.Listing) error {
		if err := w.checkFree(l, name); err != nil {
			return err
		}
		wall := uint64(time.Now().UnixMilli())
		blocks, head, err := w.Team().Create(w.index.set.Key, wall)
		if err == nil && content != nil {
			blocks, head, err = content(wall, blocks, head)
		}
		if err != nil {
			return err
		}

		// The document is stored first, since an entry without one would keep every removal incomplete.
		id, _ := commit.IDOf(blocks[0].Cid())
		if d, err = w.index.spaces.docs.Create(ctx, id, store.History{Private: true, Blocks: blocks, Heads: []crdt.Head{head}}); err != nil {
			return err
		}
		ctx = context.WithoutCancel(ctx)
		if err := w.list(ctx, id, name); err != nil {
			return errors.Join(err, w.index.spaces.docs.Forget(ctx, d))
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
			return fmt.Errorf("the new name is empty: %w", store.ErrName)
		}
		id, err := w.resolve(l, nameOrID)
		if err != nil {
			return err
		}

		// A repeated call writes nothing, or it could undo another member's concurrent rename.
		if l.Name(id) == name && w.Team().Role(w.index.set.Author) >= commit.Write {
			return nil
		}
		if err := w.checkFree(l, name); err != nil && !slices.Contains(l.Named(name), id) {
			return err
		}
		return w.list(ctx, id, name)
	})
}

// withName is call for an f that gives a document a name, which is valid. No other call gives one meanwhile.
func (w *Workspace) withName(ctx context.Context, action, name string, f func(context.Context, *workspace.Listing) error) error {
	return w.Call(ctx, action, func(ctx context.Context, _ *workspace.Listing) error {
		if err := stored.CheckName(name); err != nil {
			return err
		}
		if !utf8.ValidString(name) {
			return fmt.Errorf("the name is not UTF-8: %w", store.ErrName)
		}
		return w.changeList(ctx, func(l *workspace.Listing) error { return f(ctx, l) })
	})
}

// changeList runs f with the latest listing, while nothing else on this device names, deletes, restores or drops a document.
func (w *Workspace) changeList(ctx context.Context, f func(*workspace.Listing) error) error {
	if err := w.space.naming.Take(ctx); err != nil {
		return err
	}
	defer w.space.naming.Unlock()
	l, err := w.listing(ctx)
	if err := cmp.Or(err, w.index.stored.CheckRemoved()); err != nil {
		return err
	}
	return f(l)
}

func (w *Workspace) checkFree(l *workspace.Listing, name string) error {
	if other, err := w.resolve(l, name); err == nil {
		return fmt.Errorf("another document, %s, has that name: %w", other, store.ErrName)
	}
	return nil
}

func (w *Workspace) list(ctx context.Context, id commit.ID, name string) error {
	return w.EditIndex(ctx, func(tx *crdt.Tx) { workspace.List(tx, id, name) })
}

// EditIndex makes an edit that state.AsUser would refuse.
func (w *Workspace) EditIndex(ctx context.Context, f func(*crdt.Tx)) error {
	edit := func(s *stored.State) error { return s.Core.Transact(func(tx *crdt.Tx) error { f(tx); return nil }) }
	_, err := WhenReleased(ctx, w.index, func() ([]commit.ID, error) { return w.index.stored.Edit(ctx, "", edit) })
	return err
}

// resolve returns the document with a name or ID, or ErrUnknown. Only its ID finds a deleted or merged one.
func (w *Workspace) resolve(l *workspace.Listing, nameOrID string) (commit.ID, error) {
	var ids []commit.ID
	if id, notID := stored.ParseID(nameOrID); notID != nil {
		ids = w.named(l, nameOrID)
	} else if l.Has(id) || w.space.doc(id) != nil {
		ids = append(ids, id)
	}
	ids = slices.DeleteFunc(ids, w.space.isForeign)
	if len(ids) == 0 {
		return commit.ID{}, store.ErrUnknown
	}
	return ids[0], nil
}

// Open returns a document by its name or ID, and fetches it if need be.
func (w *Workspace) Open(ctx context.Context, nameOrID string) (d *stored.Doc, err error) {
	err = w.Call(ctx, fmt.Sprintf("open %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolveExisting(ctx, l, nameOrID)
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

// resolveAfterSync is resolveExisting with the list of the members that can be reached.
func (w *Workspace) resolveAfterSync(ctx context.Context, nameOrID string) (commit.ID, error) {
	synced := w.index.members.SyncBriefly(ctx)
	l, err := w.listing(ctx)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return commit.ID{}, err
	}
	id, err := w.resolveExisting(ctx, l, nameOrID)
	if err == nil || synced {
		return id, err
	}

	cause := stream.ErrUnreachable
	if !w.index.station.Online() {
		cause = netswitch.ErrOffline
	}
	return id, fmt.Errorf("%w, but the list may be old: %w", err, cause)
}

// Unlist gives up a document that is listed but not here, as when only a removed member had it.
func (w *Workspace) Unlist(ctx context.Context, nameOrID string) error {
	return w.Call(ctx, fmt.Sprintf("unlist %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolve(l, nameOrID)
		if err != nil {
			return err
		}
		if w.local(ctx, id) != nil {
			return fmt.Errorf("this device has the document, and only a lost one can be unlisted: %w", store.ErrName)
		}
		return w.EditIndex(ctx, func(tx *crdt.Tx) { workspace.Unlist(tx, id) })
	})
}

// Watch yields each document that arrives or whose content changes, until ctx ends.
func (w *Workspace) Watch(ctx context.Context) iter.Seq2[WorkspaceDoc, error] {
	return func(yield func(WorkspaceDoc, error) bool) {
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
			case <-w.index.set.Closed():
			}
		}
	}
}

// Forget deletes the workspace and its documents from this device.
func (w *Workspace) Forget(ctx context.Context) error {
	return w.Call(ctx, "forget", func(ctx context.Context, l *workspace.Listing) error {
		if err := w.space.fetching.Take(ctx); err != nil {
			return err
		}
		defer w.space.fetching.Unlock()

		// The index goes last, so that an interrupted call can be repeated.
		docs := append(w.Present(ctx, l), w.index)
		if err := ctx.Err(); err != nil { // some may not have been found
			return err
		}
		return w.index.spaces.docs.Forget(ctx, docs...)
	})
}

// Present returns the workspace's documents on this device, listed or not. They are sorted by ID, since a pass in that
// order reads and writes neighbouring keys of the store.
func (w *Workspace) Present(ctx context.Context, l *workspace.Listing) []*Doc {
	for _, id := range l.IDs() {
		w.survey(ctx, id)
	}
	w.loadUnlisted(ctx)
	docs := w.space.all()
	slices.SortFunc(docs, func(a, b *Doc) int { return a.id.Compare(b.id) })
	return docs
}

// survey has a document show its label and its members, once. It does not stay in memory for that, since a start may
// have to survey them all.
func (w *Workspace) survey(ctx context.Context, id commit.ID) {
	doc := w.index.spaces.docs.Lookup(id)
	if doc == nil || w.space.doc(id) != nil {
		return
	}
	doc.Visit(func() {
		if d := w.local(ctx, id); d != nil {
			_, _, _ = w.inspect(ctx, d, w.actor()) // it only spares a settled document another load
		}
	})
}

// loadUnlisted loads the stored documents that only their labels tie to the workspace. It searches once, since a
// document that arrives later is loaded on arrival.
func (w *Workspace) loadUnlisted(ctx context.Context) {
	if w.space.searched.Load() {
		return
	}
	for _, d := range w.index.spaces.docs.List() {
		if d.related() == nil && d.FindWorkspace(ctx) != nil {
			_ = d.stored.Touch(ctx) // a damaged document has reported itself
		}
	}
	w.space.searched.Store(ctx.Err() == nil)
}

// local returns a document if it is here and belongs to the workspace. It loads one that has not shown its label yet.
func (w *Workspace) local(ctx context.Context, id commit.ID) *Doc {
	if d := w.space.doc(id); d != nil || w.space.isForeign(id) {
		return d
	}
	if d := w.index.spaces.docs.Lookup(id); d != nil {
		begun, _ := stored.Query(ctx, d, func(s *stored.State) bool { return s.Tip.End > 0 }) // a damaged one counts as missing
		if begun && w.space.doc(id) == nil && !d.Forgotten() {
			w.space.setForeign(id)
		}
	}
	return w.space.doc(id)
}

// Index returns the document whose members the others follow.
func (w *Workspace) Index() *Doc { return w.index }

// Team returns the members, as the index on disk has them.
func (w *Workspace) Team() *workspace.Team { return w.space.team.Load() }

// me returns this device's entry among those members.
func (w *Workspace) me() crdt.Device {
	m, _ := w.Team().Members.Find(w.index.set.Author)
	return m
}

// IsAlone reports whether the workspace has no other device, be it a member or a keeper.
func (w *Workspace) IsAlone() bool {
	isOther := func(m crdt.Device) bool { return m.Card.Device != w.index.set.Author && m.Role != commit.Recovery }
	return !slices.ContainsFunc(w.Team().Members, isOther)
}

// Entered returns the documents that have been loaded or resumed since the start. See also Present.
func (w *Workspace) Entered() []*Doc { return w.space.all() }

// NoteNew spares a workspace that was just created the search for its documents, since none can be stored yet.
func (w *Workspace) NoteNew() { w.space.searched.Store(true) }

// ResolveHere returns the ID of a document that is on this device.
func (w *Workspace) ResolveHere(ctx context.Context, nameOrID string) (commit.ID, error) {
	l, err := w.listing(ctx)
	if err != nil {
		return commit.ID{}, err
	}
	id, err := w.resolve(l, nameOrID)
	if err == nil && w.local(ctx, id) == nil { // a forged entry must not lead to another document
		return id, store.ErrUnknown
	}
	return id, err
}

// NamesOf lists documents for a message.
func NamesOf(docs []WorkspaceDoc) string {
	var names []string
	for _, d := range docs {
		names = append(names, cmp.Or(d.Name, d.ID.String()))
	}
	return strings.Join(names, ", ")
}

// ForEach is ForSome for the documents that are here, but for the deleted ones that keepers have been told to drop.
func (w *Workspace) ForEach(ctx context.Context, f func(*Doc) error) error {
	l, err := w.listing(ctx)
	if err != nil {
		return err
	}
	isDiscarded := func(d *Doc) bool { return !w.isInUse(l, d.id) && w.Team().Fate(d.id).EndsKeeping() }
	return ForSome(ctx, l, slices.DeleteFunc(w.Present(ctx, l), isDiscarded), f)
}

// ForSome calls f for some documents, several at once. The error names those for which it has failed.
func ForSome(ctx context.Context, l *workspace.Listing, docs []*Doc, f func(*Doc) error) error {
	var mu sync.Mutex
	var failed []WorkspaceDoc
	err := Each(ctx, docs, FetchesMax, func(d *Doc) error {
		err := f(d)
		if err != nil {
			mu.Lock()
			defer mu.Unlock()
			failed = append(failed, entryOf(l, d.id))
		}
		return err
	})
	if len(failed) == 0 {
		return err
	}
	slices.SortFunc(failed, WorkspaceDoc.Compare)
	return fmt.Errorf("%s: %w", NamesOf(failed), err)
}
