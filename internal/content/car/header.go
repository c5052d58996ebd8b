package car

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// NoRoots is the header of an archive without a root. The format wants at least one, so by
// convention it names the empty identity CID, bafkqaaa.
const NoRoots = "\x19" + cborMap2 + keyRoots + "\x81" + cborLink + "\x45\x00\x01\x55\x00\x00" + version1

const (
	// rootsMax bounds the pins that one archive can ask for.
	rootsMax  = 1024
	headerMax = rootsMax * block.CIDSizeMax // bytes
)

// The pieces of DAG-CBOR that a header is made of.
const (
	cborBytes = 0x40
	cborArray = 0x80
	cborMap2  = "\xa2"
	cborLink  = "\xd8\x2a" // then a byte string: zero and the CID
	cborNull  = "\xf6"
	keyRoots  = "\x65roots"
	version1  = "\x67version\x01"
)

const (
	pragmaV2     = "\x0a\xa1\x67version\x02"
	headerSizeV2 = len(pragmaV2) + 40
)

var errHeader = errors.New("missing or invalid CARv1 or CARv2 header")

// WriteHeader begins an archive with one root.
func WriteHeader(w io.Writer, root cid.Cid) error {
	h := []byte(cborMap2 + keyRoots + "\x81" + cborLink)
	switch n := 1 + root.ByteLen(); {
	case n < 24:
		h = append(h, cborBytes|byte(n))
	case n <= math.MaxUint8:
		h = append(h, cborBytes|24, byte(n))
	default:
		return fmt.Errorf("write CAR header: a CID of %d bytes is too long", root.ByteLen())
	}
	h = append(h, "\x00"+root.KeyString()+version1...)
	_, err := w.Write(append(binary.AppendUvarint(nil, uint64(len(h))), h...))
	return err
}

// parseHeader returns the roots. Not every writer sorts the two keys, and some write null
// for an empty list.
func parseHeader(h []byte) ([]cid.Cid, error) {
	// A header has only two forms, so it needs no CBOR decoder: cut off everything around the list of roots.
	list, ok := bytes.CutPrefix(h, []byte(cborMap2+keyRoots))
	if ok {
		list, ok = bytes.CutSuffix(list, []byte(version1))
	} else {
		list, ok = bytes.CutPrefix(h, []byte(cborMap2+version1+keyRoots))
	}
	if !ok {
		return nil, errHeader
	}

	if string(list) == cborNull {
		return nil, nil
	}
	count, list, ok := cutLength(list, cborArray)
	if !ok {
		return nil, errHeader
	}
	if count > rootsMax {
		return nil, fmt.Errorf("%d roots exceed the limit of %d", count, rootsMax)
	}

	// Each root is a tag and a byte string, which holds a zero and the CID.
	var roots []cid.Cid
	for range count {
		link, tagged := bytes.CutPrefix(list, []byte(cborLink))
		n, link, ok := cutLength(link, cborBytes)
		if !tagged || !ok || n == 0 || n > uint64(len(link)) || link[0] != 0 {
			return nil, errHeader
		}
		root, err := cid.Cast(link[1:n])
		if err != nil {
			return nil, fmt.Errorf("read root: %w", err)
		}
		roots = append(roots, root)
		list = link[n:]
	}

	if len(list) > 0 {
		return nil, errHeader
	}
	return roots, nil
}

// cutLength removes the head of a CBOR item of the given major type from p.
func cutLength(p []byte, major byte) (n uint64, rest []byte, ok bool) {
	if len(p) == 0 || p[0]&0xe0 != major {
		return 0, nil, false
	}
	info := p[0] & 0x1f
	if info < 24 {
		return uint64(info), p[1:], true
	}
	width := 1 << (info - 24)
	if width > 8 || len(p) <= width {
		return 0, nil, false
	}
	for _, b := range p[1 : 1+width] {
		n = n<<8 | uint64(b)
	}
	return n, p[1+width:], true
}

// parseV2 locates the CARv1 inside a CARv2 that begins with p.
func parseV2(p []byte) (offset, size int64, ok bool) {
	if len(p) < headerSizeV2 || !bytes.HasPrefix(p, []byte(pragmaV2)) {
		return 0, 0, false
	}
	offset = int64(binary.LittleEndian.Uint64(p[len(pragmaV2)+16:]))
	size = int64(binary.LittleEndian.Uint64(p[len(pragmaV2)+24:]))
	return offset, size, offset >= int64(headerSizeV2) && size > 0
}

// Sections returns the range of a file of size bytes that should hold sections. It is meant
// for damaged files, and includes whatever the headers do not plausibly rule out.
func Sections(r io.ReaderAt, size int64) (from, to int64) {
	head := make([]byte, headerSizeV2)
	n, _ := r.ReadAt(head, 0) // the caller's scan meets the same error
	to = size
	if offset, length, ok := parseV2(head[:n]); ok && length <= size-offset {
		from, to = offset, offset+length
		n, _ = r.ReadAt(head, from)
	}
	header, width := binary.Uvarint(head[:n])
	if width > 0 && header < uint64(to-from) {
		from += int64(width) + int64(header)
	}
	return min(from, to), to
}
