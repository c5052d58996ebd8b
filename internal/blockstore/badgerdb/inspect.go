package badgerdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Extensions of badger's files.
const (
	tableExt    = ".sst"
	logExt      = ".mem" // the write-ahead log of a memtable
	valueLogExt = ".vlog"
)

// filesOf returns the paths of the regular files in dir with one of the extensions, sorted by name.
// A missing folder has none.
func filesOf(dir string, exts ...string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Type().IsRegular() && slices.Contains(exts, filepath.Ext(e.Name())) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// contents describes the tables and numbered transactions that badger would recover.
type contents struct {
	unbroken uint64 // all up to this one
	last     uint64 // above unbroken if there is a gap
	tables   []*tableFile
	size     int64 // of the tables, in bytes
}

// inspect reads a closed database as badger.Open would, and writes nothing.
func inspect(o badger.Options) (contents, error) {
	tables, err := readManifest(o)
	if err != nil {
		return contents{}, err
	}
	// Memtables are flushed in order, so the listed tables hold everything up to their highest number.
	// Other tables are leftovers of a crash, half written perhaps, which badger will remove.
	var c contents
	for id := range tables {
		t, number, err := openTable(table.NewFilename(id, o.Dir))
		if err != nil {
			return contents{}, fmt.Errorf("check table %d: %w", id, err)
		}
		t.id = id
		c.tables, c.size, c.last = append(c.tables, t), c.size+t.size, max(c.last, number)
	}
	logged, err := readLogs(o.Dir)
	if err != nil {
		return contents{}, err
	}
	slices.Sort(logged)
	c.unbroken = c.last
	for _, number := range logged {
		if number == c.unbroken+1 {
			c.unbroken = number
		}
		c.last = max(c.last, number)
	}
	return c, nil
}

// readManifest returns the tables that the manifest lists.
func readManifest(o badger.Options) (map[uint64]badger.TableManifest, error) {
	f, err := os.Open(filepath.Join(o.Dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, checkNew(o.Dir)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	manifest, end, err := badger.ReplayManifestFile(f, o.ExternalMagicVersion, o)
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	tail, err := io.ReadAll(io.NewSectionReader(f, end, math.MaxInt64-end))
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	if startsWithRecord(tail) {
		return nil, fmt.Errorf("read manifest: invalid record length at byte %d: %w", end, ErrDamaged)
	}
	return manifest.Tables, nil
}

// startsWithRecord reports whether the tail that badger would cut off a manifest holds a whole
// record, judged by the checksum alone. A torn write never does. A record is
//
//	length (u32) | CRC-32C of the changes (u32) | changes
func startsWithRecord(tail []byte) bool {
	const headerSize = 8
	var sum uint32
	for i := headerSize; i < len(tail); i++ {
		sum = crc32.Update(sum, y.CastagnoliCrcTable, tail[i:i+1])
		if sum == binary.BigEndian.Uint32(tail[4:]) {
			return true
		}
	}
	return false
}

// checkNew makes sure that a database without a manifest is one that was never
// used: the manifest is on disk before anything else is made.
func checkNew(dir string) error {
	files, err := filesOf(dir, tableExt, logExt, valueLogExt)
	if err != nil {
		return err
	}
	for _, name := range files {
		if info, err := os.Lstat(name); err != nil || info.Size() > 0 {
			return fmt.Errorf("%s exists but %s is missing: %w", filepath.Base(name), badger.ManifestFilename, ErrDamaged)
		}
	}
	return nil
}
