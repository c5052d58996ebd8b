// Package markfile keeps a database's high-water mark: the number of its last durable commit, in a file outside the
// database.
//
// A database cannot tell a damaged log from one that a crash has torn, nor its own folder from an older copy. A crash
// never tears a commit at or below the mark, so a database that lacks one is damaged or was rolled back.
//
// The mark may lag behind the database, which only weakens that check. It is therefore never synced, and a failure to
// write it is no error. The file holds
//
//	number (u64) | CRC-32C of the number (u32)
package markfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"sync"
)

const fileSize = 8 + crc32.Size

// Read returns the number in the file at path. ok is false if the file is missing or torn, as after a power loss.
func Read(path string) (number uint64, ok bool, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil || len(data) != fileSize {
		return 0, false, err
	}
	number = binary.BigEndian.Uint64(data)
	if !bytes.Equal(data, Encode(number)) {
		return 0, false, nil
	}
	return number, true, nil
}

// Encode returns the content of a file that holds the number.
func Encode(number uint64) []byte {
	data := binary.BigEndian.AppendUint64(nil, number)
	return binary.BigEndian.AppendUint32(data, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
}

// Writer raises a mark. Its methods are safe for concurrent use, and those of a zero Writer do nothing.
type Writer struct {
	mu     sync.Mutex // guards the following, and orders writes to the file
	file   *os.File   // nil if it is not open
	number uint64
}

// Open sets the mark at path to a number, even a lower one.
func (w *Writer) Open(path string, number uint64) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.file = f
	w.write(number)
	_ = f.Truncate(fileSize)
}

// Raise records that the commit with this number is durable.
func (w *Writer) Raise(number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file != nil && number > w.number {
		w.write(number)
	}
}

func (w *Writer) write(number uint64) {
	w.number = number
	_, _ = w.file.WriteAt(Encode(number), 0)
}

// Close closes the file.
func (w *Writer) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file != nil {
		_ = w.file.Close()
		w.file = nil
	}
}
