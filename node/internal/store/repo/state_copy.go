package repo

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"os"
	"strings"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// CopyTo copies the state as it is at one moment to the folder dir, in the engine of a repo format, and gives the copy a
// mark. The error is statedb.ErrDamaged if a table has decayed since Open.
func (s *State) CopyTo(ctx context.Context, dir string, format int) error {
	if err := s.copyTo(ctx, dir, format, 1); err != nil {
		return fmt.Errorf("copy state: %w", err)
	}
	return nil
}

// copyTo is CopyTo for a copy whose history starts at a given commit. It reads the copy back and compares it.
func (s *State) copyTo(ctx context.Context, dir string, format int, number uint64) error {
	if err := s.Verify(); err != nil {
		return err
	}
	written := newDigest()
	scan := func(visit statedb.Visitor) error {
		err := s.db.Scan(nil, nil, func(key, value []byte) bool {
			written.add(key, value)
			return ctx.Err() == nil && visit(key, value)
		})
		return errors.Join(err, ctx.Err())
	}
	var copied database
	var err error
	if format < repodir.Format {
		copied, err = copyToBadger(dir, scan)
	} else {
		copied, err = copyToStateDB(dir, number, scan)
	}
	if err != nil {
		return err
	}
	read := newDigest()
	if err := errors.Join(copied.Scan(nil, nil, read.add), copied.Close()); err != nil {
		return err
	}
	if !bytes.Equal(read.Sum(nil), written.Sum(nil)) {
		return fmt.Errorf("the copy in %s differs from the original; check the disk and the memory", dir)
	}
	return nil
}

func copyToBadger(dir string, scan func(statedb.Visitor) error) (database, error) {
	if err := createBadger(dir, scan); err != nil {
		return nil, err
	}
	return openBadger(dir, dir+MarkSuffix)
}

func copyToStateDB(dir string, number uint64, scan func(statedb.Visitor) error) (database, error) {
	if err := statedb.Create(dir, number, scan); err != nil {
		return nil, err
	}
	if err := os.WriteFile(dir+MarkSuffix, markfile.Encode(number), 0o600); err != nil {
		return nil, err
	}
	return statedb.Open(statedb.Options{Dir: dir, Mark: dir + MarkSuffix, ReadOnly: true})
}

// A digest hashes a sequence of entries.
type digest struct{ hash.Hash }

func newDigest() digest { return digest{sha256.New()} }

func (d digest) add(key, value []byte) bool {
	var sizes [8]byte
	binary.BigEndian.PutUint32(sizes[:], uint32(len(key)))
	binary.BigEndian.PutUint32(sizes[4:], uint32(len(value)))
	d.Write(sizes[:])
	d.Write(key)
	d.Write(value)
	return true
}

// SalvageState reads the readable part of a state that does not open, into memory. whole means that nothing is missing.
func SalvageState(ctx context.Context, dir string) (_ ds.Batching, whole bool) {
	// A stray file can make a state look like one of the other engine, whose salvage finds nothing in it.
	l, _ := readLayout(dir)
	values, whole := statedb.Salvage(l.database(dir), dir+MarkSuffix)
	if len(values) == 0 && l != layoutMigrating && l != layoutCurrent {
		values, whole = badgerdb.Salvage(dir, dir+MarkSuffix)
	}
	state := ds.NewMapDatastore()
	for key, value := range values {
		if strings.HasPrefix(key, "/") && !strings.HasSuffix(key, "/") { // RawKey panics at a garbled one
			_ = state.Put(ctx, ds.RawKey(key), value) // a map takes all
		}
	}
	return dssync.MutexWrap(state), whole
}
