package badgerdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sort"
	"sync"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

// spanBlocks is how many blocks of 4 KiB are verified together: one read, and one key in memory.
const spanBlocks = 8

// A tableFile verifies a table piece by piece. Badger cannot: it takes a bad block for the end of the table, or
// panics. The file is never mapped, since a bad sector would then end the process. Its layout is
//
//	table     block… | index (flatbuffer) | size of index (u32) | checksum
//	block     entry… | offset of entry (u32)… | count (u32) | checksum
//	entry     bytes shared with the block's first key (u16, native order) | other bytes (u16) | these | value
//	checksum  protobuf | its size (u32)
type tableFile struct {
	id          uint64
	path        string
	size        int64
	first, last []byte // keys, without versions

	mu    sync.Mutex // guards spans; held across reads, so that no compaction removes a file that is being verified
	spans []span     // nil once all are verified
	left  int        // unverified spans
}

// A span is a run of blocks.
type span struct {
	first    []byte // key
	offset   int64
	sizes    []uint32
	verified bool
}

// openTable verifies the parts of a table that badger reads for keys outside it: the index and both ends. It also
// returns the highest transaction number in the table, or 0.
func openTable(path string) (t *tableFile, number uint64, err error) {
	t = &tableFile{path: path}
	err = t.read(func(f *os.File) error {
		if err := t.readIndex(f); err != nil {
			return err
		}
		// Only the last entry's key remains.
		if err := t.spans[len(t.spans)-1].entries(f, func(key, _ []byte) { t.last = key }); err != nil {
			return err
		}
		// Versions descend, so the newest begins a span or lies in the one before.
		at := t.search([]byte(numberKey))
		for _, i := range slices.Compact([]int{0, at, min(at+1, len(t.spans)-1)}) {
			err := t.spans[i].entries(f, func(key, value []byte) {
				if string(key) == numberKey {
					number = max(number, binary.BigEndian.Uint64(value[len(value)-numberSize:]))
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return t, number, err
}

// verifyTable verifies all of a table.
func verifyTable(path string) error {
	t, _, err := openTable(path)
	if err != nil {
		return err
	}
	return t.verify(keyRange{prefix: true})
}

// read calls parse with the open file. A size that points outside its data is damage, so parse checks no bounds.
func (t *tableFile) read(parse func(*os.File) error) (err error) {
	defer func() {
		if recover() != nil || errors.Is(err, io.EOF) {
			err = fmt.Errorf("invalid file structure: %w", ErrDamaged)
		}
	}()
	f, err := os.Open(t.path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("file is missing: %w", ErrDamaged)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return parse(f)
}

// readIndex verifies the index at the end of the table's file, and groups the blocks that it lists into spans. A span
// is verified later, when a key in it is needed.
func (t *tableFile) readIndex(f *os.File) (err error) {
	if t.size, err = f.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	sum, end, err := readSized(f, t.size)
	if err != nil {
		return err
	}
	data, _, err := readSized(f, end)
	if err != nil {
		return err
	}
	if err := compareChecksum(data, sum); err != nil {
		return err
	}
	index := fb.GetRootAsTableIndex(data, 0)
	sizes := make([]uint32, index.OffsetsLength())
	var b fb.BlockOffset
	for i := range sizes {
		index.Offsets(&b, i)
		sizes[i] = b.Len()
		if i%spanBlocks == 0 {
			first := bytes.Clone(y.ParseKey(b.KeyBytes()))
			t.spans = append(t.spans, span{first: first, offset: int64(b.Offset()), sizes: sizes[i:min(i+spanBlocks, len(sizes))]})
		}
	}
	t.first, t.left = t.spans[0].first, len(t.spans)
	return nil
}

// readSized reads the bytes that are followed by their size (u32), which ends at end.
func readSized(f *os.File, end int64) (data []byte, start int64, err error) {
	var size [4]byte
	if _, err := f.ReadAt(size[:], max(0, end-4)); err != nil {
		return nil, 0, err
	}
	start = end - 4 - int64(binary.BigEndian.Uint32(size[:]))
	if start < 0 {
		return nil, 0, io.EOF
	}
	data = make([]byte, end-4-start)
	_, err = f.ReadAt(data, start)
	return data, start, err
}

// cutCounted splits off the items of a size that are followed by their count (u32) at the end of data.
func cutCounted(data []byte, size int) (rest, items []byte) {
	end := len(data) - 4
	start := end - size*int(binary.BigEndian.Uint32(data[end:]))
	return data[:start], data[start:end]
}

func compareChecksum(data, encoded []byte) error {
	var sum pb.Checksum
	if proto.Unmarshal(encoded, &sum) != nil || y.VerifyChecksum(data, &sum) != nil {
		return fmt.Errorf("checksum mismatch: %w", ErrDamaged)
	}
	return nil
}

// search returns the span in which a seek for key begins.
func (t *tableFile) search(key []byte) int {
	return max(0, sort.Search(len(t.spans), func(i int) bool { return bytes.Compare(t.spans[i].first, key) >= 0 })-1)
}

// verify verifies the blocks that badger reads for some keys, which includes the entry after them.
func (t *tableFile) verify(keys keyRange) error {
	if keys.endsBefore(t.first) || bytes.Compare(t.last, keys.from) < 0 {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	// The first span beyond the keys is included, since the entry after them may be its first.
	spans := t.spans[t.search(keys.from):]
	if i := slices.IndexFunc(spans, func(s span) bool { return keys.endsBefore(s.first) }); i >= 0 {
		spans = spans[:i+1]
	}
	if !slices.ContainsFunc(spans, func(s span) bool { return !s.verified }) {
		return nil
	}

	return t.read(func(f *os.File) error {
		var buf []byte
		for i, s := range spans {
			if s.verified {
				continue
			}
			if _, err := s.blocks(f, &buf); err != nil {
				return err
			}
			spans[i].verified = true
			t.left--
		}
		if t.left == 0 {
			t.spans = nil
		}
		return nil
	})
}

// blocks reads the span into buf, and returns its verified blocks without their checksums.
func (s span) blocks(f *os.File, buf *[]byte) ([][]byte, error) {
	total := 0
	for _, size := range s.sizes {
		total += int(size)
	}
	*buf = slices.Grow((*buf)[:0], total)
	data := (*buf)[:total]
	if _, err := f.ReadAt(data, s.offset); err != nil {
		return nil, err
	}
	blocks := make([][]byte, len(s.sizes))
	for i, size := range s.sizes {
		block, sum := cutCounted(data[:size], 1)
		if err := compareChecksum(block, sum); err != nil {
			return nil, err
		}
		blocks[i], data = block, data[size:]
	}
	return blocks, nil
}

// entries visits the span's keys, without versions, and their encoded values. Each key overwrites the one before.
func (s span) entries(f *os.File, visit func(key, value []byte)) error {
	return s.versions(f, func(key, value []byte) { visit(y.ParseKey(key), value) })
}

// versions is entries for keys that end in their versions.
func (s span) versions(f *os.File, visit func(key, value []byte)) error {
	blocks, err := s.blocks(f, new([]byte))
	var key []byte
	for _, block := range blocks {
		data, offsets := cutCounted(block, 4)
		for ; len(offsets) > 0; offsets = offsets[4:] {
			end := uint32(len(data))
			if len(offsets) > 4 {
				end = binary.NativeEndian.Uint32(offsets[4:])
			}
			e := data[binary.NativeEndian.Uint32(offsets):end]
			shared, own := binary.NativeEndian.Uint16(e), binary.NativeEndian.Uint16(e[2:])
			key = append(append(key[:0], data[4:][:shared]...), e[4:][:own]...)
			visit(key, e[4:][own:])
		}
	}
	return err
}
