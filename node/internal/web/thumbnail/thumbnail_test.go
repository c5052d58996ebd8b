package thumbnail

import (
	"bytes"
	"image"
	"image/color"
	"image/jpeg"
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

func TestPhotosStandUpright(t *testing.T) {
	for orientation, white := range map[byte][2]int{1: {9, 9}, 3: {300, 300}, 6: {300, 9}, 8: {9, 300}} {
		small, _ := NewMaker().Make(t.Context(), bytes.NewReader(photo(orientation)))
		picture, err := jpeg.Decode(bytes.NewReader(small))
		if err != nil {
			t.Fatal(err)
		}
		if red, _, _, _ := picture.At(white[0], white[1]).RGBA(); red < 0xf000 {
			t.Errorf("orientation %d: %v is dark", orientation, white)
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
	f.Fuzz(func(t *testing.T, file []byte) {
		readTraits(file)
		if small, err := NewMaker().Make(t.Context(), bytes.NewReader(file)); err != nil || len(small) > SizeMax {
			t.Errorf("%d bytes, %v", len(small), err)
		}
	})
}
