package stored

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Delta is a notification that part of a document has changed.
// replica.Delta documents it.
type Delta struct {
	Path   []string
	Kind   commit.Kind
	Author commit.Author
	Local  bool
	Voided bool
}

// deltasMax is how many deltas wait for a watcher. Beyond that they are coalesced into one without a path.
const deltasMax = 256

// observers are the callers of Watch and Follow on one document.
type observers struct {
	mu        sync.Mutex // guards the following; unlike the document's, never held while a caller's function runs
	watchers  map[*watcher]struct{}
	followers []*func(Step) // replaced, never modified
}

// watcher is the queue of one call of Watch.
type watcher struct {
	wake chan struct{} // a token when deltas are waiting
	// The following are guarded by the observers' mu.
	order []Delta
	seen  map[string]bool
	any   bool // the queue has overflowed into one delta without a path
}

// put adds deltas. The observers' mu is held.
func (w *watcher) put(deltas []Delta) {
	if len(deltas) == 0 {
		return
	}
	for _, x := range deltas {
		if w.any || w.seen[x.key()] {
			continue
		}
		if len(w.order) == deltasMax {
			w.order, w.any = []Delta{{}}, true
			clear(w.seen)
			continue
		}
		x.Path = slices.Clone(x.Path) // each watcher gets its own copy
		w.order = append(w.order, x)
		w.seen[x.key()] = true
	}
	notify.Send(w.wake)
}

// key returns a string that is equal for equal deltas.
func (x Delta) key() string {
	b := []byte{0, byte(x.Kind)}
	if x.Local {
		b[0] |= 1
	}
	if x.Voided {
		b[0] |= 2
	}
	b = append(b, x.Author[:]...)
	for _, k := range x.Path {
		b = append(append(b, 0), strings.ReplaceAll(k, "\x00", "\x00\x01")...)
	}
	return string(b)
}

// Watch yields changes from the start of the iteration until ctx ends.
func (d *Doc) Watch(ctx context.Context) iter.Seq2[Delta, error] {
	return func(yield func(Delta, error) bool) {
		if err := d.Alive(); err != nil {
			yield(Delta{}, err)
			return
		}
		if d.editor.Inside() {
			yield(Delta{}, ErrInUpdate)
			return
		}

		// The first delta is queued together with the registration, so no change can fall between the two.
		w := &watcher{wake: make(chan struct{}, 1), seen: make(map[string]bool)}
		d.observers.mu.Lock()
		if d.observers.watchers == nil {
			d.observers.watchers = make(map[*watcher]struct{})
		}
		d.observers.watchers[w] = struct{}{}
		w.put([]Delta{{}})
		d.observers.mu.Unlock()
		defer func() {
			d.observers.mu.Lock()
			delete(d.observers.watchers, w)
			d.observers.mu.Unlock()
		}()

		for {
			select {
			case <-ctx.Done():
				return
			case <-d.set.closed:
				yield(Delta{}, store.ErrClosed)
				return
			case <-d.Gone():
				yield(Delta{}, store.ErrUnknown)
				return
			case <-w.wake:
			}
			for _, x := range d.observers.drain(w) {
				if ctx.Err() != nil || !yield(x, nil) {
					return
				}
			}
		}
	}
}

// drain removes and returns the deltas that wait for a watcher.
func (o *observers) drain(w *watcher) []Delta {
	o.mu.Lock()
	defer o.mu.Unlock()
	list := w.order
	w.order, w.any = nil, false
	clear(w.seen)
	return list
}

// deltas returns the deltas of a change, or nil if the document has no watcher.
func (d *Doc) deltas(ctx context.Context, c *Change) []Delta {
	d.observers.mu.Lock()
	watched := len(d.observers.watchers) > 0
	d.observers.mu.Unlock()
	if !watched {
		return nil
	}
	var list []Delta
	if crash, _ := callback.Recover(func() error { list = d.deltasOfChange(ctx, c); return nil }); crash != nil {
		return []Delta{{}} // a delta without a path: anything may have changed
	}
	return list
}

// deltasOfChange returns one delta for each object that each commit of a change touches.
func (d *Doc) deltasOfChange(ctx context.Context, c *Change) (list []Delta) {
	for _, b := range c.Own[:c.early] {
		list = d.appendDeltas(list, c.State.Core, b, Delta{Local: true})
	}
	for _, b := range c.Report.Applied {
		list = d.appendDeltas(list, c.State.Core, b, Delta{})
	}
	for _, b := range c.Own[c.early:] {
		list = d.appendDeltas(list, c.State.Core, b, Delta{Local: true})
	}
	if len(c.Report.Restored) > 0 || c.lockedChanged {
		return []Delta{{}} // usually commits wait for their keys, or have just received them
	}
	for _, id := range slices.Concat(c.Report.Void, c.Report.Outside) {
		b, err := d.set.Store.Block(ctx, id)
		if err != nil {
			return []Delta{{}} // a delta without a path: anything may have changed
		}
		list = d.appendDeltas(list, c.State.Core, b, Delta{Voided: true})
	}
	return list
}

// opsOf returns the operations of a commit. It takes mu, since decryption shares its buffers and
// ciphers with the editors' encryption.
func (d *Doc) opsOf(core *crdt.Doc, c *commit.Commit) (*commit.Ops, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return core.Ops(c)
}

// appendDeltas appends one delta for each object that a commit changes, with the flags of like.
func (d *Doc) appendDeltas(list []Delta, core *crdt.Doc, b block.Block, like Delta) []Delta {
	c, _, err := commit.Decode(b)
	if err != nil {
		return list // it could not have been applied
	}
	like.Author = c.Author
	ops, err := d.opsOf(core, c)
	if err != nil {
		return list
	}

	// A parent precedes its children in the table, so its path is ready.
	paths := make([][]string, len(ops.Objects))
	for i, o := range ops.Objects {
		if o.Parent >= 0 {
			paths[i] = append(paths[i], paths[o.Parent]...)
		}
		paths[i] = append(paths[i], o.Key)
	}

	said := make(map[int]bool)
	for op := range ops.All() {
		if said[op.Object] {
			continue
		}
		said[op.Object] = true
		x := like
		if op.Object >= 0 {
			x.Path, x.Kind = paths[op.Object], ops.Objects[op.Object].Kind
		}
		list = append(list, x)
	}
	return list
}

// notify wakes watchers and callers of Wait. mu is held.
func (d *Doc) notify(deltas []Delta) {
	d.observers.mu.Lock()
	defer d.observers.mu.Unlock()
	for w := range d.observers.watchers {
		w.put(deltas)
	}
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// nextChange returns a channel that the next notify closes. mu is held.
func (d *Doc) nextChange() <-chan struct{} {
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.changed
}
