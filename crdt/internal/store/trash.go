package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// All numbers have 8 bytes, big-endian. Durations are nanoseconds, and times are milliseconds since 1970.
//
//	/crdt/trash/<index>/clock   Elapsed, Read, Latest
//	/crdt/trash/<index>/<doc>   the document (32 bytes), Deletion, Since
//
// A count that is lost or unreadable begins again, which only keeps its document longer. So no backup has these records.
const (
	trashPrefix    = "/crdt/trash"
	trashClockName = "clock"
	trashClockSize = 3 * 8
	trashCountSize = len(commit.ID{}) + 2*8
)

// TrashClock measures the time in a workspace's trash on this device. Unlike the wall clock it never goes back or leaps.
type TrashClock struct {
	Elapsed time.Duration
	Read    time.Time // the last reading of the wall clock
	Latest  time.Time // the highest one
}

// TrashCount records when this device first saw a deletion.
type TrashCount struct {
	Doc      commit.ID
	Deletion int64
	Since    time.Duration // by the TrashClock
}

func (c TrashClock) encode() []byte {
	return appendInts(nil, int64(c.Elapsed), c.Read.UnixMilli(), c.Latest.UnixMilli())
}

func (c TrashCount) encode() []byte { return appendInts(c.Doc[:], c.Deletion, int64(c.Since)) }

func appendInts(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// intAt returns the n-th number of a record.
func intAt(b []byte, n int) int64 { return int64(binary.BigEndian.Uint64(b[8*n:])) }

func decodeTrashCount(b []byte) TrashCount {
	if len(b) != trashCountSize {
		return TrashCount{}
	}
	numbers := b[len(commit.ID{}):]
	return TrashCount{Doc: commit.ID(b), Deletion: intAt(numbers, 0), Since: time.Duration(intAt(numbers, 1))}
}

// TrashClock returns a workspace's clock, or the zero one.
func (s *Store) TrashClock(ctx context.Context, index commit.ID) (TrashClock, error) {
	b, err := s.ds.Get(ctx, key(trashPrefix, index.String(), trashClockName))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return TrashClock{}, fmt.Errorf("read the clock of the trash of %s: %w", index, err)
	}
	if len(b) != trashClockSize {
		return TrashClock{}, nil
	}
	return TrashClock{time.Duration(intAt(b, 0)), time.UnixMilli(intAt(b, 1)), time.UnixMilli(intAt(b, 2))}, nil
}

// TrashCount returns a document's count, or the zero one.
func (s *Store) TrashCount(ctx context.Context, index, doc commit.ID) (TrashCount, error) {
	b, err := s.ds.Get(ctx, key(trashPrefix, index.String(), doc.String()))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return TrashCount{}, fmt.Errorf("read the time of %s in the trash: %w", doc, err)
	}
	return decodeTrashCount(b), nil
}

// TrashCounts returns the counts of a workspace.
func (s *Store) TrashCounts(ctx context.Context, index commit.ID) (map[commit.ID]TrashCount, error) {
	counts := make(map[commit.ID]TrashCount)
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: key(trashPrefix, index.String()).String()}) {
		if err != nil {
			return nil, fmt.Errorf("read the times in the trash of %s: %w", index, err)
		}
		if c := decodeTrashCount(e.Value); c != (TrashCount{}) {
			counts[c.Doc] = c
		}
	}
	return counts, ctx.Err()
}

// SetTrash writes a workspace's clock, deletes the counts of some documents and writes others, atomically.
func (s *Store) SetTrash(ctx context.Context, index commit.ID, clock TrashClock, ended []commit.ID, begun []TrashCount) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	err = b.Put(ctx, key(trashPrefix, index.String(), trashClockName), clock.encode())
	for _, doc := range ended {
		err = errors.Join(err, b.Delete(ctx, key(trashPrefix, index.String(), doc.String())))
	}
	for _, c := range begun {
		err = errors.Join(err, b.Put(ctx, key(trashPrefix, index.String(), c.Doc.String()), c.encode()))
	}
	if err == nil {
		err = b.Commit(ctx)
	}
	if err != nil {
		return fmt.Errorf("record the times in the trash of %s: %w", index, err)
	}
	return nil
}
