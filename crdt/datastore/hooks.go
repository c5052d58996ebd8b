package datastore

import (
	"context"
	"hash/maphash"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// hooks calls the hooks of Options. It remembers the last reported value of each key, so that no change is reported
// twice, and none is missed when the document reports only that anything may have changed.
type hooks struct {
	o        Options
	doc      *replica.Doc
	seed     maphash.Seed
	reported map[ds.Key]uint64 // hashes of values
}

// newHooks returns hooks that count the document's present content as reported.
func newHooks(ctx context.Context, doc *replica.Doc, o Options) (*hooks, error) {
	if o.PutHook == nil {
		o.PutHook = func(ds.Key, []byte) {}
	}
	if o.DeleteHook == nil {
		o.DeleteHook = func(ds.Key) {}
	}
	h := &hooks{o: o, doc: doc, seed: maphash.MakeSeed(), reported: make(map[ds.Key]uint64)}
	fields, err := doc.Fields(ctx)
	for _, f := range fields {
		if k, value, ok := entry(f); ok {
			h.reported[k] = maphash.String(h.seed, value)
		}
	}
	return h, err
}

// watch reports changes until ctx ends or the document is closed.
func (h *hooks) watch(ctx context.Context) {
	for delta, err := range h.doc.Watch(ctx) {
		switch {
		case err != nil:
			return
		case delta.Kind == commit.Register:
			if h.checkKey(ctx, delta.Path) != nil {
				return
			}
		case len(delta.Path) == 0 || delta.Kind == commit.Map: // which may have been removed
			if h.compare(ctx) != nil {
				return
			}
		}
	}
}

// checkKey reports a register if it has changed.
func (h *hooks) checkKey(ctx context.Context, path []string) error {
	k, ok := keyOf(path)
	if !ok {
		return nil
	}
	f, ok, err := h.doc.Field(ctx, path...)
	if err != nil {
		return err
	}
	if value, isBytes := f.Bytes(); ok && isBytes {
		h.put(k, value)
	} else {
		h.remove(k)
	}
	return nil
}

// compare reports all keys that have changed.
func (h *hooks) compare(ctx context.Context) error {
	fields, err := h.doc.Fields(ctx)
	if err != nil {
		return err
	}
	there := make(map[ds.Key]bool, len(fields))
	for _, f := range fields {
		if err := ctx.Err(); err != nil {
			return err
		}
		if k, value, ok := entry(f); ok {
			there[k] = true
			h.put(k, value)
		}
	}
	for k := range h.reported {
		if there[k] {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		h.remove(k)
	}
	return nil
}

// put calls PutHook unless the value was reported already.
func (h *hooks) put(k ds.Key, value string) {
	hash := maphash.String(h.seed, value)
	if before, ok := h.reported[k]; !ok || before != hash {
		h.reported[k] = hash
		h.o.PutHook(k, []byte(value))
	}
}

// remove calls DeleteHook if the key had a value.
func (h *hooks) remove(k ds.Key) {
	if _, ok := h.reported[k]; ok {
		delete(h.reported, k)
		h.o.DeleteHook(k)
	}
}
