// Package index maps each block's multihash to its segment, offset,
// length and checksum, in a badger database.
//
// Read index.go first, then update.go and list.go. The package never reads a segment. All its data is derived from
// the segments, so the caller can rebuild it after ErrDamaged.
//
// Invariant: the index detects lost entries. Every transaction that changes entries rewrites their count and sum, and
// a listing that does not match them fails with ErrDamaged. The check is needed because badger ends an iteration
// silently on a read error, and drops all transactions after a flipped bit in its log. The high-water mark, the position up to
// which the segments are indexed, rolls back with those transactions. Badger can also lose a table when it merges
// tables. badgerdb/step.go checks each merge, and a lookup waits for that check.
//
// Sources: badger v4.9; CRC-32C of RFC 3720, section 12.1, by package hash/crc32.
package index

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/p2pnode/p2pnode/internal/base/burst"
	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
)

// ErrDamaged means that the index cannot be opened or read, or has lost entries.
var ErrDamaged = errors.New("index is damaged and must be rebuilt")

// ErrUnsettled comes with the error of an update that may be on disk in part. Nothing more may be written.
var ErrUnsettled = errors.New("outcome of the write is unknown")

// Options of an index. The zero value works.
type Options struct {
	// NoSync leaves updates in memory until Close, or until badger sees fit.
	// Default: each is on disk when it returns.
	NoSync bool
	// Logger gets badger's messages. Default: nothing is logged.
	Logger *slog.Logger
}

// The keys of the database are
//
//	'b' multihash        the block's Location
//	'g' segment (u32)    the segment's Account
//	's'                  the index's State
//
// Integers are big endian; every value ends in the CRC-32C of key and value.
const (
	blockPrefix   = 'b'
	accountPrefix = 'g'
	stateKey      = "s"
)

// Badger's sizes in bytes: small, since an entry is about 80 bytes.
const (
	memTableSize = 8 << 20
	tableSize    = 2 << 20
	valueSizeMax = 512     // no record is as large, so none goes to the value log
	valueLogSize = 1 << 20 // the least; nothing is ever written to it
)

// The free disk space that badger needs, in bytes. Its memory maps turn a full disk into a crash.
const (
	// SpaceMin is the most that badger may write before the free space can be checked again.
	SpaceMin = 4 * memTableSize
	// UpdateSpaceMin is for one update: the record, and the table that badger
	// may write at that moment.
	UpdateSpaceMin = memTableSize
	// CloseSpaceMin is for badger's last table. It is smaller, so that an index that could be opened can be closed.
	CloseSpaceMin = UpdateSpaceMin / 2
	// flushSpaceMin is for the table of a full memtable.
	flushSpaceMin = memTableSize * 5 / 8
)

// ChangesMax is how many entries one transaction changes; badger refuses more
// than 15 % of memTableSize.
const ChangesMax = 2048

var crcTable = crc32.MakeTable(crc32.Castagnoli)

// Location is where a block is.
type Location struct {
	Segment uint32
	Offset  int64  // of the section in the segment
	Header  int    // bytes from there to the data
	Size    int    // bytes of data
	Version uint64 // of the CID that the section has
	Codec   uint64 // of that CID
	Sum     uint32 // Checksum of the data; 0 if unknown
}

// Checksum returns the CRC-32C of a block's data. It proves nothing to a peer, but detects disk corruption at a
// tenth of the cost of the hash.
func Checksum(data []byte) uint32 { return crc32.Checksum(data, crcTable) }

// SectionSize returns the bytes of the section.
func (l Location) SectionSize() int64 { return int64(l.Header) + int64(l.Size) }

// Account counts the live blocks of one segment.
type Account struct {
	Blocks int64
	Bytes  int64 // of sections
}

// Position is a place between two sections.
type Position struct {
	Segment uint32
	Offset  int64
}

// State summarises the whole index, so that a lost entry is noticed.
type State struct {
	Blocks int64
	Bytes  int64    // of data
	sum    uint32   // the entries' checksums, XORed
	Mark   Position // up to which the index knows the segments
}

