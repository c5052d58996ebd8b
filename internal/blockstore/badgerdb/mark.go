package badgerdb

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
)

// Every transaction of a database with a mark also sets numberKey to its number (u64, from 1).
// Badger's own versions would not do: compaction can drop the newest, and they may have gaps.
const (
	numberKey  = "!number"
	numberSize = 8
)

// A mark numbers a database's transactions, and keeps the last durable one in a markfile. The methods that Commit and
// Close call work on a nil mark.
type mark struct {
	path string
	file markfile.Writer

	order sync.Mutex // held until a transaction is queued, so that numbers rise in the log; guards sent
	sent  uint64
}

// check returns ErrDamaged if the database lacks an acknowledged transaction.
func (m *mark) check(found contents) error {
	marked, err := markfile.Read(m.path)
	if !marked.Found {
		return err
	}
	// A transaction is synced before the next is written, so a later one vouches for it like the mark.
	if want := max(marked.Number, found.last); found.unbroken < want {
		return fmt.Errorf("transaction %d of %d is unreadable or missing (high-water mark %s): %w", found.unbroken+1, want, m.path, ErrDamaged)
	}
	return nil
}

// start continues the numbering of a database that was just opened.
func (m *mark) start(last uint64) {
	m.sent = last
	m.file.Open(m.path, last)
	_ = m.file.SetNote("") // earlier releases read only a mark without one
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
	if m != nil {
		m.file.Raise(number)
	}
}

func (m *mark) close() {
	if m != nil {
		m.file.Close()
	}
}
