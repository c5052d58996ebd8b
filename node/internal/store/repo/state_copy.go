package repo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// CopyTo copies the state as it is at one moment to the folder dir, and gives the copy a mark.
// The error is statedb.ErrDamaged if a table has decayed since Open.
func (s *State) CopyTo(ctx context.Context, dir string) error {
	if err := s.copyTo(ctx, dir, 1); err != nil {
		return fmt.Errorf("copy state: %w", err)
	}
	return nil
}

// copyTo is CopyTo for a copy whose history starts at a given commit. It reads the copy back and compares it.
func (s *State) copyTo(ctx context.Context, dir string, number uint64) error {
	if err := s.Verify(); err != nil {
		return err
	}

	written := statedb.NewDigest()
	scan := func(visit statedb.Visitor) error {
		err := s.db.Scan(nil, nil, func(key, value []byte) bool {
			written.Add(key, value)
			return ctx.Err() == nil && visit(key, value)
		})
		return errors.Join(err, ctx.Err())
	}
	if err := statedb.Create(dir, number, scan); err != nil {
		return err
	}
	if err := statedb.WriteMark(dir+MarkSuffix, dir, number); err != nil {
		return err
	}

	copied, err := statedb.Open(statedb.Options{Dir: dir, Mark: dir + MarkSuffix, ReadOnly: true})
	if err != nil {
		return err
	}
	return checkCopy(copied, dir, written.Sum())
}

// checkCopy compares the entries of a database with a digest, and closes it.
func checkCopy(copied database, dir string, want []byte) error {
	got, err := digestOf(copied)
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("the copy in %s differs from the original; check the disk and the memory", dir)
	}
	return err
}

// digestOf returns the digest of a database's entries, and closes it.
func digestOf(db database) ([]byte, error) {
	digest := statedb.NewDigest()
	err := errors.Join(db.Scan(nil, nil, digest.Add), db.Close())
	return digest.Sum(), err
}

// SalvageState reads the readable part of a state that does not open, into memory. whole means that nothing is missing.
func SalvageState(ctx context.Context, dir string) (_ ds.Batching, whole bool) {
	l, _ := readLayout(dir)
	engines := []func(dir, mark string) (map[string][]byte, bool){statedb.Salvage, badgerdb.Salvage}
	if l == layoutBadger {
		slices.Reverse(engines)
	}

	// Damage can make a state look like one of the other engine, whose salvage finds nothing in it.
	var values map[string][]byte
	for _, salvage := range engines {
		values, whole = salvage(l.database(dir), dir+MarkSuffix)
		if len(values) > 0 || whole {
			break
		}
	}

	state := ds.NewMapDatastore()
	for key, value := range values {
		if strings.HasPrefix(key, "/") && !strings.HasSuffix(key, "/") { // RawKey panics at a garbled one
			_ = state.Put(ctx, ds.RawKey(key), value) // a map takes all
		}
	}
	return dssync.MutexWrap(state), whole
}