// Index is the badger database. One goroutine at a time calls Update and Forget; others may read meanwhile.
type Index struct {
	db         *badger.DB
	incomplete atomic.Bool // entries were found missing
	reads      atomic.Int64
	cache      burst.Cache[Location]
	log        *logSpace // belongs to the writer

	using  sync.RWMutex // held by readers while they touch badger's maps; guards closed
	closed bool

	mu       sync.Mutex // guards the following
	state    State
	accounts map[uint32]Account
}

// Open opens or creates the index in dir, which must not be open elsewhere. It does not read the index: call
// Load. The error is ErrDamaged if only a rebuild can help, and otherwise that of package badgerdb.
func Open(dir string, o Options) (*Index, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	db, err := badgerdb.OpenLazy(badgerOptions(dir, o), "")
	if errors.Is(err, badgerdb.ErrDamaged) {
		return nil, fmt.Errorf("open index: %w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open index: %w", err)
	}
	log, err := findLog(dir)
	if err != nil {
		return nil, fmt.Errorf("open index: %w", errors.Join(err, badgerdb.Close(db)))
	}
	return &Index{db: db, log: log, accounts: make(map[uint32]Account)}, nil
}

func badgerOptions(dir string, o Options) badger.Options {
	return badger.DefaultOptions(dir).
		WithLogger(badgerLog{o.Logger}).
		WithSyncWrites(!o.NoSync).
		WithMemTableSize(memTableSize).
		WithNumMemtables(3).
		WithNumLevelZeroTables(0). // see limitDeleted
		WithBaseTableSize(tableSize).
		WithValueThreshold(valueSizeMax).
		WithValueLogFileSize(valueLogSize).
		WithCompression(options.None).
		WithBlockCacheSize(0). // tables are mapped; a cache would be a copy
		WithIndexCacheSize(0).
		WithNumVersionsToKeep(1).
		WithDetectConflicts(false). // one writer
		WithMetricsEnabled(false)
}

// Copy makes a temporary copy of the index in dir, if there is one, which can be
// written to where dir cannot. The caller removes the folder.
func Copy(dir string) (scratch string, err error) {
	return badgerdb.Copy(dir, memTableSize)
}

// Close closes the index. Badger writes a table then, for which there must be CloseSpaceMin; without that space,
// skip Close, which leaves the files as a kill would. Readers that are still at work get ErrDamaged.
func (x *Index) Close() error {
	x.using.Lock()
	x.closed = true
	x.using.Unlock()
	x.cache.Drop()
	return badgerdb.Close(x.db)
}

// VerifyTables checks the checksums of all files that badger keeps tables in.
func (x *Index) VerifyTables() error {
	return x.read(func() error { return badgerdb.Verify(x.db) })
}

// read calls f, which reads the database. Badger panics on a bad sector, and after a commit that could not begin a log.
func (x *Index) read(f func() error) error {
	x.using.RLock()
	defer x.using.RUnlock()
	if x.closed {
		return fmt.Errorf("read closed index: %w", ErrDamaged)
	}
	return x.noteDamage(mapped.Guard(f))
}

// noteDamage turns damage to the database into ErrDamaged, and has Incomplete report it.
func (x *Index) noteDamage(err error) error {
	if errors.Is(err, badgerdb.ErrDamaged) || errors.Is(err, mapped.ErrFault) || errors.Is(err, mapped.ErrPanic) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if errors.Is(err, ErrDamaged) {
		x.incomplete.Store(true)
	}
	return err
}

// Reads counts the entries that were looked up or listed.
func (x *Index) Reads() int64 { return x.reads.Load() }

