// Package markfile keeps a database's high-water mark: the number of its last durable commit, in a file outside the
// database.
//
// A database cannot tell a damaged log from one that a crash has torn, nor its own folder from an older copy. A crash
// never tears a commit at or below the mark, so a database that lacks one is damaged or was rolled back.
//
// The mark may lag behind the database, which only weakens that check. The number is therefore never synced, and a
// failure to write it is no error.
//
// A database may add a note, in which it describes itself. The file holds
//
//	number (u64) | CRC-32C of the number (u32) | note | newline | CRC-32C of the note, in hex | newline | spaces
//
// and ends after the first checksum if there is no note. Release 0.4.0 and earlier ones take a file with a note for a
// missing one, and cut the note off. So a note is never older than the database beside it: running such a release, or
// copying one of its repos over this one, removes the note.
package markfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const (
	numberSize = 8 + crc32.Size
	// paddingMax bounds the spaces after a note. They let the file's size vary with the number, because rsync skips a
	// file that has kept its size and changed within the same second.
	paddingMax = 256
)

// A Mark is the content of a file.
type Mark struct {
	Found  bool // false if the file is missing or torn, as after a power loss
	Number uint64
	Note   string // "" if there is none, or a torn one
}

// Read returns the mark in the file at path.
func Read(path string) (Mark, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Mark{}, nil
	}
	if err != nil || len(data) < numberSize {
		return Mark{}, err
	}

	number := binary.BigEndian.Uint64(data)
	rest, intact := bytes.CutPrefix(data, Encode(number))
	if !intact {
		return Mark{}, nil
	}

	note, _, _ := strings.Cut(string(rest), "\n")
	if !bytes.HasPrefix(rest, encodeNote(note)) {
		note = ""
	}
	return Mark{Found: true, Number: number, Note: note}, nil
}

func encodeNote(note string) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", note, checksum([]byte(note)))
}

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// Encode returns the content of a file that holds the number.
func Encode(number uint64) []byte {
	data := binary.BigEndian.AppendUint64(nil, number)
	return binary.BigEndian.AppendUint32(data, checksum(data))
}

// Writer raises a mark. Its methods are safe for concurrent use, and those of a zero Writer do nothing.
type Writer struct {
	mu     sync.Mutex // guards the following, and orders writes to the file
	path   string     // "" unless the writer is open
	file   *os.File   // nil if it could not be opened
	number uint64
}

// Open sets the mark at path to a number, even a lower one. It keeps the note.
func (w *Writer) Open(path string, number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.path = path
	w.number = number
	_ = w.openFile() // SetNote tries again
}

func (w *Writer) openFile() (err error) {
	if w.path == "" {
		return os.ErrClosed
	}
	if err := unshare(w.path); err != nil {
		return err
	}
	if w.file, err = os.OpenFile(w.path, os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
		return err
	}
	w.write(w.number)
	return nil
}

// unshare gives a mark a file of its own. A copy of the repo by hard links would otherwise have this one's number.
func unshare(path string) error {
	if info, err := os.Stat(path); err != nil || outfile.Names(info) <= 1 {
		return nil // opening it reports any fault
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	own := filepath.Join(filepath.Dir(path), outfile.TempPrefix+"mark")
	if err := os.WriteFile(own, data, 0o600); err != nil {
		return err
	}
	if err := outfile.Rename(own, path); err != nil {
		return err
	}
	return outfile.SyncDir(filepath.Dir(path)) // a later Sync must not be undone by a power loss
}

// Raise records that the commit with this number is durable.
func (w *Writer) Raise(number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if number > w.number {
		w.write(number)
	}
}

func (w *Writer) write(number uint64) {
	w.number = number
	if w.file != nil {
		_, _ = w.file.WriteAt(Encode(number), 0)
	}
}

// SetNote replaces the note by one line, or removes it if note is "".
func (w *Writer) SetNote(note string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file == nil {
		if err := w.openFile(); err != nil {
			return err
		}
	}
	if note == "" {
		return w.file.Truncate(numberSize)
	}

	padding := bytes.Repeat([]byte(" "), int(w.number%paddingMax))
	data := slices.Concat(Encode(w.number), encodeNote(note), padding)
	if _, err := w.file.WriteAt(data, 0); err != nil {
		return err
	}
	_ = w.file.Truncate(int64(len(data))) // Read ignores the rest of a longer note
	return nil
}

// Sync makes the number and the note durable.
func (w *Writer) Sync() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file == nil {
		return os.ErrClosed
	}
	return outfile.SyncData(w.file)
}

// Close closes the file.
func (w *Writer) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.path = ""
	if w.file != nil {
		_ = w.file.Close()
		w.file = nil
	}
}
