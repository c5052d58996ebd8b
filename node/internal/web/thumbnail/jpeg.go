package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
	"slices"
)

// traits are the facts about a JPEG that package image does not report.
type traits struct {
	progressive bool
	orientation int // of Exif, from 1 to 8; any other number counts as upright
}

// readTraits reads the segments at the start of a JPEG:
//
//	0xff, marker (1), length of the rest including itself (2), content
func readTraits(header []byte) (t traits) {
	const progressiveFrame = 0xc2
	rest, isJPEG := bytes.CutPrefix(header, []byte{0xff, 0xd8})
	for isJPEG && len(rest) >= 4 && rest[0] == 0xff {
		end := min(max(2+int(binary.BigEndian.Uint16(rest[2:])), 4), len(rest))
		if rest[1] == progressiveFrame {
			t.progressive = true
		}
		if tiff, ok := bytes.CutPrefix(rest[4:end], []byte("Exif\x00\x00")); ok {
			t.orientation = readOrientation(tiff)
		}
		rest = rest[end:]
	}
	return t
}

// readOrientation searches the first directory of Exif data:
//
//	header:    "II" or "MM" (2), 42 (2), offset of the directory (4)
//	directory: count (2), and for each entry tag (2), type (2), count (4), value (4)
func readOrientation(tiff []byte) int {
	const orientationTag, entrySize = 0x112, 12
	if len(tiff) < 8 {
		return 0
	}
	var order binary.ByteOrder = binary.BigEndian
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}
	directory := tiff[min(order.Uint32(tiff[4:]), uint32(len(tiff)-2)):]
	entries := directory[2:]
	for left := order.Uint16(directory); left > 0 && len(entries) >= entrySize; left-- {
		if order.Uint16(entries) == orientationTag {
			return int(order.Uint16(entries[8:]))
		}
		entries = entries[entrySize:]
	}
	return 0
}

// upright returns the place at which a stored pixel of a thumbnail is shown.
func upright(p image.Point, orientation int) image.Point {
	if slices.Contains([]int{5, 6, 7, 8}, orientation) {
		p.X, p.Y = p.Y, p.X
	}
	if slices.Contains([]int{2, 3, 6, 7}, orientation) {
		p.X = side - 1 - p.X
	}
	if slices.Contains([]int{3, 4, 7, 8}, orientation) {
		p.Y = side - 1 - p.Y
	}
	return p
}
