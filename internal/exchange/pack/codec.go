// Package pack compresses replies with zstd, and decides when that is worth its time.
//
// Invariant: each call begins with an empty history, so the size of one reply says nothing of another's bytes.
package pack

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress"
	"github.com/klauspost/compress/zstd"
)

const (
	// windowSize is the furthest that compressed data may refer back, in bytes. It bounds a decoder's memory.
	windowSize = 1 << 20
	// dictionaryID names the dictionary of a call, if it has one.
	dictionaryID = 1

	// MayShrink looks at this many samples, of sampleSize bytes each.
	samples    = 16
	sampleSize = 256
	// randomBits is the entropy of a sampled byte from which data counts as random.
	randomBits = 7.8
)

// Codec compresses and expands. The zero value is ready, and safe for concurrent use.
type Codec struct {
	encoders sync.Pool // of *zstd.Encoder
	primed   sync.Pool // the same, for dictionaries, which need other tables
	decoders sync.Pool // of *zstd.Decoder
}

// MayShrink reports whether data is worth compressing, by a sample of its bytes. Archives and films are not.
func MayShrink(parts ...[]byte) bool {
	size := 0
	for _, p := range parts {
		size += len(p)
	}

	sample := make([]byte, 0, 2*samples*sampleSize)
	stride, at := max(sampleSize, size/samples), 0
	for _, p := range parts {
		for ; at < len(p); at += stride {
			sample = append(sample, p[at:min(len(p), at+sampleSize)]...)
		}
		at -= len(p)
	}
	return float64(compress.ShannonEntropyBits(sample)) < randomBits*float64(len(sample))
}

// Compress returns data as one zstd frame. The dictionary may be empty.
func (c *Codec) Compress(dictionary, data []byte) []byte {
	pool, options := &c.encoders, []zstd.EOption(nil)
	if len(dictionary) > 0 {
		pool, options = &c.primed, append(options, zstd.WithEncoderDictRaw(dictionaryID, dictionary))
	}
	e, _ := pool.Get().(*zstd.Encoder)
	if e == nil {
		e, _ = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowSize), zstd.WithEncoderCRC(false))
	}
	defer pool.Put(e)

	// Only wrong options and a failing writer cause errors.
	var out bytes.Buffer
	_ = e.ResetWithOptions(&out, options...)
	_, _ = e.Write(data)
	_ = e.Close()
	return out.Bytes()
}

// Open returns a reader of what r expands to, until done is called.
func (c *Codec) Open(dictionary []byte, r io.Reader) (_ io.Reader, done func()) {
	d, _ := c.decoders.Get().(*zstd.Decoder)
	if d == nil {
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowSize))
	}

	// Only wrong options cause errors here. The wrapper keeps the decoder from expanding a buffer at once, without a limit.
	_ = d.ResetWithOptions(struct{ io.Reader }{r}, zstd.WithDecoderDictRaw(dictionaryID, dictionary))
	return d, func() {
		_ = d.ResetWithOptions(nil, zstd.WithDecoderDictDelete())
		c.decoders.Put(d)
	}
}

// Expand returns the first size bytes that compressed data expands to.
func (c *Codec) Expand(dictionary, compressed []byte, size int) ([]byte, error) {
	r, done := c.Open(dictionary, bytes.NewReader(compressed))
	defer done()

	data := make([]byte, size)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, fmt.Errorf("expand %d bytes to %d: %w", len(compressed), size, err)
	}
	return data, nil
}
