package store

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Index holds the data that sync needs while a private document is not loaded. It is a cache, written later than the
// commits: its members are valid only if Print is the fingerprint of the tip's heads.
//
// It is the value of the document's key under privatePrefix: version 3 (a byte), Settled, Change (8 bytes), Supplier,
// Undisputed (a byte), Print, Removal, RemovedBy, the number of keepers (4 bytes), the keepers and the devices. Numbers are
// big-endian. Version 2 lacks Settled, and version 1 all the Notes.
type Index struct {
	Notes
	Print            [16]byte
	Devices, Keepers []commit.Author
	// Removal is the amendment that has removed this device, if it is not in the log; else zero.
	Removal   commit.ID
	RemovedBy commit.Author
}

// Notes describe the version that an Index is about. The zero value claims nothing.
type Notes struct {
	Change     uint64        // its number among the changes of all documents
	Supplier   commit.Author // the member that has sent all its heads, or zero
	Undisputed bool          // it has neither lost nor late work
	Settled    [16]byte      // the digest of the workspace's team whose members it has, or zero
}

const (
	indexVersion    = 3
	authorSize      = len(commit.Author{})
	notesSize       = 8 + authorSize + 1 // without Settled
	indexHeaderSize = 16 + len(commit.ID{}) + authorSize + 4
)

func (x *Index) encode() []byte {
	var undisputed byte
	if x.Undisputed {
		undisputed = 1
	}
	b := binary.BigEndian.AppendUint64(append([]byte{indexVersion}, x.Settled[:]...), x.Change)
	b = slices.Concat(b, x.Supplier[:], []byte{undisputed}, x.Print[:], x.Removal[:], x.RemovedBy[:])
	b = binary.BigEndian.AppendUint32(b, uint32(len(x.Keepers)))
	for _, list := range [][]commit.Author{x.Keepers, x.Devices} {
		for _, a := range list {
			b = append(b, a[:]...)
		}
	}
	return b
}

func decodeIndex(b []byte) (x Index, ok bool) {
	if len(b) == 0 || b[0] == 0 || b[0] > indexVersion {
		return x, false
	}
	version, b := b[0], b[1:]
	if version >= 3 {
		b = b[copy(x.Settled[:], b):]
	}
	if version >= 2 {
		if len(b) < notesSize {
			return x, false
		}
		x.Change, x.Supplier, x.Undisputed = binary.BigEndian.Uint64(b), commit.Author(b[8:]), b[notesSize-1] == 1
		b = b[notesSize:]
	}
	if len(b) < indexHeaderSize || (len(b)-indexHeaderSize)%authorSize != 0 {
		return x, false
	}

	b = b[copy(x.Print[:], b):]
	b = b[copy(x.Removal[:], b):]
	b = b[copy(x.RemovedBy[:], b):]
	keepers := binary.BigEndian.Uint32(b)
	for b = b[4:]; len(b) > 0; b = b[authorSize:] {
		if keepers > 0 {
			x.Keepers, keepers = append(x.Keepers, commit.Author(b)), keepers-1
		} else {
			x.Devices = append(x.Devices, commit.Author(b))
		}
	}
	return x, keepers == 0
}

// Indexes yields each readable index, with the tip of its document.
func (s *Store) Indexes(ctx context.Context, yield func(commit.ID, Index, Tip)) error {
	tips := make(map[commit.ID]Tip)
	err := s.list(ctx, query.Query{Prefix: tipsPrefix}, func(doc commit.ID, value []byte) {
		if t, err := decodeTip(value); err == nil { // loading the document reports the damage
			tips[doc] = t
		}
	})
	if err == nil {
		err = s.list(ctx, query.Query{Prefix: privatePrefix}, func(doc commit.ID, value []byte) {
			if x, ok := decodeIndex(value); ok {
				yield(doc, x, tips[doc])
			}
		})
	}
	if err != nil {
		return fmt.Errorf("read index of private documents: %w", err)
	}
	return nil
}

// PutIndexes writes the indexes of private documents, none of which may be forgotten meanwhile.
func (s *Store) PutIndexes(ctx context.Context, indexes map[commit.ID]Index) error {
	b, err := s.ds.Batch(ctx)
	size := 0
	for doc, x := range indexes {
		value := x.encode()
		size += len(value)
		if err == nil && size > batchSizeMax {
			if size, err = len(value), b.Commit(ctx); err == nil {
				b, err = s.ds.Batch(ctx)
			}
		}
		if err == nil {
			err = b.Put(ctx, key(privatePrefix, doc.String()), value)
		}
	}
	if err == nil {
		err = b.Commit(ctx)
	}
	if err != nil {
		return fmt.Errorf("write index of private documents: %w", err)
	}
	return nil
}
