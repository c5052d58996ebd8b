// Package datastore presents a replicated document as a go-datastore, in place of go-ds-crdt.
//
// [New] wraps a document of package replica, which stores, syncs and closes it. Several nodes then use the same keys,
// each on its own disk, with [Datastore.Put], [Datastore.Get], [Datastore.Delete], [Datastore.Query] and
// [Datastore.Batch]. The hooks in [Options] report changes.
//
// Read datastore.go first; batch.go has batches, and hooks.go the hooks.
//
// The value of /a/b is the register b in the document's map a. Of concurrent puts, the same one
// wins on every node, and a put wins over a concurrent delete. Only registers that hold bytes
// and whose names are valid namespaces are keys; all other content is ignored.
//
// Invariant: Put, Delete and Commit are durable when they return, and a query reads a
// consistent snapshot.
package datastore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Options sets a Datastore's hooks. The zero value has none.
type Options struct {
	// PutHook is called when any node changes a key's value: see DeleteHook.
	PutHook func(ds.Key, []byte)
	// DeleteHook is called when a key is removed. Hooks run one at a time, asynchronously, and may
	// use the Datastore but not Close it. If a key changes again before its hook runs, only the
	// last change is reported.
	DeleteHook func(ds.Key)
}

// Datastore is a document as a datastore. It is safe for concurrent use.
type Datastore struct {
	doc     *replica.Doc
	stop    context.CancelFunc
	watcher sync.WaitGroup
}

var _ ds.Batching = (*Datastore)(nil)

var errZero = errors.New("use of a zero Datastore: get one from New")

// SizeError means that a value does not fit in a commit.
type SizeError struct {
	Key  ds.Key
	Size int // of the value, in bytes
	Max  int // the limit for this key
}

func (e *SizeError) Error() string {
	return fmt.Sprintf("value of %d bytes for %s: at most %d fit into a commit", e.Size, e.Key, e.Max)
}

// Unwrap returns [crdt.ErrFull].
func (e *SizeError) Unwrap() error { return crdt.ErrFull }

// New returns a datastore over doc. Hooks report changes from now on; a datastore with hooks
// must be closed.
func New(ctx context.Context, doc *replica.Doc, o Options) (*Datastore, error) {
	if doc == nil || doc.ID() == (commit.ID{}) {
		return nil, errors.New("open datastore: no document: create, open or join one first")
	}
	d := &Datastore{doc: doc, stop: func() {}}
	if o.PutHook == nil && o.DeleteHook == nil {
		return d, nil
	}
	h, err := newHooks(ctx, doc, o)
	if err != nil {
		return nil, fmt.Errorf("open datastore of document %s: %w", doc.ID(), err)
	}
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.stop = stop
	d.watcher.Go(func() { h.watch(watching) })
	return d, nil
}

// Close stops the hooks and waits for a running one. The document stays open and usable through
// the Datastore. Later calls do nothing.
func (d *Datastore) Close() error {
	if d.doc == nil {
		return errZero
	}
	d.stop()
	d.watcher.Wait()
	return nil
}

// path returns the path of a key's register.
func path(k ds.Key) []string {
	return strings.Split(strings.TrimPrefix(ds.NewKey(k.String()).String(), "/"), "/")
}

// keyOf is the key of the register at a path. ok is false if it has none: others may have used
// names that cannot be namespaces.
func keyOf(at []string) (k ds.Key, ok bool) {
	k = ds.NewKey("/" + strings.Join(at, "/"))
	return k, slices.Equal(path(k), at)
}

// entry returns a register's key and value. ok is false unless it has a valid key and holds bytes.
func entry(f crdt.Field) (k ds.Key, value string, ok bool) {
	value, ok = f.Bytes()
	if ok {
		k, ok = keyOf(f.Path)
	}
	return k, value, ok
}

// fits returns a *SizeError if a value of this size is too large for the key.
func fits(k ds.Key, size int) error {
	if most := crdt.ValueSizeMax(path(k)...); size > most {
		return &SizeError{k, size, most}
	}
	return nil
}

