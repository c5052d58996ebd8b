package spaces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// A merged twin stays in use, since an absent member may have edited it. It only leaves the list and gives up its name.

// isMerged reports whether a page in use stands for a document.
func (w *Workspace) isMerged(l *workspace.Listing, id commit.ID) bool {
	page := l.MergedInto(id)
	return l.Has(page) && w.isInUse(l, page)
}

// isShown reports whether a document appears in the list, and holds its name.
func (w *Workspace) isShown(l *workspace.Listing, id commit.ID) bool {
	return w.isInUse(l, id) && !w.isMerged(l, id)
}

// named returns the documents that hold a name, sorted.
func (w *Workspace) named(l *workspace.Listing, name string) []commit.ID {
	return slices.DeleteFunc(l.Named(name), func(id commit.ID) bool { return !w.isShown(l, id) })
}

// withMerged appends to some pages their merged twins that are wanted, and the twins of those.
func withMerged(l *workspace.Listing, isWanted func(commit.ID) bool, pages ...commit.ID) []commit.ID {
	for i := 0; i < len(pages); i++ {
		for _, twin := range l.MergedTwins(pages[i]) {
			if isWanted(twin) {
				pages = append(pages, twin)
			}
		}
	}
	return pages
}

// family returns the page that stands for a document in use, and all twins of that page. Each precedes those that were
// merged into it, whose receipts it brings along.
func (w *Workspace) family(l *workspace.Listing, id commit.ID) (page commit.ID, twins []commit.ID) {
	for w.isMerged(l, id) {
		id = l.MergedInto(id)
	}
	shown := w.named(l, l.Name(id))
	if len(shown) == 0 {
		shown = []commit.ID{id}
	}
	all := withMerged(l, func(twin commit.ID) bool { return w.isInUse(l, twin) }, shown...)
	return all[0], all[1:]
}

// Twin is a document that awaits a merge.
// replica.Twin documents it.
type Twin struct {
	ID   commit.ID
	Page WorkspaceDoc
}

// Twins returns the documents that await a merge, in the order of their pages.
func (w *Workspace) Twins(ctx context.Context) (list []Twin, err error) {
	docs, err := w.Docs(ctx)
	if err != nil {
		return nil, err
	}
	err = w.Call(ctx, "list the twins of", func(ctx context.Context, l *workspace.Listing) error {
		for _, d := range docs {
			page, twins := w.family(l, d.ID)
			if page != d.ID {
				continue
			}
			for _, twin := range twins {
				if !w.isMerged(l, twin) || !w.hasAbsorbed(ctx, page, twin) {
					list = append(list, Twin{twin, d})
				}
			}
		}
		return ctx.Err()
	})
	return list, err
}

// hasAbsorbed is false too if this device cannot tell. A merge then says why.
func (w *Workspace) hasAbsorbed(ctx context.Context, pageID, twinID commit.ID) (has bool) {
	page, twin := w.local(ctx, pageID), w.local(ctx, twinID)
	if page == nil || twin == nil {
		return false
	}
	err := twin.stored.WithCopy(ctx, func(core *crdt.Doc) error {
		return page.stored.UseSealed(ctx, func(s *stored.State) (err error) {
			has, err = s.Core.HasAbsorbed(core)
			return err
		})
	})
	return has && err == nil
}

// Conflict is a value that both a page and its twin have changed.
// replica.Conflict documents it.
type Conflict struct {
	Twin commit.ID
	Path []string
}

// Merge merges all twins of a document, given by its name or ID, and returns their page.
func (w *Workspace) Merge(ctx context.Context, nameOrID string) (page WorkspaceDoc, conflicts []Conflict, err error) {
	err = w.Call(ctx, fmt.Sprintf("merge %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolve(l, nameOrID)
		if err != nil { // as in Open
			id, err = w.resolveAfterSync(ctx, nameOrID)
		}
		if err != nil {
			return err
		}
		if !w.isInUse(l, id) {
			return fmt.Errorf("it is deleted; restore it first: %w", store.ErrUnknown)
		}

		id, twins := w.family(l, id)
		page = entryOf(l, id)
		if conflicts, err = w.refresh(ctx, page.ID, twins); err != nil {
			return err
		}

		for i, twin := range twins {
			found, err := w.absorbLast(ctx, page.ID, twins[:i+1])
			conflicts = append(conflicts, found...)
			if err != nil {
				return err
			}

			// The page is written first, so a crash leaves the twin in the list.
			if l.MergedInto(twin) == page.ID {
				continue
			}
			if err := w.EditIndex(ctx, func(tx *crdt.Tx) { workspace.SetMerged(tx, twin, page.ID) }); err != nil {
				return err
			}
		}
		return nil
	})
	return page, conflicts, err
}

// refresh precedes a merge that is due. A twin that has absorbed others would bring the page its old copy of them, with
// the lines that they have deleted since. So it first gets their changes itself.
func (w *Workspace) refresh(ctx context.Context, page commit.ID, twins []commit.ID) (conflicts []Conflict, _ error) {
	isDue := func(twin commit.ID) bool { return !w.hasAbsorbed(ctx, page, twin) }
	if len(twins) < 2 || !slices.ContainsFunc(twins, isDue) {
		return nil, nil
	}

	// A document absorbs only those with greater IDs, so they go first.
	twins = slices.SortedFunc(slices.Values(twins), commit.ID.Compare)
	for i, twin := range slices.Backward(twins) {
		doc, err := w.await(ctx, twin)
		if err != nil {
			return conflicts, fmt.Errorf("open %s: %w", twin, err)
		}
		own, err := stored.Query(ctx, doc, func(s *stored.State) []commit.ID {
			return slices.DeleteFunc(slices.Clone(twins[i+1:]), func(id commit.ID) bool { return !inspect.HasMerged(s.Core, id) })
		})
		if err != nil {
			return conflicts, err
		}

		for k := range own {
			found, err := w.absorbLast(ctx, twin, own[:k+1])
			conflicts = append(conflicts, found...)
			if err != nil {
				return conflicts, err
			}
		}
	}
	return conflicts, nil
}

