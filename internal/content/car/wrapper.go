package car

import "encoding/binary"

// HeaderSizeV2 is the length in bytes of the header of a CARv2.
const HeaderSizeV2 = headerSizeV2

// HeaderV2 returns the header of a CARv2 without an index, which a CARv1 of size bytes must follow. Readers ignore what comes
// after that.
func HeaderV2(size int64) []byte {
	h := append([]byte(pragmaV2), make([]byte, 16)...)
	h = binary.LittleEndian.AppendUint64(h, uint64(headerSizeV2))
	h = binary.LittleEndian.AppendUint64(h, uint64(size))
	return binary.LittleEndian.AppendUint64(h, 0)
}

// EndV2 returns the offset at which the CARv1 inside a CARv2 ends. ok is false unless p begins with the header of one.
func EndV2(p []byte) (end int64, ok bool) {
	offset, size, ok := parseV2(p)
	return offset + size, ok && offset+size > 0
}
