package index

import (
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

// listBatch is how many entries Each reads at a time. It visits them without a lock, so a visitor may use the index.
const listBatch = 256

// Entry is a block that Each found.
type Entry struct {
	Multihash string
	Location
}

// Cid returns the CID that the block was stored by.
func (e Entry) Cid() cid.Cid {
	if e.Version == 0 {
		return cid.NewCidV0([]byte(e.Multihash))
	}
	return cid.NewCidV1(e.Codec, []byte(e.Multihash))
}

// Each calls visit with each entry of a snapshot, until visit returns false. If Each returns nil and visit never
// returned false, the listing was complete: the number of entries and their checksums agree with the state.
func (x *Index) Each(visit func(Entry) bool) error {
	var l listing
	defer x.read(l.close)
	if err := x.read(func() error { return l.open(x.db) }); err != nil {
		return err
	}
	for more := true; more; more = len(l.batch) == listBatch {
		if err := x.read(l.next); err != nil {
			return err
		}
		for _, e := range l.batch {
			x.reads.Add(1)
			if !visit(e) {
				return nil
			}
		}
	}
	l.got.Mark = l.want.Mark
	if l.got != l.want {
		return x.noteDamage(fmt.Errorf("list index: found %d blocks of %d bytes, expected %d blocks of %d bytes: %w",
			l.got.Blocks, l.got.Bytes, l.want.Blocks, l.want.Bytes, ErrDamaged))
	}
	return nil
}

// listing reads the entries of one moment, and sums them up.
type listing struct {
	txn       *badger.Txn
	it        *badger.Iterator
	batch     []Entry
	got, want State
}

func (l *listing) open(db *badger.DB) (err error) {
	if err := badgerdb.VerifyPrefix(db, nil); err != nil {
		return err
	}
	l.txn = db.NewTransaction(false)
	l.want, err = readState(l.txn)
	if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
		return err
	}
	l.it = l.txn.NewIterator(badger.IteratorOptions{Prefix: []byte{blockPrefix}}) // prefetching would start goroutines
	l.it.Rewind()
	return badgerdb.Confirm(db) // the iterator keeps its tables from here on
}

func (l *listing) next() error {
	for l.batch = l.batch[:0]; l.it.Valid() && len(l.batch) < listBatch; l.it.Next() {
		at, crc, err := itemLocation(l.it.Item())
		if err != nil {
			return err
		}
		l.got.Blocks++
		l.got.Bytes += int64(at.Size)
		l.got.sum ^= crc
		l.batch = append(l.batch, Entry{Multihash: string(l.it.Item().Key()[1:]), Location: at})
	}
	return nil
}

func (l *listing) close() error {
	if l.it != nil {
		l.it.Close()
	}
	if l.txn != nil {
		l.txn.Discard()
	}
	return nil
}