// absorbLast gives a page what it lacks of the last of some twins. Its receipts may make those of any of them lose, so it
// then goes over them all.
func (w *Workspace) absorbLast(ctx context.Context, page commit.ID, twins []commit.ID) (conflicts []Conflict, _ error) {
	last := twins[len(twins)-1]
	if w.hasAbsorbed(ctx, page, last) {
		return nil, nil
	}
	for _, twin := range slices.Concat([]commit.ID{last}, twins) {
		paths, err := w.absorb(ctx, page, twin)
		if err != nil {
			return conflicts, err
		}
		for _, path := range paths {
			conflicts = append(conflicts, Conflict{twin, path})
		}
	}
	return conflicts, nil
}

// absorb gives a page what it lacks of a twin.
func (w *Workspace) absorb(ctx context.Context, pageID, twinID commit.ID) (conflicts [][]string, _ error) {
	if w.hasAbsorbed(ctx, pageID, twinID) {
		return nil, nil
	}
	twin, err := w.awaitLatest(ctx, twinID)
	if err != nil {
		return nil, err
	}
	page, err := w.awaitLatest(ctx, pageID)
	if err != nil {
		return nil, err
	}
	core, err := twin.stored.OpenCopy(ctx)
	if err != nil {
		return nil, err
	}

	absorb := func(s *stored.State) (err error) {
		conflicts, err = s.Core.Absorb(core)
		return err
	}
	_, err = WhenReleased(ctx, page, func() ([]commit.ID, error) { return page.stored.Edit(ctx, "", absorb) })
	return conflicts, err
}

// mergeAgainTime bounds the merge that follows a withdrawal, which may have to fetch its twin.
const mergeAgainTime = time.Minute

// standInTime is the least time that a device leaves to the author of a lost merge. It waits up to twice as long, so
// that several devices seldom step in at once.
const standInTime = 3 * time.Second

// MergeAgain merges, in the background, the twins of which a change has withdrawn a merge, or has made one lose. That
// withdraws the merge if its author is away, and brings the edits that only it had read. A twin that lacks a merged version is
// tried again when commits arrive. After another failure, or a restart, it is listed as due. The document is locked.
func (d *Doc) MergeAgain(c *stored.Change) {
	w := d.Workspace()
	if w == nil {
		return
	}
	if page := d.owedTo.Load(); page != nil && len(c.Report.Applied) > 0 {
		d.set.Spawn(func() { w.mergeAgain(page, d.id, 0) })
	}

	if c.State.Core.Role(commit.AuthorOf(c.Key)) < commit.Write {
		return
	}

	mergeDisputed := func(commits []block.Block, wait time.Duration) {
		twins, err := inspect.DisputedTwins(c.State.Core, commits)
		if err != nil {
			d.set.Log.Info("find lost merges", "doc", d.id, "err", err)
		}
		for _, id := range twins {
			d.set.Spawn(func() { w.mergeAgain(new(d.id), id, wait) })
		}
	}
	mergeDisputed(c.Own, 0)
	mergeDisputed(c.Report.Applied, standInTime+rand.N(standInTime))
}

func (w *Workspace) mergeAgain(page *commit.ID, twinID commit.ID, wait time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), wait+mergeAgainTime)
	defer cancel()
	err := w.Call(ctx, "merge a twin in", func(ctx context.Context, _ *workspace.Listing) error {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}

		twin := w.local(ctx, twinID)
		if twin != nil {
			twin.owedTo.Store(page)
		}
		_, err := w.absorb(ctx, *page, twinID)
		if twin != nil && !errors.Is(err, crdt.ErrMissing) {
			twin.owedTo.CompareAndSwap(page, nil)
		}
		return err
	})
	if err != nil {
		w.index.set.Log.Info("merge a twin again", "doc", *page, "twin", twinID, "err", err)
	}
}

// awaitLatest is await with the edits of the connected members, which spares most concurrent merges their withdrawal.
func (w *Workspace) awaitLatest(ctx context.Context, id commit.ID) (*Doc, error) {
	_, err := w.await(ctx, id)
	d := w.space.doc(id)
	if err != nil || d == nil {
		return nil, fmt.Errorf("open %s: %w", id, cmp.Or(err, errGone))
	}
	d.members.PullBriefly(ctx)
	return d, nil
}

// MergedTwins returns, for each page that has any, the twins in use that it stands for.
func (w *Workspace) MergedTwins(ctx context.Context) (twins map[commit.ID][]commit.ID, err error) {
	err = w.Call(ctx, "list the merged twins of", func(_ context.Context, l *workspace.Listing) error {
		twins = make(map[commit.ID][]commit.ID)
		for _, id := range l.IDs() {
			family := withMerged(l, func(twin commit.ID) bool { return w.isInUse(l, twin) }, id)
			if len(family) > 1 && w.isShown(l, id) {
				twins[id] = slices.SortedFunc(slices.Values(family[1:]), commit.ID.Compare)
			}
		}
		return nil
	})
	return twins, err
}
