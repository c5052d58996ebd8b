package thumbnail

import (
	"encoding/binary"
	"image"
	"slices"
)

// exif is what a camera says about its photo.
type exif struct {
	orientation int    // from 1 to 8; any other number counts as upright
	preview     []byte // a small JPEG, if any
}

// readExif reads the first two directories, which describe the photo and its preview:
//
//	header:    "II" or "MM" (2), 42 (2), offset of the first directory (4)
//	directory: count (2); for each entry tag (2), type (2), count (4), value (4); offset of the next directory (4)
func readExif(tiff []byte) (e exif) {
	const orientationTag, previewOffsetTag, previewSizeTag = 0x112, 0x201, 0x202
	if len(tiff) < 8 {
		return e
	}
	var order binary.ByteOrder = binary.BigEndian
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}

	photo, next := readDirectory(tiff, order, order.Uint32(tiff[4:]))
	e.orientation = int(photo[orientationTag])

	preview, _ := readDirectory(tiff, order, next)
	e.preview = from(tiff, preview[previewOffsetTag])
	e.preview = e.preview[:min(preview[previewSizeTag], uint32(len(e.preview)))]
	return e
}

// readDirectory returns the values of a directory by tag, as far as they are single numbers.
func readDirectory(tiff []byte, order binary.ByteOrder, offset uint32) (values map[uint16]uint32, next uint32) {
	const entrySize, shortType = 12, 3
	directory := from(tiff, offset)
	if offset == 0 || len(directory) < 2 {
		return nil, 0
	}

	values = make(map[uint16]uint32)
	rest := directory[2:]
	for left := order.Uint16(directory); left > 0 && len(rest) >= entrySize; left-- {
		value := order.Uint32(rest[8:])
		if order.Uint16(rest[2:]) == shortType {
			value = uint32(order.Uint16(rest[8:]))
		}
		values[order.Uint16(rest)] = value
		rest = rest[entrySize:]
	}

	if len(rest) < 4 {
		return values, 0
	}
	return values, order.Uint32(rest)
}

// from returns the bytes after an offset, which may lie beyond the end.
func from(data []byte, offset uint32) []byte { return data[min(offset, uint32(len(data))):] }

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
