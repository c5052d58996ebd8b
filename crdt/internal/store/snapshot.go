package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ErrNoSnapshot means that a document has no snapshot.
var ErrNoSnapshot = errors.New("no snapshot")

// snapshotPartsMax limits a snapshot to 1 GiB; a larger one is not stored.
const snapshotPartsMax = 1 << 12

// snapshotVersion is the first byte of a snapshot's header. Then come the number of parts (2 bytes,
// big-endian), the tip at which it was taken, and a CRC-32C of all that (4 bytes), because the
// tip's signatures are not verified again.
const snapshotVersion = 2

const checksumSize = 4

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func snapshotKey(doc commit.ID) string { return snapshotsPrefix + "/" + doc.String() }

// partKey names a part of the snapshot of count commits.
func partKey(doc commit.ID, count uint64, part int) string {
	return fmt.Sprintf("%s/%010x/%03x", snapshotKey(doc), count, part)
}

// Snapshot returns a document's snapshot and the tip at which it was taken. The data must not be changed.
func (s *Store) Snapshot(ctx context.Context, doc commit.ID) (of Tip, data []byte, err error) {
	header, err := s.ds.Get(ctx, ds.RawKey(snapshotKey(doc)))
	if errors.Is(err, ds.ErrNotFound) {
		return of, nil, ErrNoSnapshot
	}
	if err != nil {
		return of, nil, fmt.Errorf("read snapshot header: %w", err)
	}

	// The header has the version (1 byte), the number of parts (2 bytes), the tip and a checksum.
	n := len(header) - checksumSize
	if n < 3 || header[0] != snapshotVersion {
		return of, nil, fmt.Errorf("read snapshot header: unknown version: %w", ErrDamaged)
	}
	if checksum(header[:n]) != binary.BigEndian.Uint32(header[n:]) {
		return of, nil, fmt.Errorf("read snapshot header: checksum mismatch: %w", ErrDamaged)
	}
	parts := int(binary.BigEndian.Uint16(header[1:]))
	if of, err = decodeTip(header[3:n]); err != nil {
		return of, nil, err
	}
	if parts > snapshotPartsMax {
		return of, nil, fmt.Errorf("read snapshot: %d parts: %w", parts, ErrDamaged)
	}

	// A single part is returned without a copy. Otherwise the first part is a full one, and bounds the total size.
	for i := range parts {
		part, err := s.ds.Get(ctx, ds.RawKey(partKey(doc, of.End, i)))
		if err != nil {
			return of, nil, fmt.Errorf("read part %d of snapshot: %w", i, err)
		}
		if parts == 1 {
			return of, part, nil
		}
		if i == 0 {
			data = make([]byte, 0, parts*len(part))
		}
		data = append(data, part...)
	}
	return of, data, nil
}

// PutSnapshot replaces a document's snapshot by one taken at t. If it fails or is interrupted, the
// old one remains.
func (s *Store) PutSnapshot(ctx context.Context, doc commit.ID, t Tip, data []byte) error {
	parts := slices.Collect(slices.Chunk(data, batchSizeMax))
	if len(parts) > snapshotPartsMax {
		return fmt.Errorf("%d bytes are too many for a snapshot", len(data))
	}

	// Each part gets a batch of its own, and the last batch stays open. The keys include t.End, so they differ from
	// those of a snapshot at an earlier tip.
	fresh := make(map[string]bool)
	var b ds.Batch
	for i, part := range parts {
		if b != nil {
			if err := b.Commit(ctx); err != nil {
				return err
			}
		}
		var err error
		if b, err = s.ds.Batch(ctx); err != nil {
			return err
		}
		k := partKey(doc, t.End, i)
		fresh[k] = true
		if err := b.Put(ctx, ds.RawKey(k), part); err != nil {
			return err
		}
	}

	// That last batch also removes all other parts and writes the header, and so switches snapshots in one step.
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: snapshotKey(doc), KeysOnly: true}) {
		if err != nil {
			return err
		}
		if fresh[e.Key] || e.Key == snapshotKey(doc) {
			continue
		}
		if err := b.Delete(ctx, ds.RawKey(e.Key)); err != nil {
			return err
		}
	}

	header := binary.BigEndian.AppendUint16([]byte{snapshotVersion}, uint16(len(parts)))
	header = append(header, t.encode()...)
	header = binary.BigEndian.AppendUint32(header, checksum(header))
	if err := b.Put(ctx, ds.RawKey(snapshotKey(doc)), header); err != nil {
		return err
	}
	return b.Commit(ctx)
}

// DropSnapshot makes a document's snapshot unreadable. The next PutSnapshot removes its parts.
func (s *Store) DropSnapshot(ctx context.Context, doc commit.ID) error {
	return s.ds.Delete(ctx, ds.RawKey(snapshotKey(doc)))
}

const checkpointsPrefix = "/crdt/checkpoints"

// PutCheckpoints stores former heads of a history that is written at once, and so has no earlier tips.
func (s *Store) PutCheckpoints(ctx context.Context, doc commit.ID, heads []crdt.Head) error {
	for _, h := range heads {
		if err := s.ds.Put(ctx, key(checkpointsPrefix, doc.String(), h.ID.String()), h.Signature[:]); err != nil {
			return fmt.Errorf("store checkpoints of %s: %w", doc, err)
		}
	}
	return nil
}

// Checkpoints returns the signatures that PutCheckpoints has stored. Their commits may have been compacted since.
func (s *Store) Checkpoints(ctx context.Context, doc commit.ID) (map[commit.ID]*commit.Signature, error) {
	all := make(map[commit.ID]*commit.Signature)
	err := s.list(ctx, query.Query{Prefix: key(checkpointsPrefix, doc.String()).String()}, func(id commit.ID, value []byte) {
		if len(value) == len(commit.Signature{}) {
			all[id] = new(commit.Signature(value))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read checkpoints of %s: %w", doc, err)
	}
	return all, nil
}
