package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// restoredName is the name of a restored pin whose own name is unknown.
const restoredName = "restored"

// stored returns a walker of the blocks that are stored as copies, and with inPlace also of the references. A failed
// read is an error: a root that seemed incomplete would lose its name and its tickets.
func (r *restore) stored(inPlace bool) dag.Walker {
	files := r.Collector.Files()
	onlyInFile := func(ctx context.Context, c cid.Cid) bool { return files != nil && files.Uncopied(ctx, c) }
	w := dag.Walker{Blocks: r.store, Size: func(ctx context.Context, c cid.Cid) (int, error) {
		if onlyInFile(ctx, c) {
			return 0, block.ErrNotFound // Size would look at the user's file
		}
		return r.store.Size(ctx, c)
	}}
	if inPlace {
		w.InPlace = func(ctx context.Context, c cid.Cid) bool { return r.intact.Has(c) || onlyInFile(ctx, c) }
	}
	return w
}

// lacksCopy reports whether a block is known to have no copy here. After a failed read, the walk that follows decides.
func (r *restore) lacksCopy(ctx context.Context, c cid.Cid) bool {
	_, err := r.stored(false).Size(ctx, c)
	return errors.Is(err, block.ErrNotFound) || block.Check(c) != nil
}

// countMissing counts the missing blocks below a root. It skips the DAGs that it has found whole, so that a version
// of a folder costs only its changes.
func (r *restore) countMissing(ctx context.Context, root cid.Cid, inPlace bool) (int, error) {
	whole := &r.whole
	var isThere func(cid.Cid) bool
	if inPlace {
		whole, isThere = &r.wholeInPlace, r.intact.Has
	}
	missing, err := countMissing(ctx, r.stored(inPlace), whole, root, isThere)
	if missing > 0 || err != nil {
		*whole = dag.Set{} // the walk has added nodes that are not whole
	}
	return missing, err
}

// trustedRoots yields the old roots that become roots here.
func (r *restore) trustedRoots() iter.Seq[retain.Saved] {
	return func(yield func(retain.Saved) bool) {
		for _, old := range r.repos {
			for _, s := range old.roots {
				if !old.outdated && s.Cid.Defined() && !yield(s) {
					return
				}
			}
		}
	}
}

// listAudiences sorts the trusted roots into public and private ones.
func (r *restore) listAudiences() {
	for s := range r.trustedRoots() {
		if s.Audience == retain.Everyone {
			r.public = append(r.public, s.Cid)
		}
		if s.Audience == retain.TicketHolders || s.MayTurnPrivate {
			r.private = append(r.private, s.Cid)
		}
	}
}

// adoptRoots makes roots for the restored blocks: first the old roots, then pins for content that may have lost its
// root.
func (r *restore) adoptRoots(ctx context.Context) error {
	// A record without a root withdraws something, so it comes first, and counts even if it is outdated.
	for _, old := range r.repos {
		for _, s := range old.roots {
			if s.Cid.Defined() {
				continue
			}
			if _, err := s.Adopt(ctx); err != nil {
				return fmt.Errorf("%ss: %w", s.Kind, err)
			}
		}
	}

	if err := r.findIntact(ctx); err != nil {
		return err
	}
	for s := range r.trustedRoots() {
		if err := r.adopt(ctx, s); err != nil {
			return fmt.Errorf("%s %s: %w", s.Kind, s.Cid, err)
		}
	}

	// Any block of a doubtful repo may have belonged to a lost root, so it counts as an orphan.
	var outdated []retain.Saved
	orphans := r.loose
	for _, old := range r.repos {
		if old.outdated {
			outdated = append(outdated, old.roots...)
		}
		if old.doubtful {
			orphans = append(orphans, old.blocks...)
		}
	}
	if err := r.pinRest(ctx, outdated, orphans); err != nil {
		return err
	}
	return r.pinBelowDirect(ctx, orphans)
}

// mayHaveOrphans reports whether a block may need a pin although no old root names it.
func (r *restore) mayHaveOrphans() bool {
	return len(r.loose) > 0 || slices.ContainsFunc(r.repos, func(old *oldRepo) bool { return old.doubtful })
}

// pinBelowDirect pins the link targets of directly pinned blocks, if the roots of their repo are in doubt. Such a
// link keeps nothing, yet makes pinRest pass over its target, whose own pin may be lost.
func (r *restore) pinBelowDirect(ctx context.Context, orphans []cid.Cid) error {
	direct := new(dag.Set)
	for _, old := range r.repos {
		for _, s := range old.roots {
			if s.Kind == pin.DirectKind {
				direct.Visit(s.Cid)
			}
		}
	}
	from := r.stored(r.inPlace)
	for _, c := range orphans {
		if !direct.Has(c) {
			continue
		}
		n, err := from.Load(ctx, c)
		if err != nil {
			return err
		}
		for _, l := range n.Links {
			if r.lacksCopy(ctx, l.Cid) {
				continue
			}
			if err := r.pinParts(ctx, pin.Pin{Cid: l.Cid, Name: restoredName, Private: true}); err != nil {
				return fmt.Errorf("pin %s: %w", l.Cid, err)
			}
		}
	}
	return nil
}

