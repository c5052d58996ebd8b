// Package feed numbers the changes of a workspace's pages, so that a reader can ask for those that it has not seen. The
// numbers are this device's own, and never travel.
//
// The write that stores a change also stores the page's new heads. The feed keeps, for each page, the heads and the name
// that it has last numbered, and gives a new number to a page that differs. So it misses nothing, whoever wrote the page
// and however the process ended, and it costs a workspace nothing until it is first read. Notices from the layer above
// only say where to look; a start compares all pages.
//
// Read this file first. table.go has the numbers, look.go compares a page with its entry, and entry.go has the records.
//
// Invariant: a number is on disk before any reader gets it.
package feed

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

const (
	// batchMax is how many pages one call looks at, and how many it returns.
	batchMax = 256
	// noticesMax is how many pages wait for a reader's next call. Beyond that, the call compares all pages.
	noticesMax = 1 << 16
	// keptSizeMax is the size in bytes of the largest history whose content a batch holds.
	keptSizeMax = 32 << 10
)

// Workspace is the source of a feed.
type Workspace interface {
	// Lookup returns a document of this device, or nil.
	Lookup(commit.ID) *stored.Doc
	// Holds reports whether a document belongs to the workspace, whatever its list says.
	Holds(*crdt.Doc) bool
	// Person returns the person of a device, or zero.
	Person(commit.Author) commit.Person
	// List returns the list as it is on disk.
	List(context.Context) (List, error)
}

// List is a workspace's list of pages.
type List interface {
	IDs() []commit.ID
	// Shown returns the name of a page, unless that is unlisted, deleted or merged.
	Shown(commit.ID) (name string, ok bool)
}

// Change is the state of a page after its latest change. A page that is Gone has only its ID.
// replica.PageChange documents it.
type Change struct {
	ID      commit.ID
	Gone    bool
	Name    string
	Type    string
	Version []commit.ID
	Locked  int
	Editor  crdt.Blame
}

// Batch is some consecutive changes.
type Batch struct {
	Reset     bool // the position was not this feed's, so the changes are its first
	Changes   []Change
	Positions []Position // after each change
	Next      Position
	More      bool // further changes were stored before the call
	// Contents has the small pages that the call had to read anyway, which spares a view their second load.
	Contents Contents
}

// Contents are the results of [Feed.Content] for some pages.
type Contents map[commit.ID][]crdt.Delta

// Feed is the feed of one workspace. It is safe for concurrent use.
type Feed struct {
	index     *stored.Doc
	set       *stored.Set
	workspace Workspace

	reading lock.Mutex // guards table, and is held across I/O to order the numbers
	table   *table     // nil until it is needed, and after a failed write

	mu      sync.Mutex // guards the following; no other lock is taken under it
	notices notices
	changed chan struct{} // nil until it is needed
}

// notices say where pages may differ from their entries.
type notices struct {
	pages   map[commit.ID]cause // nil if none are kept, so that all pages must be compared
	anyName bool                // any entry of the list may have changed
}

// cause is the reason to look at a page.
type cause int

const (
	written cause = iota + 1 // it has other commits, has arrived or is forgotten
	listed                   // its entry in the list may have changed too
)

// New returns the feed of the workspace with this index. It reads nothing.
func New(index *stored.Doc, w Workspace) *Feed {
	return &Feed{index: index, set: index.Set(), workspace: w}
}

// Index returns the workspace's index, with which its derived records are erased.
func (f *Feed) Index() *stored.Doc { return f.index }

// NoteWritten hears that a document was added, written or forgotten. Like the other notices, it may come under the
// document's lock.
func (f *Feed) NoteWritten(id commit.ID) { f.note(written, id) }

// NoteListed hears that the entries of some pages in the list may have changed.
func (f *Feed) NoteListed(ids ...commit.ID) { f.note(listed, ids...) }

// NoteAllListed is NoteListed for all pages.
func (f *Feed) NoteAllListed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.notices.anyName = true
	f.wake()
}

func (f *Feed) note(why cause, ids ...commit.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wake()
	if f.notices.pages == nil || len(f.notices.pages)+len(ids) > noticesMax {
		f.notices.pages = nil
		return
	}
	for _, id := range ids {
		f.notices.pages[id] = max(f.notices.pages[id], why)
	}
}

