package replica

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/feed"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/rows"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
)

// PageChange is a document of a workspace after its latest change.
//
//   - Gone means that it is deleted, merged, unlisted or no longer on this device. Only its ID is set then.
//   - Type is the one that package app has stored, or "".
//   - Version and Locked are as in a [Step].
//   - Editor describes the last edit, or of concurrent ones the latest by its author's clock. Before any edit it is the
//     creation. After a compaction it is unknown, unless this device's feed was read between the votes and the cut.
type PageChange = feed.Change

// PageChanges is a part of a workspace's feed.
type PageChanges struct {
	// Reset means that the checkpoint was not this feed's. All that the caller has derived is void, and all pages follow.
	Reset bool
	Pages []PageChange
	// Checkpoint continues the feed after these pages.
	Checkpoint string
	// More means that further changes are waiting.
	More bool
}

// Changes yields the documents that have changed, arrived or gone since a checkpoint, or all for "", and then later
// changes, until ctx ends. The first part comes at once, even if it is empty. A document comes once for several changes,
// and may come without one after a compaction or a member's removal.
func (w *Workspace) Changes(ctx context.Context, since string) iter.Seq2[PageChanges, error] {
	return func(yield func(PageChanges, error) bool) {
		if err := w.changes(ctx, feed.ParsePosition(since), yield); err != nil && ctx.Err() == nil {
			yield(PageChanges{}, w.describe("read the changes of", err))
		}
	}
}

func (w *Workspace) changes(ctx context.Context, since feed.Position, yield func(PageChanges, error) bool) error {
	if w.inner == nil {
		return lifetime.ErrZero
	}
	f := w.inner.Feed()
	for mustYield := true; ; {
		changed := f.Changed()
		b, err := f.Next(ctx, since)
		if err != nil {
			return err
		}

		// A caller that was told of more must also hear that there is none.
		since = b.Next
		if mustYield || b.Reset || len(b.Changes) > 0 {
			if !yield(PageChanges{b.Reset, b.Changes, since.String(), b.More}, nil) {
				return nil
			}
			mustYield = b.More
		}
		if b.More {
			continue
		}
		if err := f.Await(ctx, changed); err != nil {
			return err
		}
	}
}

// describe names an action and the workspace in an error, which may be nil.
func (w *Workspace) describe(action string, err error) error {
	if err == nil || w.index == nil {
		return err
	}
	return fmt.Errorf("%s workspace %s: %w", action, cmp.Or(w.index.name, w.index.id.String()), err)
}

// The types of views, which are bytes here. Package app has views of Go values.
type (
	// ViewOptions declare a view. Its Name is local to this device and the workspace, and its rows are computed again when
	// Version differs from the stored one. Rows returns those of one page, whose content is that of
	// [crdt.Doc.PackedContent]; after an error or a panic, the page has none.
	ViewOptions = rows.Options
	// ViewRow is a Value with its sort Key. No key may be another with a zero byte and more appended.
	ViewRow = rows.Row
	// Range selects the rows of the first of its Spans that has any. Reverse begins at the end, After is the Place of a row
	// that the result follows, and a Limit of 0 is none. If a view that is up to date has no such rows, Explain gets the places
	// of the rows on both sides of each span, unless it is nil; its error is that of the call. A place is a key, a zero byte
	// and more.
	Range = rows.Range
	// Span is the rows from the key First to those whose keys begin with Last. An empty one is no bound.
	Span = rows.Span
	// Result has the Rows of a range, and their Total without After and Limit. Partial means that the view has yet to
	// enter some changes, and Failed lists the pages whose rows could not be computed.
	Result = rows.Result
	// View is the stored and sorted rows of a workspace's documents. It is safe for concurrent use, and must be closed.
	View = rows.View
)

// OpenView opens a view, and keeps it current in the background. The error is [ErrName] if another version is open.
func (w *Workspace) OpenView(o ViewOptions) (*View, error) {
	if err := w.Index().stored.Alive(); err != nil {
		return nil, err
	}
	v, err := w.index.replica.views.Open(w.inner.Feed(), o)
	return v, w.describe(fmt.Sprintf("open view %.80q of", o.Name), err)
}

// DeleteView removes a view's rows from this device, if there are any. The error is [ErrName] if it is open.
func (w *Workspace) DeleteView(ctx context.Context, name string) error {
	if err := w.Index().stored.Alive(); err != nil {
		return err
	}
	return w.describe(fmt.Sprintf("delete view %.80q of", name), w.index.replica.views.Delete(ctx, w.inner.Feed(), name))
}