// adopt makes an old root a root here. If it lacks blocks, its whole parts are pinned instead.
func (r *restore) adopt(ctx context.Context, s retain.Saved) error {
	r.linked.Visit(s.Cid)

	// Unless the root may be partial, it promises all its blocks, so check them. A mutable root is adopted even if some
	// are missing.
	if !s.Partial && !s.InPlace { // an in-place file may have a block whose copy is lost
		if err := r.Collector.CopyIn(ctx, r.store, s.Cid); err != nil && !errors.Is(err, block.ErrNotFound) {
			return err
		}
	}
	if !s.Partial {
		missing, err := r.countMissing(ctx, s.Cid, s.InPlace)
		if err == nil && s.InPlace && !r.intact.Complete() {
			err = r.noteFiles(ctx, s)
		}
		if err != nil {
			return err
		}
		if missing > 0 {
			r.o.Note(fmt.Sprintf("%s %s %s is incomplete (missing blocks: %d)", s.Kind, s.Cid, s.Name, missing))
			if !s.Mutable {
				return r.pinParts(ctx, pin.Pin{Cid: s.Cid, Name: cmp.Or(s.Name, restoredName), Private: s.Audience != retain.Everyone})
			}
			r.res.Incomplete++
		}
	}

	changed, err := s.Adopt(ctx)
	if err == nil && changed && len(s.Advertise) > 0 {
		err = r.Provide(ctx, s.Advertise...)
	}
	if err != nil || !changed {
		return err
	}

	// Pins are reported one by one, and other roots are only counted.
	if s.Kind != r.Pins.Kind() {
		r.res.Roots++
		return nil
	}
	p, err := r.Pins.Get(ctx, s.Cid)
	if err == nil {
		r.pinned(p)
	}
	return err
}

// pinRest pins the roots that CAR files name, as an import would. Outdated roots, and blocks that nothing links
// to, may have been shared by ticket or withdrawn: their pins are private.
func (r *restore) pinRest(ctx context.Context, outdated []retain.Saved, orphans []cid.Cid) error {
	inFiles := new(dag.Set)
	for _, c := range r.loose {
		inFiles.Visit(c)
	}

	var pins []pin.Pin
	for _, c := range r.named {
		if r.lacksCopy(ctx, c) {
			continue
		}
		err := r.CheckLinks(ctx, c, inFiles.Has)
		if errors.Is(err, access.ErrPrivate) {
			r.skip("the public pin %s: %v", c, err) // the file's blocks get private pins, as orphans
			continue
		}
		if err != nil {
			return err
		}
		pins = append(pins, pin.Pin{Cid: c, Name: restoredName})
		r.public = append(r.public, c)
		r.linked.Visit(c)
	}

	for _, s := range outdated {
		if !s.Cid.Defined() || s.Partial {
			continue
		}
		n, err := r.stored(s.InPlace).Load(ctx, s.Cid)
		if err != nil {
			return err
		}
		if !n.Absent() {
			pins = append(pins, pin.Pin{Cid: s.Cid, Name: cmp.Or(s.Name, restoredName), Private: true})
			r.linked.Visit(s.Cid)
		}
	}

	// The orphans come last, so that a root that was chosen above gets no second pin.
	seen := new(dag.Set)
	for _, c := range orphans {
		if !r.linked.Has(c) && seen.Visit(c) {
			pins = append(pins, pin.Pin{Cid: c, Name: restoredName, Private: true})
		}
	}

	for _, p := range pins {
		if err := r.pinParts(ctx, p); err != nil {
			return fmt.Errorf("pin %s: %w", p.Cid, err)
		}
	}
	return nil
}

// pinParts pins a DAG if it is complete, and otherwise each complete subtree of it.
func (r *restore) pinParts(ctx context.Context, p pin.Pin) error {
	root, from := p.Cid, r.stored(r.inPlace)
	return from.Walk(ctx, root, func(n *dag.Node) error {
		missing, err := r.countMissing(ctx, n.Cid, r.inPlace)
		if missing > 0 && n.Cid == root {
			r.res.Incomplete++
		}
		if err != nil || missing > 0 {
			return err
		}
		n.Links = nil // the pin keeps them
		v, err := r.Collector.FilesBelow(ctx, n.Cid)
		if err != nil {
			return err
		}
		p.Cid, p.InPlace = n.Cid, v.Files > 0
		return r.pin(ctx, p)
	})
}

func (r *restore) pin(ctx context.Context, p pin.Pin) error {
	if _, inline := block.Inline(p.Cid); inline {
		return nil // it is nowhere to be collected
	}
	// A pin that is here keeps its audience and its name, and gets no name that was made up.
	if old, err := r.Pins.Get(ctx, p.Cid); err == nil {
		hasOwnName := old.Name != "" && old.Name != restoredName
		if hasOwnName || p.Name == restoredName {
			return nil
		}
		p.Private = old.Private
	}
	p.Created = time.Now().UTC()
	err := r.Pins.Update(ctx, p.Cid, func(pin.Pin) pin.Pin { return p })
	if err == nil && !p.Private {
		err = r.Provide(ctx, p.Cid)
	}
	if err == nil {
		r.pinned(p)
	}
	return err
}

func (r *restore) pinned(p pin.Pin) {
	r.res.Pins++
	if p.Private {
		r.res.Private++
	}
	r.o.Pinned(p)
}
