package app

import (
	"context"
	"iter"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

// PageInfo describes a page, which is a document of a workspace.
type PageInfo struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// Type is the [Typed.DocType] with which the page was created, or "".
	Type string `json:"type,omitempty"`
	// Edited says who has last edited the page, and when; before any edit, who has created it. Of concurrent edits it has
	// the latest by its author's clock. It may be [Compacted], above all on a device that has joined after a compaction.
	Edited Author `json:"edited,omitzero"`
}

func pageInfoOf(c replica.PageChange) PageInfo {
	p := PageInfo{ID: c.ID.String(), Name: c.Name, Type: c.Type}
	if c.Gone {
		return p
	}
	p.Edited.Unknown = c.Editor.Unknown
	if p.Edited.Unknown == "" {
		p.Edited.Device, p.Edited.Time = c.Editor.Author.String(), timeOf(c.Editor.Wall)
	}
	if c.Editor.Person != (commit.Person{}) {
		p.Edited.Member = c.Editor.Person.String()
	}
	return p
}

// PageChange is a page after its latest change.
type PageChange struct {
	PageInfo
	Version Version `json:"version,omitempty"`
	// Gone means that the page is deleted, merged into another, or no longer on this device. Only its ID is set then, which
	// may be one that the caller has never seen.
	Gone bool `json:"gone,omitempty"`
}

// PageChanges is a batch of up to 256 changed pages.
type PageChanges struct {
	// Reset means that the checkpoint is void, as after a restore or on another device. Discard all that you have derived
	// from the workspace: every page follows, beginning with this batch.
	Reset bool         `json:"reset,omitempty"`
	Pages []PageChange `json:"pages"`
	// Checkpoint continues after this batch. Store it in one write with what you derive from the pages.
	Checkpoint string `json:"checkpoint"`
	// More means that further changes are waiting. Without it, the caller has caught up with this device.
	More bool `json:"more,omitempty"`
}

// Changes yields the pages that were edited, renamed, or have arrived or gone since a checkpoint, and then goes on with
// later changes until ctx ends. The checkpoint "" yields all pages. The first batch comes at once, even if it is empty.
//
// It misses nothing, whether or not the app was running or listening. A page comes once for several changes, and may come
// without one after a compaction or a member's removal. Changes feeds an index of the app's own; for a list, see [OpenView].
func (w *Workspace) Changes(ctx context.Context, since string) iter.Seq2[PageChanges, error] {
	return func(yield func(PageChanges, error) bool) {
		for part, err := range w.space.Changes(ctx, since) {
			batch := PageChanges{Reset: part.Reset, Checkpoint: part.Checkpoint, More: part.More}
			for _, c := range part.Pages {
				batch.Pages = append(batch.Pages, PageChange{pageInfoOf(c), Version(doctree.VersionOf(c.Version, c.Locked)), c.Gone})
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}
