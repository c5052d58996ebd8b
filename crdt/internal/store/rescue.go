package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// RescuesMax is how many rescues a document can have. A removed manager can cause any number, and
// each is as large as the document.
const RescuesMax = 8

const rescuesPrefix = "/crdt/rescues"

// Rescue describes a snapshot of a document from just before a change took work out of it. It is
// independent of the log, so no cut removes it.
//
//	/crdt/rescues/<doc>/<slot>         forked (1 byte), parts (2, big-endian), ID and signature of each head
//	/crdt/rescues/<doc>/<slot>/<part>  part of the snapshot
type Rescue struct {
	Slot   int // below RescuesMax
	Heads  []crdt.Head
	Forked bool // a fork holds its content too

	parts int
}

const rescueHeaderSize = 3

func rescueKey(doc commit.ID, slot int) ds.Key {
	return key(rescuesPrefix, doc.String(), fmt.Sprintf("%x", slot))
}

func rescuePartKey(doc commit.ID, slot, part int) ds.Key {
	return key(rescueKey(doc, slot).String(), fmt.Sprintf("%04x", part))
}

// Rescues returns a document's rescues, by slot.
func (s *Store) Rescues(ctx context.Context, doc commit.ID) ([]Rescue, error) {
	var list []Rescue
	for slot := range RescuesMax {
		b, err := s.ds.Get(ctx, rescueKey(doc, slot))
		if errors.Is(err, ds.ErrNotFound) {
			continue
		}
		if err == nil && len(b)%headSize != rescueHeaderSize {
			err = ErrDamaged
		}
		if err != nil {
			return nil, fmt.Errorf("read saved version %d of %s: %w", slot, doc, err)
		}
		r := Rescue{Slot: slot, Forked: b[0] == 1, parts: int(b[1])<<8 | int(b[2])}
		for head := range slices.Chunk(b[rescueHeaderSize:], headSize) {
			signature := commit.Signature(head[len(commit.ID{}):])
			r.Heads = append(r.Heads, crdt.Head{ID: commit.ID(head), Signature: &signature})
		}
		list = append(list, r)
	}
	return list, nil
}

// PutRescue replaces the rescue in r's slot. A crash leaves the slot empty. Parts of a larger snapshot that was there
// stay until the document is purged.
func (s *Store) PutRescue(ctx context.Context, doc commit.ID, r Rescue, snapshot []byte) error {
	if err := s.ds.Delete(ctx, rescueKey(doc, r.Slot)); err != nil {
		return fmt.Errorf("save a version of %s: %w", doc, err)
	}
	r.parts = 0
	for part := range slices.Chunk(snapshot, batchSizeMax) {
		if err := s.putDurably(ctx, rescuePartKey(doc, r.Slot, r.parts), part); err != nil {
			return fmt.Errorf("save a version of %s: %w", doc, err)
		}
		r.parts++
	}
	return s.UpdateRescue(ctx, doc, r)
}

// UpdateRescue writes the description of a rescue whose snapshot is on disk.
func (s *Store) UpdateRescue(ctx context.Context, doc commit.ID, r Rescue) error {
	b := []byte{0, byte(r.parts >> 8), byte(r.parts)}
	if r.Forked {
		b[0] = 1
	}
	for _, h := range r.Heads {
		b = append(append(b, h.ID[:]...), h.Signature[:]...)
	}
	if err := s.putDurably(ctx, rescueKey(doc, r.Slot), b); err != nil {
		return fmt.Errorf("save a version of %s: %w", doc, err)
	}
	return nil
}

// putDurably writes one key in a batch, since only batches are promised to be durable.
func (s *Store) putDurably(ctx context.Context, k ds.Key, value []byte) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	if err := b.Put(ctx, k, value); err != nil {
		return err
	}
	return b.Commit(ctx)
}

// RescueSnapshot returns the snapshot of a rescue that Rescues has listed.
func (s *Store) RescueSnapshot(ctx context.Context, doc commit.ID, r Rescue) ([]byte, error) {
	var data []byte
	for i := range r.parts {
		part, err := s.ds.Get(ctx, rescuePartKey(doc, r.Slot, i))
		if errors.Is(err, ds.ErrNotFound) {
			err = ErrDamaged
		}
		if err != nil {
			return nil, fmt.Errorf("read saved version %d of %s: %w", r.Slot, doc, err)
		}
		data = append(data, part...)
	}
	return data, nil
}
