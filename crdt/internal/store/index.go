package store

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Index holds the data that sync needs while a private document is not loaded. It is a cache, written later than the
// commits: its members are valid only if Print is the fingerprint of the tip's heads.
//
// It is the value of the document's key under privatePrefix: version 1 (a byte), Print, Removal, RemovedBy, the number of
// keepers (4 bytes, big-endian), the keepers and the devices.
type Index struct {
	Print            [16]byte
	Devices, Keepers []commit.Author
	// Removal is the amendment that has removed this device, if it is not in the log; else zero.
	Removal   commit.ID
	RemovedBy commit.Author
}

const (
	indexVersion    = 1
	authorSize      = len(commit.Author{})
	indexHeaderSize = 1 + 16 + len(commit.ID{}) + authorSize + 4
)

func (x *Index) encode() []byte {
	b := append(append(append([]byte{indexVersion}, x.Print[:]...), x.Removal[:]...), x.RemovedBy[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(x.Keepers)))
	for _, list := range [][]commit.Author{x.Keepers, x.Devices} {
		for _, a := range list {
			b = append(b, a[:]...)
		}
	}
	return b
}

func decodeIndex(b []byte) (x Index, ok bool) {
	if len(b) < indexHeaderSize || b[0] != indexVersion || (len(b)-indexHeaderSize)%authorSize != 0 {
		return x, false
	}
	b = b[1:]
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
