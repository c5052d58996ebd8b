package thumbnail

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// photo is black, with a white quarter at the stored top left.
func photo(orientation byte) []byte {
	picture := image.NewGray(image.Rect(0, 0, 64, 48))
	for i := range 32 * 24 {
		picture.SetGray(i%32, i/32, color.Gray{Y: 255})
	}
	var plain bytes.Buffer
	jpeg.Encode(&plain, picture, nil)
	const exif = "\xff\xd8\xff\xe1\x00\x1eExif\x00\x00II*\x00\x08\x00\x00\x00\x01\x00\x12\x01\x03\x00\x01\x00\x00\x00"
	return slices.Concat([]byte(exif), []byte{orientation, 0, 0, 0}, plain.Bytes()[2:])
}

func chunk(kind string, content []byte) []byte {
	named := append([]byte(kind), content...)
	sized := append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), named...)
	return binary.BigEndian.AppendUint32(sized, crc32.ChecksumIEEE(named))
}

// photoAsPNG has a text of some size before its Exif data.
func photoAsPNG(orientation byte, textSize int) []byte {
	const headerEnd, tiffStart, tiffEnd = 33, 12, 34
	file := photo(orientation)
	picture, _ := jpeg.Decode(bytes.NewReader(file))
	var plain bytes.Buffer
	png.Encode(&plain, picture)
	return slices.Concat(plain.Next(headerEnd), chunk("tEXt", make([]byte, textSize)), chunk("eXIf", file[tiffStart:tiffEnd]), plain.Bytes())
}

func TestPhotosStandUpright(t *testing.T) {
	for orientation, white := range map[byte][2]int{1: {9, 9}, 3: {300, 300}, 6: {300, 9}, 8: {9, 300}} {
		for format, file := range map[string][]byte{"JPEG": photo(orientation), "PNG": photoAsPNG(orientation, 2*headerSizeMax)} {
			small, _ := NewMaker().Make(t.Context(), bytes.NewReader(file))
			picture, err := jpeg.Decode(bytes.NewReader(small))
			if err != nil {
				t.Fatal(format, err)
			}
			if red, _, _, _ := picture.At(white[0], white[1]).RGBA(); red < 0xf000 {
				t.Errorf("%s with orientation %d: %v is dark", format, orientation, white)
			}
		}
	}
}

func segment(marker byte, content ...byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(2+len(content))), content...)
}

// frame is the header of a JPEG whose brightness has these sampling factors.
func frame(marker byte, width, height uint16, sampling byte) []byte {
	size := binary.BigEndian.AppendUint32([]byte{8}, uint32(height)<<16|uint32(width))
	return slices.Concat([]byte(startOfImage), segment(marker, append(size, 3, 1, sampling, 0, 2, 0x11, 0, 3, 0x11, 0)...), segment(startOfScan))
}

func withPreview(file, preview []byte) []byte {
	const directories = "Exif\x00\x00MM\x00*\x00\x00\x00\x08" + "\x00\x00\x00\x00\x00\x0e" +
		"\x00\x02" + "\x02\x01\x00\x04\x00\x00\x00\x01\x00\x00\x00\x28" + "\x02\x02\x00\x04\x00\x00\x00\x01"
	exif := append(binary.BigEndian.AppendUint32([]byte(directories), uint32(len(preview))), preview...)
	return slices.Concat(file[:2], segment(exifSegment, exif...), file[2:])
}

// webP is one lossless pixel, each of whose five codes has a single symbol.
const webP = "RIFF\x14\x00\x00\x00WEBPVP8L\x08\x00\x00\x00\x2f\x00\x00\x00\x00\x88\x88\x08"

func TestCameraPhotosGetThumbnails(t *testing.T) {
	plain := photo(1)
	metadata := bytes.Repeat(segment(exifSegment+1, make([]byte, 65000)...), 40)
	for name, file := range map[string][]byte{
		"large metadata":          slices.Concat(plain[:2], metadata, plain[2:]),
		"no end marker":           plain[:len(plain)-2],
		"too large, with preview": withPreview(frame(baselineFrame, 16320, 12240, 0x22), plain),
		"cut off, with preview":   withPreview(frame(baselineFrame, 64, 48, 0x22), plain),
		"WebP":                    []byte(webP),
	} {
		small, err := NewMaker().Make(t.Context(), bytes.NewReader(file))
		if _, invalid := jpeg.Decode(bytes.NewReader(small)); err != nil || invalid != nil {
			t.Errorf("%s: %v, %v", name, err, invalid)
		}
	}
}

func TestMemoryFollowsTheSampling(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		fits bool
	}{
		"108 megapixels":              {frame(baselineFrame, 12032, 9024, 0x22), true},
		"108 in full colour":          {frame(baselineFrame, 12032, 9024, 0x11), false},
		"24 progressive":              {frame(progressiveFrame, 6016, 4000, 0x22), true},
		"24 progressive, full colour": {frame(progressiveFrame, 6016, 4000, 0x11), false},
	} {
		if p := open(bytes.NewReader(c.file)); p.length == 0 || (p.memory <= memoryMax) != c.fits {
			t.Errorf("%s: %d pixels high, %d bytes", name, p.length, p.memory)
		}
	}
}

func TestHugeImageIsNotDecoded(t *testing.T) {
	for size, decoded := range map[string]bool{"\x09\x00\x09\x00": true, "\xff\xff\xff\xff": false} {
		file := io.MultiReader(strings.NewReader("GIF89a"+size+"\x00\x00\x00"), iotest.ErrReader(io.ErrClosedPipe))
		if _, err := NewMaker().Make(t.Context(), file); (err != nil) != decoded {
			t.Errorf("size %x: %v", size, err)
		}
	}
}

func FuzzMake(f *testing.F) {
	f.Add(photo(6))
	f.Add(photo(6)[:30])
	f.Add(withPreview(frame(baselineFrame, 0xffff, 0xffff, 0x22), photo(1)))
	f.Add([]byte(webP))
	f.Add(photoAsPNG(6, 1))
	f.Fuzz(func(t *testing.T, file []byte) {
		if small, err := NewMaker().Make(t.Context(), bytes.NewReader(file)); err != nil || len(small) > SizeMax {
			t.Errorf("%d bytes, %v", len(small), err)
		}
	})
}
