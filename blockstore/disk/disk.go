// Package disk is a durable, crash-safe blockstore.Store.
//
// Call [Open] with a directory, then [Store.Put], [Store.Get], [Store.Delete] and [Store.Close]. [Store.Compact]
// frees the space of deleted blocks, [Store.Verify] finds corruption, and [RebuildIndex] repairs the index. Put fails
// with ErrFull before the disk fills.
//
// Read disk.go first. Then follow a Put from read.go to the group commit in commit.go, and an Open after a crash
// through recover.go.
//
// # Layout
//
// Blocks are appended to segment files, and located by a badger index. A segment is a valid CARv1 file, so a torn
// tail is found by hashing, and any IPFS tool can read it. The index can be rebuilt from the segments. An open store
// does so by itself when it finds damage, and then repeats the operation (repair.go). Data that cannot be rebuilt,
// such as pins and shares, belongs in the node's separate state database.
//
//	dir/VERSION             format version
//	dir/segments/N.car      sections: varint(len) | CID | bytes
//	dir/index/              badger: multihash -> segment, offset, length, checksum
//	dir/clean               summary of the index at the last Close
//	dir/quarantine/         sections that did not hash to their CID
//	dir/ballast             reserved space, freed when the disk is full
//
// Each folder may be a mount point or a link to another disk.
//
// # Durability
//
// Put is durable when it returns. Concurrent callers share a group commit: one pwritev, one fdatasync, and one synced
// index transaction.
//
// The index records a high-water mark, the position up to which the segments are indexed. Open scans from the mark, keeps every
// section that hashes to its CID, and truncates a torn tail. A rebuild restores deleted blocks that were not yet
// compacted; the next garbage collection deletes them again.
//
// Get hashes a block whenever it reads it from disk. [Store.Copy] is for bytes that are only forwarded to a peer,
// which hashes them itself. It compares them with the index's checksum instead, and they never become a block.Block.
//
// Invariant: bytes that do not hash to their CID are never returned as a block. An acknowledged block is lost only by
// Delete or by disk corruption, which is reported. Bytes copied for a peer match the checksum taken when they were
// last hashed here.
//
// The design avoids these failure modes: badger's value log loses synced data, its log replay stops at a flipped bit,
// its iterators end early without an error, and its memory maps turn a full disk into SIGBUS. After a failed fsync
// the kernel marks dirty pages clean (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC
// 2020), so no further write is attempted.
package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Options configure a store. The zero value works.
type Options struct {
	// SegmentSizeMax is the size in bytes at which a new segment starts. A segment with a single block may exceed it.
	// Default: 1/32 of the file system, between 4 and 256 MiB.
	SegmentSizeMax int64
	// CacheSizeMax is the size in bytes of the in-memory cache of verified blocks. Default 32 MiB, less under a low
	// memory limit; negative disables it.
	CacheSizeMax int64
	// SizeMax limits the bytes of blocks and index on disk. Put fails with ErrLimit before it is exceeded; nothing is
	// deleted. Default: the file system's size.
	SizeMax int64
	// FreeSpaceMin is the reserve in bytes that Put leaves free, of the file system and of SizeMax. Default: 5%, at
	// most 512 MiB. It is never less than the 32 MiB that the index may need.
	FreeSpaceMin int64
	// OnCorrupt is called for each lost block after it is quarantined. It runs on the goroutine that found the block
	// and must not block.
	OnCorrupt func(cid.Cid, error)
	// Logger receives recoveries and corruption. Default: nothing is logged.
	Logger *slog.Logger
	// ReadOnly rejects all writes and changes no file. It is implied on a read-only file system.
	ReadOnly bool
	// DistrustIndex builds the index anew from the segments, because it may be another store's.
	DistrustIndex bool

	// space stands in for the statfs of a directory in tests.
	space func(dir string) (free, total int64, err error)
	// probe stands in for volume.Probe.
	probe func(dir string, size int64) error
}

// Defaults of Options in bytes.
const (
	segmentSizeDefaultMin = 4 << 20
	segmentSizeDefaultMax = 256 << 20
	cacheSizeDefault      = 32 << 20
	freeSpaceDefaultMax   = 512 << 20
)

func (o Options) withDefaults() Options {
	o.CacheSizeMax = cmp.Or(o.CacheSizeMax, memsize.Fit(cacheSizeDefault))
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.OnCorrupt == nil {
		o.OnCorrupt = func(cid.Cid, error) {}
	}
	if o.space == nil {
		o.space = volume.Space
	}
	if o.probe == nil {
		o.probe = volume.Probe
	}
	return o
}