// Put durably sets a key's value, then announces it to peers. An oversized value gives a
// *[SizeError]. Keys have up to 32 namespaces of up to 1 KiB of UTF-8.
func (d *Datastore) Put(ctx context.Context, k ds.Key, value []byte) error {
	return d.update(ctx, "put", k, edit{key: k, value: value})
}

// Delete removes the values of a key that this node has seen.
func (d *Datastore) Delete(ctx context.Context, k ds.Key) error {
	return d.update(ctx, "delete", k, edit{key: k, remove: true})
}

func (d *Datastore) update(ctx context.Context, verb string, k ds.Key, e edit) error {
	if d.doc == nil {
		return errZero
	}
	err := fits(k, len(e.value))
	if err == nil {
		_, err = d.doc.Gather(ctx, func(tx *crdt.Tx) error { e.do(tx); return nil })
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", verb, k, err)
	}
	return nil
}

// value finds the value of a key, or ds.ErrNotFound.
func (d *Datastore) value(ctx context.Context, k ds.Key) (string, error) {
	if d.doc == nil {
		return "", errZero
	}
	f, ok, err := d.doc.Field(ctx, path(k)...)
	if err != nil {
		return "", fmt.Errorf("get %s: %w", k, err)
	}
	if value, isBytes := f.Bytes(); ok && isBytes {
		return value, nil
	}
	return "", ds.ErrNotFound // not wrapped, since some callers compare with ==
}

// Get returns a key's value on this node, or [ds.ErrNotFound].
func (d *Datastore) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	value, err := d.value(ctx, k)
	if err != nil {
		return nil, err
	}
	return []byte(value), nil
}

// Has reports whether a key has a value on this node.
func (d *Datastore) Has(ctx context.Context, k ds.Key) (bool, error) {
	return ds.GetBackedHas(ctx, d, k)
}

// GetSize returns the size of a key's value in bytes, or -1 and [ds.ErrNotFound].
func (d *Datastore) GetSize(ctx context.Context, k ds.Key) (int, error) {
	value, err := d.value(ctx, k)
	if err != nil {
		return -1, err
	}
	return len(value), nil
}

// Sync does nothing: writes are already durable.
func (d *Datastore) Sync(context.Context, ds.Key) error {
	if d.doc == nil {
		return errZero
	}
	return nil
}

// Query runs a query. Its cost is proportional to the entries under the prefix.
func (d *Datastore) Query(ctx context.Context, q query.Query) (query.Results, error) {
	if d.doc == nil {
		return nil, errZero
	}
	if slices.Contains(q.Filters, nil) || slices.Contains(q.Orders, nil) {
		return nil, fmt.Errorf("query %s: a filter or an order is nil", q.Prefix)
	}

	own := q // results are computed later, when the caller may have reused its slices
	own.Filters, own.Orders = slices.Clone(q.Filters), slices.Clone(q.Orders)

	var under []string
	if prefix := ds.NewKey(q.Prefix); prefix != ds.NewKey("") {
		under = path(prefix)
	}
	fields, err := d.doc.Fields(ctx, under...)
	if err != nil {
		return nil, fmt.Errorf("query %s: %w", q, err)
	}

	// The iterator yields everything under the prefix. NaiveQueryApply filters, sorts and limits that, and the outer
	// results report the caller's own query.
	next := func() (query.Result, bool) {
		for len(fields) > 0 {
			k, value, ok := entry(fields[0])
			fields = fields[1:]
			if !ok {
				continue
			}
			e := query.Entry{Key: k.String(), Size: len(value)}
			if !q.KeysOnly {
				e.Value = []byte(value)
			}
			return query.Result{Entry: e}, true
		}
		return query.Result{}, false
	}
	res := query.NaiveQueryApply(own, query.ResultsFromIterator(own, query.Iterator{Next: next}))
	return query.ResultsFromIterator(q, query.Iterator{Next: res.NextSync, Close: res.Close}), nil
}
