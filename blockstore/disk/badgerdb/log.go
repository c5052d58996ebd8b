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
		more, err := readLog(name)
		if err != nil {
			return nil, fmt.Errorf("check log %s: %w", filepath.Base(name), err)
		}
		numbers = append(numbers, more...)
	}
	return numbers, nil
}

func readLog(name string) (numbers []uint64, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() < logHeaderSize {
		return nil, err
	}
	r := logReader{in: bufio.NewReader(f), left: info.Size()}
	header, err := r.next(logHeaderSize)
	if err != nil {
		return nil, err
	}
	if binary.BigEndian.Uint64(header) != 0 { // badger would notice only after it has changed other files
		return nil, fmt.Errorf("log header names an encryption key: %w", ErrDamaged)
	}
	if filepath.Ext(name) == valueLogExt {
		return nil, nil
	}
	var pending uint64 // the number of the transaction that has not ended yet
	for {
		meta, key, value, err := r.entry()
		switch {
		case errors.Is(err, errLogEnds):
			return numbers, nil
		case err != nil:
			return nil, err
		case string(key) == numberKey && len(value) == numberSize:
			pending = binary.BigEndian.Uint64(value)
		case meta&metaEndsTxn != 0 && pending != 0:
			numbers, pending = append(numbers, pending), 0
		}
	}
}

type logReader struct {
	in   *bufio.Reader
	left int64 // bytes
}

// entry reads the next entry, and returns its key without the version.
func (r *logReader) entry() (meta byte, key, value []byte, err error) {
	header, err := r.in.Peek(entryHeaderSizeMax)
	if err != nil && err != io.EOF {
		return 0, nil, nil, err
	}
	at, keySize, end, ok := parseEntryHeader(header, r.left)
	if !ok {
		return 0, nil, nil, errLogEnds
	}
	e, err := r.next(end + crc32.Size)
	if err != nil {
		return 0, nil, nil, err
	}
	if crc32.Checksum(e[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(e[end:]) {
		return 0, nil, nil, errLogEnds
	}
	return e[0], e[at:][:keySize-versionSize], e[at:end][keySize:], nil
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