// Errors to test with errors.Is, besides block.ErrNotFound and *CorruptError.
var (
	// ErrFull means that there is not enough free space. Reads and deletes still work.
	ErrFull = volume.ErrFull
	// ErrBroken means that a disk write failed. Reads still work; writes fail until the store is reopened.
	ErrBroken = errors.New("disk failed; store accepts no more writes")
	// ErrIndex means that the index disagrees with the segments: call RebuildIndex. The store rebuilds it by itself,
	// at Open or while it runs, if that hides no loss.
	ErrIndex = index.ErrDamaged
	// ErrVersion means a store of another, probably newer, format.
	ErrVersion = errors.New("unknown block store format")
	// ErrReadOnly means a write to a store that was opened read-only.
	ErrReadOnly = errors.New("store is read-only")
	// ErrStalled means that a write has not returned for 30 seconds.
	ErrStalled = stall.ErrStalled
	// ErrClosed means that the store was closed.
	ErrClosed = errors.New("store is closed")
)

// CorruptError reports a stored block whose bytes on disk are wrong. It matches block.ErrNotFound, because the store
// no longer has the block.
type CorruptError struct {
	Cid     cid.Cid
	Segment string // path of the file
	Offset  int64  // of the block's section, in bytes
	Cause   error
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("read %s: corrupt in %s at offset %d: %v", e.Cid, e.Segment, e.Offset, e.Cause)
}

// Unwrap makes the error match block.ErrNotFound too.
func (e *CorruptError) Unwrap() []error { return []error{block.ErrNotFound, e.Cause} }

// NotFound lets the IPFS libraries recognise a missing block.
func (e *CorruptError) NotFound() bool { return true }

// Store is an open store. It implements blockstore.Store.
type Store struct {
	dir      string
	opts     Options
	readOnly bool
	refusal  error // why it is read-only, if not for the file system
	created  bool  // by this Open
	folder   openedFolder
	scratch  string // temporary copy of the index of a read-only store

	segs    *segment.Set
	current atomic.Pointer[index.Index]
	repairs atomic.Int64 // replacements of current
	cache   *cache
	reads   reads
	writes  *stall.Watch

	committer  *committer             // nil if read-only
	compacting sync.Mutex             // held by the one compaction at a time
	frozen     atomic.Pointer[freeze] // set during Freeze

	gate   sync.Mutex     // guards closed and repair, and the growth of ops
	closed bool           // operations may not begin any more
	repair *repair        // the latest; nil before the first
	ops    sync.WaitGroup // operations that Close waits for

	corrupt, truncated, recovered atomic.Int64
	badBytes                      int64        // that Open met while it rebuilt the index
	proven                        atomic.Int64 // bytes, see probeQuota
}

var _ blockstore.Store = (*Store)(nil)

// Stats holds a store's counters.
type Stats struct {
	Blocks         int64 `json:"blocks"`          // stored blocks
	Bytes          int64 `json:"bytes"`           // size of their data
	Segments       int   `json:"segments"`        // segment files
	SegmentBytes   int64 `json:"segment_bytes"`   // size of these files
	DeadBytes      int64 `json:"dead_bytes"`      // bytes that compaction may free
	CacheBytes     int64 `json:"cache_bytes"`     // size of the blocks cached in memory
	FreeBytes      int64 `json:"free_bytes"`      // free disk space; -1 if unknown
	TotalBytes     int64 `json:"total_bytes"`     // disk size; 0 if unknown
	TakenBytes     int64 `json:"taken_bytes"`     // disk usage of blocks and index
	SizeMax        int64 `json:"size_max"`        // limit of that usage; 0 is unlimited
	CorruptBlocks  int64 `json:"corrupt_blocks"`  // damaged blocks quarantined since opening
	Recovered      int64 `json:"recovered"`       // blocks indexed again after a crash
	TruncatedBytes int64 `json:"truncated_bytes"` // torn writes cut off after a crash
	BadBytes       int64 `json:"bad_bytes"`       // corrupt bytes found by an index rebuild
	Groups         int64 `json:"groups"`          // group commits since opening
	ReadOnly       bool  `json:"read_only"`       // the store takes no writes
}

// Open opens or creates the store in dir. It scans the segments after the mark, and rebuilds a missing, damaged or
// incomplete index by hashing all segments. It returns ErrMissing if a segment with blocks is missing, which a rebuild
// would hide. The caller must ensure exclusive access to dir.
func Open(dir string, o Options) (*Store, error) { return OpenContext(context.Background(), dir, o) }

// OpenContext is like Open, but stops when ctx ends. The next call resumes the scan where it stopped.
func OpenContext(ctx context.Context, dir string, o Options) (*Store, error) {
	s := &Store{dir: dir, opts: o.withDefaults(), readOnly: o.ReadOnly}
	s.cache = newCache(s.opts.CacheSizeMax)
	s.writes = stall.New(s.opts.Logger)
	if err := s.open(ctx); err != nil {
		err = errors.Join(err, s.closeIndex())
		if s.segs != nil {
			s.segs.Close()
		}
		s.folder.dir.Close() // which takes nil
		s.removeScratch()
		return nil, fmt.Errorf("open store %s: %w", dir, err)
	}
	return s, nil
}

