// Package thumbnail makes small square JPEGs of JPEG, PNG and GIF images.
//
// Invariant: an image is decoded only after the memory that its header asks for has been granted.
package thumbnail

import (
	"bytes"
	"context"
	"image"
	"image/color"
	_ "image/gif" // registers its decoder
	"image/jpeg"
	_ "image/png" // likewise
	"io"

	"golang.org/x/sync/semaphore"
)

const (
	// SizeMax bounds a thumbnail, in bytes.
	SizeMax = 40_000
	// side is a thumbnail's width and height in pixels: a third of a phone's screen.
	side = 320
	// samples is how many points of the image, in each direction, are averaged for one pixel.
	samples = 3
	// headerSizeMax bounds the metadata before an image's pixels, in bytes.
	headerSizeMax = 1 << 20
	// memoryShared, in bytes, lets two photos of 12 megapixels be decoded at a time. A larger one is decoded alone.
	memoryShared = 80 << 20
	// memoryMax, in bytes, admits a photo of 64 megapixels.
	memoryMax = 192 << 20
)

// A Maker limits the memory of concurrent calls.
type Maker struct{ memory *semaphore.Weighted }

// NewMaker returns a Maker.
func NewMaker() *Maker { return &Maker{semaphore.NewWeighted(memoryShared)} }

// Make returns the thumbnail of a file, or no bytes if it is too large, malformed, or of another format.
func (m *Maker) Make(ctx context.Context, file io.Reader) ([]byte, error) {
	source := &reader{Reader: file}
	var header bytes.Buffer
	info, format, err := image.DecodeConfig(io.TeeReader(io.LimitReader(source, headerSizeMax), &header))
	if err != nil {
		return nil, source.err
	}
	traits := readTraits(header.Bytes())
	pixels := int64(info.Width) * int64(info.Height)
	depth := bytesPerPixel(format, traits)
	if pixels == 0 || pixels > memoryMax/depth {
		return nil, nil
	}
	need := min(pixels*depth, memoryShared)
	if err := m.memory.Acquire(ctx, need); err != nil {
		return nil, err
	}
	defer m.memory.Release(need)
	full, _, err := image.Decode(io.MultiReader(&header, source))
	readable, ok := full.(image.RGBA64Image)
	if err != nil || !ok {
		return nil, source.err
	}
	return encode(shrink(readable, traits.orientation))
}

// reader tells a failed read, which may succeed later, from a malformed image.
type reader struct {
	io.Reader
	err error
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

// bytesPerPixel estimates the memory of a decoder.
func bytesPerPixel(format string, t traits) int64 {
	switch {
	case format != "jpeg":
		return 8 // four channels of 16 bits
	case t.progressive:
		return 15 // three channels, each with a coefficient of 32 bits
	}
	return 3
}

// shrink scales the central square of an image, turns it upright, and puts it on white.
func shrink(full image.RGBA64Image, orientation int) image.Image {
	bounds := full.Bounds()
	length := min(bounds.Dx(), bounds.Dy())
	corner := bounds.Min.Add(image.Pt(bounds.Dx()-length, bounds.Dy()-length).Div(2))
	small := image.NewRGBA(image.Rect(0, 0, side, side))
	mean := func(sum int) uint8 { return uint8(sum / (samples * samples) >> 8) }
	for i := range side * side {
		pixel := image.Pt(i%side, i/side)
		var red, green, blue int
		for j := range samples * samples {
			sample := pixel.Mul(samples).Add(image.Pt(j%samples, j/samples))
			at := corner.Add(sample.Mul(length).Div(side * samples))
			c := full.RGBA64At(at.X, at.Y)
			white := 0xffff - int(c.A)
			red += int(c.R) + white
			green += int(c.G) + white
			blue += int(c.B) + white
		}
		to := upright(pixel, orientation)
		small.SetRGBA(to.X, to.Y, color.RGBA{R: mean(red), G: mean(green), B: mean(blue), A: 0xff})
	}
	return small
}

// encode lowers the quality until the result fits SizeMax.
func encode(small image.Image) ([]byte, error) {
	for quality := jpeg.DefaultQuality; quality > 0; quality /= 2 {
		var out bytes.Buffer
		err := jpeg.Encode(&out, small, &jpeg.Options{Quality: quality})
		if err != nil || out.Len() <= SizeMax {
			return bytes.Clone(out.Bytes()), err
		}
	}
	return nil, nil
}
