package badgerdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// Every transaction of a database with a mark also sets numberKey to its number (u64, from 1).
// Badger's own versions would not do: compaction can drop the newest, and they may have gaps.
// The mark's file is
//
//	number (u64) | CRC-32C of it (u32)
const (
	numberKey  = "!number"
	numberSize = 8
)

// A mark is the number of the last transaction known to be durable. Badger cannot tell a damaged log
// or manifest from a torn one; a crash never tears a transaction at or below the mark.
//
// The mark may lag, which only weakens the check. So it is never synced, and a failure to write it
// is no error. The methods that Commit and Close call work on a nil mark.
type mark struct {
	path string

	order sync.Mutex // held until a transaction is queued, so that numbers rise in the log; guards sent
	sent  uint64

	mu      sync.Mutex // guards the following, and orders writes to the file
	file    *os.File   // nil if it could not be opened
	durable uint64
}

// readMark returns the number in a mark's file; ok is false if that is missing or torn, as after a power loss.
func readMark(path string) (number uint64, ok bool, err error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil || len(b) != numberSize+crc32.Size || crc32.Checksum(b[:numberSize], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(b[numberSize:]) {
		return 0, false, err
	}
	return binary.BigEndian.Uint64(b), true, nil
}

// check returns ErrDamaged if the database lacks an acknowledged transaction.
func (m *mark) check(found contents) error {
	number, ok, err := readMark(m.path)
	if !ok {
		return err
	}
	// A transaction is synced before the next is written, so a later one vouches for it like the mark.
	if want := max(number, found.last); found.unbroken < want {
		return fmt.Errorf("transaction %d of %d is unreadable or missing (high-water mark %s): %w", found.unbroken+1, want, m.path, ErrDamaged)
	}
	return nil
}

// start continues the numbering of a database that was just opened.
func (m *mark) start(last uint64) {
	m.sent = last
	if f, err := os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE, 0o600); err == nil {
		m.file = f
		m.write(last)
		_ = f.Truncate(numberSize + crc32.Size)
	}
}

// send numbers a transaction and queues it. After an error, done is not called.
func (m *mark) send(txn *badger.Txn, done func(error)) (number uint64, err error) {
	if m == nil {
		txn.CommitWith(done)
		return 0, nil
	}
	m.order.Lock()
	defer m.order.Unlock()
	if err := txn.Set([]byte(numberKey), binary.BigEndian.AppendUint64(nil, m.sent+1)); err != nil {
		return 0, err
	}
	m.sent++
	txn.CommitWith(done)
	return m.sent, nil
}

// raise records that a transaction is durable.
func (m *mark) raise(number uint64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.file != nil && number > m.durable {
		m.write(number)
	}
}

func (m *mark) write(number uint64) {
	m.durable = number
	b := binary.BigEndian.AppendUint64(nil, number)
	_, _ = m.file.WriteAt(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, y.CastagnoliCrcTable)), 0)
}

func (m *mark) close() {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.file != nil {
		_ = m.file.Close()
		m.file = nil
	}
}
