package spaces

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/feed"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// Feed returns the workspace's feed of changes.
func (w *Workspace) Feed() *feed.Feed { return w.feed }

// newWorkspace returns the handle of a space with a new team. The feed lasts as long as the index. mu is held.
func (sp *space) newWorkspace(index *Doc) *Workspace {
	w := &Workspace{index: index, space: sp}
	if old := sp.workspace(); old != nil && old.index == index {
		w.feed = old.feed
	} else {
		w.feed = feed.New(index.stored, feedSource{w})
	}
	return w
}

// notePresence tells the feeds that a document was added, has arrived or is forgotten. It may not be loaded, so any
// workspace may be its own.
func (x *Set) notePresence(id commit.ID) {
	for _, w := range x.joined() {
		w.feed.NoteWritten(id)
	}
}

// noteReplaced tells the feed that another history has replaced the document's log.
func (d *Doc) noteReplaced() {
	if w := d.Indexed(); w != nil {
		w.feed.NoteAllListed()
	}
	d.spaces.notePresence(d.id)
}

// resumeFeeds prepares the feeds that are in use.
func (x *Set) resumeFeeds(ctx context.Context) {
	for _, w := range x.joined() {
		_ = w.feed.Resume(ctx) // its first reader tries again, and gets the error
	}
}

// noteTouched tells the feed which entries of the list have changed. A page that leaves the list uncovers its merged twins.
func (w *Workspace) noteTouched(l *workspace.Listing, touched workspace.Touched) {
	if touched.All || l == nil {
		w.feed.NoteAllListed()
		return
	}
	for _, ids := range [][]commit.ID{touched.Docs, touched.Trash} {
		for _, id := range ids {
			w.feed.NoteListed(append(l.MergedTwins(id), id)...)
		}
	}
}

// feedSource implements feed.Workspace.
type feedSource struct{ w *Workspace }

func (s feedSource) Lookup(id commit.ID) *stored.Doc { return s.w.index.spaces.docs.Lookup(id) }

func (s feedSource) Person(device commit.Author) commit.Person { return s.w.Team().Person(device) }

func (s feedSource) Holds(core *crdt.Doc) bool {
	kind, key := workspace.Of(core)
	return kind == workspace.Document && key == s.w.space.key
}

func (s feedSource) List(ctx context.Context) (feed.List, error) {
	l, err := s.w.listing(ctx)
	return feedList{l, s.w}, err
}

// feedList implements feed.List.
type feedList struct {
	*workspace.Listing
	w *Workspace
}

func (l feedList) Shown(id commit.ID) (name string, ok bool) {
	return entryOf(l.Listing, id).Name, l.Has(id) && l.w.isShown(l.Listing, id)
}
