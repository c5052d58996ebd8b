package badgerdb

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4/y"
)

// Badger exports no reader for its logs, and its own truncates them. The layout is
//
//	log    key ID (u64; 0 without encryption) | IV (12 bytes) | entry…
//	entry  meta | user meta | key size | value size | expiry | key | value | CRC-32C (u32)
//
// Sizes and the expiry are uvarints. A key ends in its version. The checksum covers the entry.
const (
	logHeaderSize      = 20
	entryHeaderSizeMax = 2 + 3*binary.MaxVarintLen64
	versionSize        = 8
	metaEndsTxn        = 1 << 7
)

// errLogEnds means zeros, a torn entry or a damaged one: replay ends there.
var errLogEnds = errors.New("end of log")

// readLogs returns the numbers of the transactions that badger would replay from the logs in dir.
func readLogs(dir string) (numbers []uint64, err error) {
	logs, err := filesOf(dir, logExt, valueLogExt)
	if err != nil {
		return nil, err
	}
	for _, name := range logs {
		err := replay(name, func(txn []record) {
			for _, r := range txn {
				if string(r.key) == numberKey && len(r.value) == numberSize {
					numbers = append(numbers, binary.BigEndian.Uint64(r.value))
				}
			}
		})
		if err != nil {
			return nil, fmt.Errorf("check log %s: %w", filepath.Base(name), err)
		}
	}
	return numbers, nil
}

// replay visits the whole transactions of a log. Of a value log it only checks the header.
func replay(name string, visit func(txn []record)) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := newLogReader(f, 0)
	if err != nil || r.left < logHeaderSize {
		return err
	}

	header, err := r.next(logHeaderSize)
	if err != nil {
		return err
	}
	if binary.BigEndian.Uint64(header) != 0 { // badger would notice only after it has changed other files
		return fmt.Errorf("log header names an encryption key: %w", ErrDamaged)
	}
	if filepath.Ext(name) == valueLogExt {
		return nil
	}

	// Entries count only once the end of their transaction follows, so those of a torn one are never visited.
	var txn []record
	for {
		e, err := r.entry()
		switch {
		case errors.Is(err, errLogEnds):
			return nil
		case err != nil:
			return err
		case e.meta&metaEndsTxn != 0:
			visit(txn)
			txn = txn[:0]
		default:
			txn = append(txn, e)
		}
	}
}

type logReader struct {
	in   *bufio.Reader
	left int64 // bytes
}

func newLogReader(f *os.File, offset int64) (*logReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	left := max(0, info.Size()-offset)
	return &logReader{in: bufio.NewReader(io.NewSectionReader(f, offset, left)), left: left}, nil
}

// entry reads the next entry.
func (r *logReader) entry() (record, error) {
	header, err := r.in.Peek(entryHeaderSizeMax)
	if err != nil && err != io.EOF {
		return record{}, err
	}
	at, keySize, end, ok := parseEntryHeader(header, r.left)
	if !ok {
		return record{}, errLogEnds
	}
	e, err := r.next(end + crc32.Size)
	if err != nil {
		return record{}, err
	}
	if crc32.Checksum(e[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(e[end:]) {
		return record{}, errLogEnds
	}
	key := e[at:][:keySize]
	return record{y.ParseKey(key), version{y.ParseTs(key), e[0], e[at:end][keySize:]}}, nil
}

// parseEntryHeader returns where an entry's key starts, its size, and where the value ends. left is the number
// of bytes from the entry's start to the end of the log.
func parseEntryHeader(header []byte, left int64) (start, keySize, end int, ok bool) {
	var fields [3]uint64
	start = min(2, len(header))
	for i := range fields {
		var n int
		fields[i], n = binary.Uvarint(header[start:])
		if n <= 0 {
			return 0, 0, 0, false
		}
		start += n
	}
	if fields[0] <= versionSize || max(fields[0], fields[1]) > uint64(left) {
		return 0, 0, 0, false
	}
	return start, int(fields[0]), start + int(fields[0]+fields[1]), true
}

func (r *logReader) next(size int) ([]byte, error) {
	if int64(size) > r.left {
		return nil, errLogEnds
	}
	r.left -= int64(size)
	b := make([]byte, size)
	_, err := io.ReadFull(r.in, b)
	return b, err
}