// open opens the segments and their index, and indexes any sections that a crash has left out of it. A writable store
// then starts the committer, which appends new blocks.
func (s *Store) open(ctx context.Context) error {
	if err := s.openLayout(); err != nil {
		return err
	}
	var err error
	if s.segs, err = segment.List(s.segmentsDir()); err != nil {
		return err
	}
	if err := s.rememberFolder(); err != nil {
		return err
	}
	s.sizeSegments()
	s.adjustBallast()
	if err := s.openIndex(ctx); err != nil {
		return err
	}
	active, err := s.recover(ctx)
	if err != nil {
		return err
	}
	if s.readOnly {
		return nil
	}
	s.reads.now.Store(active.Segment)
	s.committer = newCommitter(s, active)
	go s.committer.run()
	return nil
}

// sizeSegments chooses the segment size unless Options sets it. A small disk gets small segments, since a single
// one would otherwise take much of it.
func (s *Store) sizeSegments() {
	if s.opts.SegmentSizeMax > 0 {
		return
	}
	s.opts.SegmentSizeMax = segmentSizeDefaultMax
	if r, err := s.room(); err == nil {
		s.opts.SegmentSizeMax = min(max(r.total/32, segmentSizeDefaultMin), segmentSizeDefaultMax)
	}
}

// Close waits for running operations and closes the store. Later operations fail with ErrClosed.
func (s *Store) Close() error {
	s.gate.Lock()
	again := s.closed
	s.closed = true
	if s.repair != nil {
		s.repair.cancel()
	}
	s.gate.Unlock()
	s.ops.Wait()
	if again {
		return nil
	}

	var err error
	if s.committer != nil {
		err = s.committer.close()
	}
	s.segs.Close()
	x := s.index()
	if closeErr := s.closeIndex(); err == nil {
		err = closeErr
	}

	// The record of a clean shutdown lets the next Open skip the check of the index. It is therefore written only if
	// all closed well, the index is undamaged, and the segments are still on the same disk.
	if err == nil && !s.readOnly && !x.Incomplete() && s.CheckMount() == nil {
		err = writeClean(s.cleanPath(), x.State())
	}

	s.folder.dir.Close()
	s.removeScratch()
	if err != nil {
		return fmt.Errorf("close store %s: %w", s.dir, err)
	}
	return nil
}

// enter begins an operation, which ends with leave.
func (s *Store) enter(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.gate.Lock()
	defer s.gate.Unlock()
	if s.closed {
		return ErrClosed
	}
	s.ops.Add(1)
	return nil
}

func (s *Store) leave() { s.ops.Done() }

// Stats returns the store's counters.
func (s *Store) Stats() Stats {
	if s.enter(context.Background()) != nil {
		return Stats{}
	}
	defer s.leave()
	st := s.index().State()
	out := Stats{
		Blocks: st.Blocks, Bytes: st.Bytes, CacheBytes: s.cache.size(), FreeBytes: -1, SizeMax: s.opts.SizeMax,
		CorruptBlocks: s.corrupt.Load(), Recovered: s.recovered.Load(),
		TruncatedBytes: s.truncated.Load(), BadBytes: s.badBytes, ReadOnly: s.readOnly,
	}
	out.Segments, out.SegmentBytes = s.segs.Total()
	for _, n := range s.segs.Numbers() {
		out.DeadBytes += s.dead(n)
	}
	if free, total, err := s.opts.space(s.segmentsDir()); err == nil {
		out.FreeBytes, out.TotalBytes = free, total
	}
	out.TakenBytes, _ = s.taken()
	if s.committer != nil {
		out.Groups = s.committer.groups.Load()
	}
	return out
}

// Stalled returns ErrStalled while a write hangs. Unlike the other methods, it never waits for the disk.
func (s *Store) Stalled() error { return s.writes.Err() }

// dead returns the bytes of a segment that no block needs.
func (s *Store) dead(n uint32) int64 {
	size, ok := s.segs.Size(n)
	if !ok {
		return 0
	}
	a, _ := s.index().Account(n)
	return max(0, size-segment.HeaderSize-a.Bytes)
}

func (s *Store) segmentsDir() string   { return filepath.Join(s.dir, "segments") }
func (s *Store) indexDir() string      { return filepath.Join(s.dir, "index") }
func (s *Store) quarantineDir() string { return filepath.Join(s.dir, "quarantine") }
func (s *Store) cleanPath() string     { return filepath.Join(s.dir, "clean") }
func (s *Store) versionPath() string   { return filepath.Join(s.dir, "VERSION") }
func (s *Store) ballastPath() string   { return filepath.Join(s.dir, "ballast") }

func (s *Store) removeScratch() {
	if s.scratch != "" {
		outfile.RemoveAll(s.scratch)
	}
}

// Reads counts the blocks that were looked up or listed in the index since Open, or since its repair.
func (s *Store) Reads() int64 { return s.index().Reads() }
