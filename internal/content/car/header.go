package car

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/ipfs/go-cid"
	gocar "github.com/ipld/go-car/v2"
	"github.com/ipld/go-car/v2/storage"

	"github.com/p2pnode/p2pnode/block"
)

// NoRoots is the header of an archive without a root. The format wants at least one, so by
// convention it names the empty identity CID, bafkqaaa.
const NoRoots = "\x19\xa2\x65roots\x81\xd8\x2a\x45\x00\x01\x55\x00\x00\x67version\x01"

// HeaderSizeV2 is the length in bytes of the header of a CARv2.
const HeaderSizeV2 = gocar.PragmaSize + gocar.HeaderSize

const (
	// rootsMax bounds the pins that one archive can ask for.
	rootsMax  = 1024
	headerMax = rootsMax * block.CIDSizeMax // bytes
)

// WriteHeader begins an archive with one root.
func WriteHeader(w io.Writer, root cid.Cid) error {
	// go-car would write to a file at offset 0, so it gets only the method Write.
	_, err := storage.NewWritable(struct{ io.Writer }{w}, []cid.Cid{root}, gocar.WriteAsCarV1(true))
	return err
}

// HeaderV2 returns the header of a CARv2 without an index, which a CARv1 of size bytes must follow. Readers ignore what comes
// after that.
func HeaderV2(size int64) []byte {
	out := bytes.NewBuffer(bytes.Clone(gocar.Pragma))
	_, _ = gocar.Header{DataOffset: HeaderSizeV2, DataSize: uint64(size)}.WriteTo(out) // a buffer never fails
	return out.Bytes()
}

// EndV2 returns the offset at which the CARv1 inside a CARv2 ends. ok is false unless p begins with the header of one.
func EndV2(p []byte) (end int64, ok bool) {
	_, end, ok = payloadV2(p)
	return end, ok
}

// payloadV2 returns the range of the CARv1 inside a CARv2 that begins with p.
func payloadV2(p []byte) (from, to int64, ok bool) {
	rest, ok := bytes.CutPrefix(p, gocar.Pragma)
	if !ok {
		return 0, 0, false
	}
	var header gocar.Header
	_, err := header.ReadFrom(bytes.NewReader(rest))
	from, to = int64(header.DataOffset), int64(header.DataOffset+header.DataSize)
	return from, to, err == nil && to > from
}

// Sections returns the range of a file of size bytes that should hold sections. It is meant
// for damaged files, and includes whatever the headers do not plausibly rule out.
func Sections(r io.ReaderAt, size int64) (from, to int64) {
	head := make([]byte, HeaderSizeV2)
	n, _ := r.ReadAt(head, 0) // the caller's scan meets the same error
	to = size
	if start, end, ok := payloadV2(head[:n]); ok && end <= size {
		from, to = start, end
		n, _ = r.ReadAt(head, from)
	}
	header, width := binary.Uvarint(head[:n])
	if width > 0 && header < uint64(to-from) {
		from += int64(width) + int64(header)
	}
	return min(from, to), to
}
