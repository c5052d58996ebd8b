package labels

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Settle finds the labelled blocks that public roots reach, unless that is known. After a failure they stay private,
// and the next call tries again.
func (l *Labels) Settle(ctx context.Context) {
	if l.scanned.Load() {
		return
	}
	l.scanning.Lock()
	changed := !l.scanned.Load() && l.scan(ctx, nil) == nil
	l.scanning.Unlock()
	if changed {
		l.o.Changed(ctx, false)
	}
}

// Rescan is Settle after blocks were labelled that a public root may have been missing.
func (l *Labels) Rescan(ctx context.Context) {
	l.scanning.Lock()
	l.scanned.Store(l.Empty())
	l.mu.Lock()
	l.holes = nil
	l.mu.Unlock()
	l.scanning.Unlock()
	l.Settle(ctx)
}

// Recheck is Rescan if missing blocks were labelled since the last scan. It walks all public roots, so a fetch calls it
// at its end.
func (l *Labels) Recheck(ctx context.Context) {
	if l.unchecked.Load() {
		l.Rescan(ctx)
	}
}

// rescanIfRepaired is Rescan if one of the chosen holes is stored now, since the blocks below it are public too.
func (l *Labels) rescanIfRepaired(ctx context.Context, chosen func(hole cid.Cid) bool) {
	l.mu.RLock()
	holes := l.holes
	l.mu.RUnlock()
	if slices.ContainsFunc(holes, func(c cid.Cid) bool { return chosen(c) && l.stored(ctx, c) }) {
		l.Rescan(ctx)
	}
}

// Protect labels all of the stored DAG below root, also the blocks that were here before. Those that a public root
// reaches are served without interruption. The labels are on disk when it returns.
func (l *Labels) Protect(ctx context.Context, root cid.Cid) error {
	fresh := make(map[string]struct{})
	_, err := l.walk(ctx, root, nil, func(hash string) {
		if s, labelled := l.label(hash); !labelled || s == Withheld() {
			fresh[hash] = struct{}{}
		}
	})
	if err == nil && (len(fresh) > 0 || l.unchecked.Load()) {
		l.scanning.Lock()
		err = l.scan(ctx, fresh)
		l.scanning.Unlock()
	}
	if err != nil {
		return fmt.Errorf("label private blocks: %w", err)
	}
	if err := l.Save(ctx); err != nil {
		return err
	}
	if len(fresh) > 0 {
		l.o.Changed(ctx, true)
	}
	return nil
}

// scan walks all public roots, and then adds the fresh labels together with what it has found. It is called with
// scanning held.
func (l *Labels) scan(ctx context.Context, fresh map[string]struct{}) error {
	l.unchecked.Store(false)
	roots, err := l.o.Roots(ctx)
	if err != nil {
		return err
	}
	found := make(map[cid.Cid][]string)
	var holes []cid.Cid
	for _, r := range roots {
		if r.Audience != retain.Everyone {
			continue
		}
		hashes, missing, err := l.labelledBelow(ctx, r.Cid, fresh)
		if err != nil {
			return err
		}
		holes = append(holes, missing...)
		if len(hashes) > 0 {
			found[r.Cid] = hashes
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holes = holes
	clear(l.exposed)
	clear(l.public)
	for root, hashes := range found {
		l.expose(root, hashes)
	}
	for hash := range fresh {
		l.scopes[hash], l.unsaved[hash] = Scope{}, struct{}{}
	}
	l.scanned.Store(true)
	return nil
}

// RootChanged takes note that a root was added, changed or removed. It costs nothing in a repo without labels.
func (l *Labels) RootChanged(ctx context.Context, root cid.Cid) {
	ctx = context.WithoutCancel(ctx) // the root has changed all the same
	l.shared.reset()
	l.scanning.Lock()
	changed, hidden := l.update(ctx, root)
	l.scanning.Unlock()
	if changed {
		l.o.Changed(ctx, hidden)
	}
	l.rescanIfRepaired(ctx, func(cid.Cid) bool { return true })
}

// update is called with scanning held. When in doubt the root is not public, until the next Settle.
func (l *Labels) update(ctx context.Context, root cid.Cid) (changed, hidden bool) {
	l.mu.RLock()
	hashes, was := l.exposed[root]
	l.mu.RUnlock()
	if !was && l.Empty() {
		return false, false
	}
	var (
		roots []retain.Root
		err   error
	)
	if !was {
		hashes, _, err = l.labelledBelow(ctx, root, nil)
	}
	if err == nil && len(hashes) > 0 {
		roots, err = l.o.Roots(ctx)
	}
	if err != nil {
		l.scanned.Store(false)
	}
	is := err == nil && slices.ContainsFunc(roots, func(r retain.Root) bool { return r.Cid == root && r.Audience == retain.Everyone })
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case is && !was:
		l.expose(root, hashes)
	case was && !is:
		delete(l.exposed, root)
		for _, hash := range hashes {
			if l.public[hash]--; l.public[hash] == 0 {
				delete(l.public, hash)
			}
		}
	}
	// Before the first scan, a root that was public has no entry.
	return is != was || !l.scanned.Load() && len(hashes) > 0, !is
}

// expose is called with mu held.
func (l *Labels) expose(root cid.Cid, hashes []string) {
	l.exposed[root] = hashes
	for _, hash := range hashes {
		l.public[hash]++
	}
}

// labelledBelow returns the blocks below root that have a label or are among the fresh ones, and the missing nodes.
func (l *Labels) labelledBelow(ctx context.Context, root cid.Cid, fresh map[string]struct{}) (hashes []string, missing []cid.Cid, err error) {
	missing, err = l.walk(ctx, root, nil, func(hash string) {
		_, isFresh := fresh[hash]
		if _, labelled := l.label(hash); labelled || isFresh {
			hashes = append(hashes, hash)
		}
	})
	return hashes, missing, err
}

// walk visits the DAG below root, as far as its nodes are stored, and returns the missing ones. seen may be nil.
func (l *Labels) walk(ctx context.Context, root cid.Cid, seen *dag.Set, visit func(hash string)) (missing []cid.Cid, _ error) {
	err := dag.Walker{Blocks: l.o.Store, Seen: seen}.Walk(ctx, root, func(n *dag.Node) error {
		if n.State == dag.Missing {
			missing = append(missing, n.Cid)
		}
		if n.State != dag.Inline && n.State != dag.Invalid {
			visit(string(n.Cid.Hash()))
		}
		return nil
	})
	return missing, err
}
