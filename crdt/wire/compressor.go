package wire

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

const (
	// rawMax is the size up to which a bundle is not compressed, in bytes. Most are that small and hold mainly hashes and
	// signatures, while an encoder allocates megabytes.
	rawMax = 2 << 10
	// rawHeader begins a zstd frame: the magic number, no optional fields, a window of rawMax.
	rawHeader = "\x28\xb5\x2f\xfd\x00\x08"
)

// compressor writes one zstd frame.
type compressor struct {
	w    io.Writer
	held []byte
	z    *zstd.Encoder // nil up to rawMax
}

func (c *compressor) write(b []byte) (err error) {
	if c.z == nil {
		if len(c.held)+len(b) <= rawMax {
			c.held = append(c.held, b...)
			return nil
		}
		if c.z, err = zstd.NewWriter(c.w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window)); err != nil {
			return err
		}
		if _, err := c.z.Write(c.held); err != nil {
			return err
		}
	}
	_, err = c.z.Write(b)
	return err
}

func (c *compressor) close() error {
	if c.z != nil {
		return c.z.Close()
	}
	block := len(c.held)<<3 | 1 // the size, the type raw, the last; in three bytes, little-endian
	_, err := c.w.Write(append(append([]byte(rawHeader), byte(block), byte(block>>8), 0), c.held...))
	return err
}
