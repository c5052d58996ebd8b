package thumbnail

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"strings"
)

// The markers of JPEG (ITU T.81, table B.1).
const (
	startOfImage = "\xff\xd8"
	endOfImage   = "\xff\xd9"

	baselineFrame    = 0xc0
	progressiveFrame = 0xc2
	firstRestart     = 0xd0
	startOfScan      = 0xda
	exifSegment      = 0xe1 // the first of the metadata
	adobeSegment     = 0xee // not metadata: it names the colour space
)

// traits are the facts about a JPEG that package image does not report.
type traits struct {
	exif
	progressive bool
	components  []byte // of its frame; for each an ID (1), sampling factors (1) and a table (1)
	adobeRGB    bool   // its components are not YCbCr
}

// openJPEG returns the traits of a JPEG, and the file as a decoder needs it: without metadata, which may be of any size,
// and with the end marker that some cameras leave out. It reads the segments up to the first scan:
//
//	0xff, marker (1), length of the rest including itself (2), content
//
// The decoder meets any error again.
func openJPEG(file *bufio.Reader) (t traits, _ io.Reader) {
	kept := bytes.NewBufferString(startOfImage)
	_, _ = file.Discard(len(startOfImage))

	for kept.Len() < headerSizeMax {
		head, err := file.Peek(4)
		if err != nil || head[0] != 0xff || !isHeader(head[1]) {
			break
		}
		if head[1] == 0xff { // a fill byte
			_, _ = file.Discard(1)
			continue
		}

		segment := make([]byte, max(2+int(binary.BigEndian.Uint16(head[2:])), 4))
		if _, err := io.ReadFull(file, segment); err != nil {
			break
		}
		marker := segment[1]
		t.read(marker, segment[4:])
		if marker < exifSegment || marker == adobeSegment {
			kept.Write(segment)
		}
	}
	return t, io.MultiReader(kept, file, strings.NewReader(endOfImage))
}

// isHeader reports whether a marker may precede the first scan.
func isHeader(marker byte) bool {
	return marker >= baselineFrame && (marker < firstRestart || marker > startOfScan)
}

func (t *traits) read(marker byte, content []byte) {
	const componentsOffset, transformOffset = 6, 11
	switch {
	case marker >= baselineFrame && marker <= progressiveFrame && len(content) > componentsOffset && t.components == nil:
		t.progressive = marker == progressiveFrame
		t.components = content[componentsOffset:]
	case marker == adobeSegment && len(content) > transformOffset:
		t.adobeRGB = content[transformOffset] == 0
	case marker == exifSegment:
		if tiff, ok := bytes.CutPrefix(content, []byte("Exif\x00\x00")); ok {
			t.exif = readExif(tiff)
		}
	}
}

// bytesPerPixel is the memory that package jpeg needs. Most photos have one sample of each colour for four pixels.
func (t traits) bytesPerPixel() float64 {
	const (
		coefficientSize = 4 // a progressive file keeps one for each sample
		convertedSize   = 4 // of a pixel that was stored as RGB or CMYK
		worst           = 4*(1+coefficientSize) + convertedSize
	)
	var sum, densest float64
	for i := 1; i < len(t.components); i += 3 {
		density := float64(t.components[i]>>4) * float64(t.components[i]&0xf)
		sum += density
		densest = max(densest, density)
	}
	if densest == 0 {
		return worst
	}

	size := sum / densest
	if t.progressive {
		size *= 1 + coefficientSize
	}
	if t.adobeRGB || t.components[0] == 'R' || len(t.components) > 3*3 {
		size += convertedSize
	}
	return size
}