// wake closes the channel of Changed. mu is held.
func (f *Feed) wake() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

func (f *Feed) takeNotices() notices {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.notices
	f.notices = notices{pages: make(map[commit.ID]cause)}
	return n
}

// Changed returns a channel that is closed when a page may have changed.
func (f *Feed) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed
}

// Await waits for a channel of Changed. It fails if ctx, the workspace or the replica ends.
func (f *Feed) Await(ctx context.Context, changed <-chan struct{}) error {
	select {
	case <-changed:
	case <-ctx.Done():
		return ctx.Err()
	case <-f.index.Gone():
	case <-f.set.Closed():
	}
	return f.index.Alive()
}

// Resume does a start's comparison now if the feed has ever been read, so that the first reader does not wait for it.
func (f *Feed) Resume(ctx context.Context) error {
	runs, err := f.set.Store.Derived(ctx, f.index.ID(), runsName)
	if runs == nil {
		return err
	}
	return f.withTable(ctx, func(context.Context, *table) error { return nil })
}

// withTable calls use with a table that knows of all notices so far.
func (f *Feed) withTable(ctx context.Context, use func(context.Context, *table) error) error {
	return f.index.WhileOpen(ctx, func(ctx context.Context) error {
		if err := f.reading.Take(ctx); err != nil {
			return err
		}
		defer f.reading.Unlock()

		n := f.takeNotices()
		if f.table == nil || n.pages == nil {
			f.table = nil
			t, err := f.load(ctx)
			if err != nil {
				return err
			}
			f.table = t
		}
		f.table.enter(n)
		if err := f.compareList(ctx, f.table); err != nil {
			return err
		}
		return use(ctx, f.table)
	})
}

// Next returns the first changes after a position. The zero position precedes all.
func (f *Feed) Next(ctx context.Context, since Position) (b Batch, err error) {
	err = f.withTable(ctx, func(ctx context.Context, t *table) error {
		b = Batch{Next: since}
		if !t.has(since) {
			b = Batch{Reset: true}
		}
		b.Contents = make(Contents)
		if err := f.number(ctx, t, b.Contents); err != nil {
			return err
		}

		for _, s := range t.after(b.Next.Number, batchMax) {
			e, err := f.entryOf(ctx, s.id)
			if err != nil {
				return err
			}
			b.Next = t.position(s.number)
			b.Changes = append(b.Changes, e.change(s.id))
			b.Positions = append(b.Positions, b.Next)
		}
		b.More = len(t.due) > 0 || b.Next.Number < t.last
		return nil
	})
	return b, err
}

// Latest returns the change of a page that was last numbered. A page without one is gone.
func (f *Feed) Latest(ctx context.Context, id commit.ID) (Change, error) {
	e, err := f.entryOf(ctx, id)
	return e.change(id), err
}

// Pages returns all pages that have a number, including those that are gone.
func (f *Feed) Pages(ctx context.Context) (ids []commit.ID, err error) {
	err = f.withTable(ctx, func(_ context.Context, t *table) error {
		ids = slices.Collect(maps.Keys(t.pages))
		return nil
	})
	return ids, err
}

// Has reports whether a document is on this device.
func (f *Feed) Has(id commit.ID) bool { return f.workspace.Lookup(id) != nil }

// Content returns a page's content on disk. The error is [store.ErrUnknown] if the page is not here.
func (f *Feed) Content(ctx context.Context, id commit.ID) (content []crdt.Delta, err error) {
	d := f.workspace.Lookup(id)
	if d == nil {
		return nil, store.ErrUnknown
	}
	err = d.Peek(ctx, func(s *stored.State) error { content = s.Core.PackedContent(); return nil })
	return content, err
}

// Put writes records of the index and of pages atomically. It omits those of forgotten pages, which no purge would erase.
func (f *Feed) Put(ctx context.Context, records []store.Derived) error {
	if err := f.set.ListLock.Take(ctx); err != nil {
		return err
	}
	defer f.set.ListLock.Unlock()
	if err := f.index.Alive(); err != nil {
		return err
	}

	records = slices.DeleteFunc(records, func(r store.Derived) bool { return r.Value != nil && !f.Has(r.Doc) })
	return f.set.Store.PutDerived(context.WithoutCancel(ctx), records)
}
