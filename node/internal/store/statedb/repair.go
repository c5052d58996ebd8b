package statedb

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
)

// checksumDelta is part of the mask that LevelDB's formats, and so Pebble's, put over a CRC-32C.
const checksumDelta = 0xa282ead8

func crc32c(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// storedCRC decodes a masked checksum.
func storedCRC(field []byte) uint32 {
	return bits.RotateLeft32(binary.LittleEndian.Uint32(field)-checksumDelta, 15)
}

// repairBlocks corrects each data block of a table that has one wrong byte. Pebble reads nothing from such a block, and
// all pins of a small repo lie in a single one.
func repairBlocks(table []byte, layout *sstable.Layout) {
	for _, b := range layout.Data {
		if end := b.Offset + b.Length + block.TrailerLen; b.Offset < end && end <= uint64(len(table)) {
			correctByte(table[b.Offset:end-crc32.Size], storedCRC(table[end-crc32.Size:]))
		}
	}
}

// correctByte changes one byte of data if that gives it the wanted CRC. A CRC is linear: the difference of two is the
// wrong bits, shifted through the register once for each later byte. So it runs the register backwards until the
// difference fits into a byte.
func correctByte(data []byte, want uint32) {
	difference := crc32c(data) ^ want
	for i := len(data) - 1; i >= 0 && difference != 0; i-- {
		for range 8 {
			if difference>>31 == 1 {
				difference = (difference^crc32.Castagnoli)<<1 | 1
			} else {
				difference <<= 1
			}
		}
		if difference <= 0xff {
			data[i] ^= byte(difference)
			return
		}
	}
}