// Load reads state and accounts, before anything else. It returns false if there
// is no state: the index is new, or has lost all.
func (x *Index) Load() (found bool, err error) {
	err = x.read(func() error {
		err := cmp.Or(badgerdb.VerifyKey(x.db, []byte(stateKey)), badgerdb.VerifyPrefix(x.db, []byte{accountPrefix}))
		if err != nil {
			return err
		}
		return x.db.View(x.load)
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return false, nil
	}
	return err == nil, err
}

// load reads the index's state and the segments' accounts into memory. Both count the blocks, so a difference between
// them shows that the index is damaged.
func (x *Index) load(txn *badger.Txn) error {
	st, err := readState(txn)
	if err != nil {
		return err
	}
	accounts, err := readAccounts(txn)
	if err != nil {
		return err
	}
	var blocks int64
	for _, a := range accounts {
		blocks += a.Blocks
	}
	if blocks != st.Blocks {
		return fmt.Errorf("the segments' accounts have %d blocks, expected %d: %w", blocks, st.Blocks, ErrDamaged)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.state, x.accounts = st, accounts
	return nil
}

// Lookup returns where the block of this multihash is. An incomplete index cannot tell that a block is absent, and
// returns ErrDamaged instead.
func (x *Index) Lookup(mh string) (l Location, found bool, err error) {
	x.reads.Add(1)
	l, err = x.cache.Get(uncached{x}, mh)
	found = l != Location{}
	if err == nil && !found && x.Incomplete() {
		err = ErrDamaged
	}
	return l, found, err
}

// Held reports for each multihash whether the index has it.
func (x *Index) Held(mhs []string) (held []bool, err error) {
	held = make([]bool, len(mhs))
	for i := 0; i < len(mhs) && err == nil; i++ {
		_, held[i], err = x.Lookup(mhs[i])
	}
	return held, err
}

// uncached implements burst.Disk. No block has the zero Location, since a section has a header.
type uncached struct{ *Index }

func (x uncached) Get(mh string) (l Location, err error) {
	err = x.read(func() error {
		if err := badgerdb.VerifyKey(x.db, blockKey(mh)); err != nil {
			return err
		}
		err := x.db.View(func(txn *badger.Txn) (err error) {
			l, _, err = readLocation(txn, blockKey(mh))
			return err
		})
		if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
			return err
		}
		return badgerdb.Confirm(x.db)
	})
	if err != nil {
		return Location{}, err
	}
	return l, nil
}

func (x uncached) Len() int { return int(x.State().Blocks) }

func (x uncached) Scan(visit func(string, Location) bool) error {
	return x.Each(func(e Entry) bool { return visit(e.Multihash, e.Location) })
}

// State returns the current summary of the index.
func (x *Index) State() State {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.state
}

// Account returns the account of a segment, and false if it never had a live block.
func (x *Index) Account(segment uint32) (Account, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	a, ok := x.accounts[segment]
	return a, ok
}

// Accounts returns the accounts of all segments.
func (x *Index) Accounts() map[uint32]Account {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.accounts)
}

// Incomplete reports whether entries were found missing or damaged since Open: then the index
// must be opened and listed again.
func (x *Index) Incomplete() bool { return x.incomplete.Load() || badgerdb.Damage(x.db) != nil }

func blockKey(mh string) []byte { return append([]byte{blockPrefix}, mh...) }

func accountKey(segment uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{accountPrefix}, segment)
}

// badgerLog forwards badger's messages. Its level info becomes debug.
type badgerLog struct{ log *slog.Logger }

func (l badgerLog) Errorf(f string, a ...any)   { l.log.Error("index: " + fmt.Sprintf(f, a...)) }
func (l badgerLog) Warningf(f string, a ...any) { l.log.Warn("index: " + fmt.Sprintf(f, a...)) }
func (l badgerLog) Infof(f string, a ...any)    { l.log.Debug("index", "badger", lazyf{f, a}) }
func (l badgerLog) Debugf(f string, a ...any)   { l.log.Debug("index", "badger", lazyf{f, a}) }

// lazyf is formatted only if it is logged.
type lazyf struct {
	format string
	args   []any
}

func (l lazyf) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf(l.format, l.args...)) }
