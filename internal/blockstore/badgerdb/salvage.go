package badgerdb

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
)

// Bits of an entry's meta byte.
const (
	metaDeleted = 1 << 0
	metaPointer = 1 << 1 // the value is in the value log
)

// Salvage returns the newest readable value of each key in a database that does not open. It ignores the
// manifest and changes nothing. Unless whole is true, keys may be missing, garbled or deleted long ago; whole means
// that every table and log entry is intact and that the last transaction is the one in the mark.
func Salvage(dir, markPath string) (values map[string][]byte, whole bool) {
	s := salvage{newest: make(map[string]version), intact: true}
	tables, _ := filesOf(dir, tableExt) // an unreadable folder yields nothing
	for _, name := range tables {
		s.readTable(name)
	}
	logs, _ := filesOf(dir, logExt)
	for _, name := range logs {
		s.readLog(name)
	}
	mark, _ := markfile.Read(markPath)
	last := s.newest[numberKey].value
	values = make(map[string][]byte)
	for key, v := range s.newest {
		if v.meta&(metaDeleted|metaPointer) == 0 && key[0] != '!' && !IsPlaceholder([]byte(key)) {
			values[key] = v.value
		}
	}
	return values, s.intact && mark.Found && len(last) == numberSize && binary.BigEndian.Uint64(last) == mark.Number
}

type salvage struct {
	newest map[string]version
	intact bool
}

// version is a value of a key as of one transaction.
type version struct {
	at    uint64
	meta  byte
	value []byte
}

// add takes an entry, whose key ends in its version.
func (s *salvage) add(key []byte, meta byte, value []byte) {
	name, at := string(y.ParseKey(key)), y.ParseTs(key)
	if name != "" && at > s.newest[name].at {
		s.newest[name] = version{at, meta, bytes.Clone(value)}
	}
}

// readTable reads from both ends, since an iterator may stop at a damaged block. Checksums are ignored: most
// entries of such a block are good.
func (s *salvage) readTable(name string) {
	if err := verifyTable(name); err != nil {
		s.intact = false
	}
	if data, err := os.ReadFile(name); err == nil {
		s.iterate(data, table.NOCACHE)
		s.iterate(data, table.NOCACHE|table.REVERSED)
	}
}

func (s *salvage) iterate(data []byte, how int) {
	defer func() { _ = recover() }() // at a damaged structure
	t, err := table.OpenInMemoryTable(data, 0, &table.Options{BlockSize: 4 << 10, Compression: options.None, ChkMode: options.NoVerification})
	if err != nil {
		return
	}
	it := t.NewIterator(how)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		s.add(it.Key(), it.Value().Meta, it.Value().Value)
	}
}

// readLog takes every entry whose checksum holds, wherever it begins.
func (s *salvage) readLog(name string) {
	data, err := os.ReadFile(name)
	if err != nil {
		s.intact = false
		return
	}
	wasted := 0 // bytes summed in vain
	for at, next := logHeaderSize, logHeaderSize; at < len(data) && wasted < resyncSumMax; {
		start, keySize, end, ok := parseEntryHeader(data[at:], int64(len(data)-at))
		e := data[at:]
		if !ok || end+crc32.Size > len(e) || crc32.Checksum(e[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(e[end:]) {
			at, wasted = at+1, wasted+end
			continue
		}
		s.intact = s.intact && at == next
		s.add(e[start:][:keySize], e[0], e[start+keySize:end])
		at += end + crc32.Size
		next = at
	}
}

// resyncSumMax is how many bytes are summed in vain while looking for good entries in a log: about a second's work.
const resyncSumMax = 1<<31 - 1<<28
