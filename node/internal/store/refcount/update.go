package refcount

import (
	"cmp"
	"context"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/derived"
)

// update counts the pending changes, or all watched roots if the counts are lost. An error loses them.
func (x *Index) update(ctx context.Context) (err error) {
	x.mu.Lock()
	pending, reported, recheck := x.pending, x.reported, time.Since(x.checked) >= repairPeriod
	x.pending = make(map[string]bool)
	if recheck {
		x.checked = time.Now()
	}
	x.mu.Unlock()
	if x.Built() {
		err = x.countPending(ctx, pending)
	} else {
		err = x.counts.Rebuild(func() error { return x.countWatched(ctx) })
	}
	if err == nil && recheck {
		err = x.countArrivals(ctx, x.lost)
	}
	if err := x.finish(err); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.synced = reported
	return nil
}

// finish ends a change of the tables. One that has failed half way loses the counts.
func (x *Index) finish(err error) error {
	var damaged Class
	err = cmp.Or(err, x.lost.Scan("", func(_, class string) bool { damaged |= Class(class[0]); return true }))
	x.damaged.Store(uint32(damaged))
	if err != nil {
		x.counts.Drop()
	}
	return err
}

func (x *Index) countWatched(ctx context.Context) error {
	for _, t := range []*derived.Table{x.watched, x.unwatched, x.lost, x.awaited} {
		if err := t.Rebuild(func() error { return nil }); err != nil {
			return err
		}
	}
	roots, err := x.o.Roots.Watched(ctx)
	if err != nil {
		return err
	}
	return x.replace(ctx, x.watched, roots)
}

func (x *Index) countPending(ctx context.Context, ids map[string]bool) error {
	var roots []Root
	for id := range ids {
		r, err := x.o.Roots.Lookup(ctx, id)
		if err != nil {
			return err
		}
		roots = append(roots, r)
	}
	return x.replace(ctx, x.watched, roots)
}

// countUnwatched uncounts the unwatched roots that are gone. With all it also counts the new ones, and the nodes that
// have arrived.
func (x *Index) countUnwatched(ctx context.Context, all bool) error {
	roots, err := x.o.Roots.Unwatched(ctx)
	if err != nil {
		return err
	}
	listed := make(map[string]bool)
	for _, r := range roots {
		listed[r.ID] = true
	}
	if !all {
		roots = nil
	}
	err = x.unwatched.Scan("", func(id, _ string) bool {
		if !listed[id] {
			roots = append(roots, Root{ID: id})
		}
		return true
	})
	if err == nil {
		err = x.replace(ctx, x.unwatched, roots)
	}
	if err == nil && all {
		err = cmp.Or(x.countArrivals(ctx, x.awaited), x.countArrivals(ctx, x.lost))
	}
	return x.finish(err)
}

// replace gives roots their new classes and CIDs. It counts the gains before the losses, so the blocks that pass from one root
// to another are not read.
func (x *Index) replace(ctx context.Context, counted *derived.Table, roots []Root) error {
	var losses []reference
	for _, r := range roots {
		// A root's record is one byte of classes, followed by its CID. If the CID has changed, the old one loses all
		// its classes, and the new one starts without any.
		var old Class
		record, err := counted.Get(r.ID)
		if record != "" {
			old = Class(record[0])
			var was cid.Cid
			was, err = cid.Cast([]byte(record[1:]))
			r.Cid = cmp.Or(r.Cid, was)
			if r.Cid != was {
				losses, old = append(losses, reference{was, old}), 0
			}
		}

		if old&^r.Class != 0 {
			losses = append(losses, reference{r.Cid, old &^ r.Class})
		}
		if err == nil && r.Class&^old != 0 {
			err = x.count(ctx, reference{r.Cid, r.Class &^ old}, 1)
		}

		switch {
		case err != nil:
			return err
		case r.Class == old:
		case r.Class == 0:
			counted.Set(r.ID, "")
		default:
			counted.Set(r.ID, string([]byte{byte(r.Class)})+r.Cid.KeyString())
		}
	}

	for _, loss := range losses {
		if err := x.count(ctx, loss, -1); err != nil {
			return err
		}
	}
	return nil
}

// countArrivals counts the links of those missing nodes that are stored now.
func (x *Index) countArrivals(ctx context.Context, missing *derived.Table) (err error) {
	scanErr := missing.Scan("", func(key, _ string) bool {
		c, _ := cid.Cast([]byte(key)) // it was a CID
		err = x.count(ctx, reference{cid: c}, 1)
		return err == nil
	})
	return cmp.Or(err, scanErr)
}
