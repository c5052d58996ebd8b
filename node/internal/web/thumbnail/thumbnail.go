// Package thumbnail makes small square JPEGs of JPEG, PNG, GIF and WebP images.
//
// Invariant: an image is decoded only after the memory that its header asks for has been granted.
package thumbnail

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"image"
	"image/color"
	_ "image/gif" // registers its decoder
	"image/jpeg"
	_ "image/png" // likewise
	"io"
	"runtime/debug"
	"slices"

	_ "golang.org/x/image/webp" // likewise
	"golang.org/x/sync/semaphore"
)

const (
	// SizeMax bounds a thumbnail, in bytes.
	SizeMax = 40_000
	// side is a thumbnail's width and height in pixels: a third of a phone's screen.
	side = 320
	// samples is how many points of the image, in each direction, are averaged for one pixel.
	samples = 3
	// headerSizeMax bounds the bytes before an image's pixels that are kept for its decoder.
	headerSizeMax = 1 << 20
	// memoryShared, in bytes, lets two photos of 12 megapixels be decoded at a time. A larger one is decoded alone.
	memoryShared = 40 << 20
	// memoryMax, in bytes, admits a usual photo of 134 megapixels, or a progressive one of 26.
	memoryMax = 192 << 20
)

// A Maker limits the memory of concurrent calls.
type Maker struct{ memory *semaphore.Weighted }

// NewMaker returns a Maker.
func NewMaker() *Maker { return &Maker{semaphore.NewWeighted(memoryShared)} }

// Make returns the thumbnail of a file, or no bytes if it is too large, malformed, or of another format. The preview
// that a camera has embedded stands in for a photo that cannot be decoded, and if it is sharp, for a costly one.
func (m *Maker) Make(ctx context.Context, file io.Reader) ([]byte, error) {
	source := &reader{Reader: file}
	photo := open(source)
	preview := open(bytes.NewReader(photo.preview))
	preview.orientation = photo.orientation

	candidates := []picture{photo, preview}
	if photo.memory > memoryShared && preview.length >= side/2 {
		slices.Reverse(candidates)
	}
	for _, p := range candidates {
		small, err := m.make(ctx, p)
		if small != nil || err != nil || source.err != nil {
			return small, cmp.Or(err, source.err)
		}
	}
	return nil, nil
}

// A picture is an image file whose header was read.
type picture struct {
	exif
	content io.Reader
	length  int   // of its shorter side, in pixels; 0 if it is no image
	memory  int64 // bytes that its decoder needs
}

// open goes by the content, since many a file named .jpg is something else.
func open(file io.Reader) (p picture) {
	buffered := bufio.NewReader(file)
	p.content = buffered
	bytesPerPixel := 8.0 // four channels of 16 bits
	switch start, _ := buffered.Peek(len(pngSignature)); {
	case bytes.HasPrefix(start, []byte(startOfImage)):
		var t traits
		t, p.content = openJPEG(buffered)
		p.exif, bytesPerPixel = t.exif, t.bytesPerPixel()
	case string(start) == pngSignature:
		p.exif, p.content = openPNG(buffered)
	}

	var header bytes.Buffer
	info, _, err := image.DecodeConfig(io.TeeReader(io.LimitReader(p.content, headerSizeMax), &header))
	if err != nil {
		return p
	}
	p.content = io.MultiReader(&header, p.content)
	p.length = min(info.Width, info.Height)
	p.memory = int64(min(float64(info.Width)*float64(info.Height)*bytesPerPixel, memoryMax+1))
	return p
}

// make returns no bytes if the picture cannot be decoded.
func (m *Maker) make(ctx context.Context, p picture) ([]byte, error) {
	if p.length == 0 || p.memory > memoryMax {
		return nil, nil
	}
	granted := min(p.memory, memoryShared)
	if err := m.memory.Acquire(ctx, granted); err != nil {
		return nil, err
	}
	defer m.memory.Release(granted)
	if p.memory > memoryShared {
		// A large photo must lie neither beside the garbage of earlier ones, nor as garbage beside later ones.
		debug.FreeOSMemory()
		defer debug.FreeOSMemory()
	}

	full, _, err := image.Decode(p.content)
	readable, ok := full.(image.RGBA64Image)
	if err != nil || !ok {
		return nil, nil
	}
	return encode(shrink(readable, p.orientation))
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
