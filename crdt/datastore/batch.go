package datastore

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt"
)

// edit is a value that is put, or a key that is deleted.
type edit struct {
	key    ds.Key
	value  []byte
	remove bool
}

func (e edit) do(tx *crdt.Tx) {
	r := tx.Field(path(e.key)...)
	if !e.remove {
		r.Set(e.value)
	} else if _, ok := r.Value(); ok {
		r.Clear()
	}
}

// batch collects edits until Commit.
type batch struct {
	datastore *Datastore
	edits     []edit
	made      int            // edits that preceded these, and are committed
	index     map[ds.Key]int // the position of each key's edit, counting the committed ones
}

// Batch collects edits. A batch that fits in one commit (240 KiB, 4,096 keys and namespaces) is
// atomic on every node; a larger one becomes several commits, in order.
func (d *Datastore) Batch(context.Context) (ds.Batch, error) {
	if d.doc == nil {
		return nil, errZero
	}
	return &batch{datastore: d, index: make(map[ds.Key]int)}, nil
}

// Put gathers a Put. A value that is too large is a *SizeError.
func (b *batch) Put(_ context.Context, k ds.Key, value []byte) error {
	if err := fits(k, len(value)); err != nil {
		return fmt.Errorf("put %s: %w", k, err)
	}
	b.add(edit{key: k, value: bytes.Clone(value)})
	return nil
}

// Delete gathers a Delete.
func (b *batch) Delete(_ context.Context, k ds.Key) error {
	b.add(edit{key: k, remove: true})
	return nil
}

func (b *batch) add(e edit) {
	if i, ok := b.index[e.key]; ok {
		b.edits[i-b.made] = e
		return
	}
	b.index[e.key] = b.made + len(b.edits)
	b.edits = append(b.edits, e)
}

// errCut means that not all of the edits fit.
var errCut = errors.New("batch is cut")

// Commit writes the edits. They are on disk when it returns. After a failure, the edits of the earlier commits stay
// written, and the batch holds the others for another Commit.
func (b *batch) Commit(ctx context.Context) error {
	for len(b.edits) > 0 {
		n, err := b.commit(ctx, len(b.edits))
		if errors.Is(err, errCut) {
			n, err = b.commit(ctx, n)
		}
		if err != nil {
			return fmt.Errorf("commit batch: %d edits written, %d remaining: %w", b.made, len(b.edits), err)
		}
		for _, e := range b.edits[:n] {
			delete(b.index, e.key)
		}
		b.edits, b.made = b.edits[n:], b.made+n
	}
	b.made = 0
	return nil
}

// commit writes the first n edits. If they do not fit into one commit, it returns errCut and the number that fit.
func (b *batch) commit(ctx context.Context, n int) (int, error) {
	_, err := b.datastore.doc.Gather(ctx, func(tx *crdt.Tx) error {
		for i, e := range b.edits[:n] {
			e.do(tx)
			if tx.Full() && i > 0 {
				n = i
				return errCut
			}
		}
		return nil
	})
	return n, err
}
