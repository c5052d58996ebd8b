package car

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"

	"github.com/ipfs/go-cid"
)

// A source that fails, between sections too, never looks like the end of an archive.
func TestBrokenSourceIsNoEnd(t *testing.T) {
	blocks := sample(t, 100, 200)
	archive, _ := oracle(t, []cid.Cid{blocks[0].Cid()}, blocks)
	for _, broken := range []error{io.ErrUnexpectedEOF, fmt.Errorf("download: %w", io.EOF)} {
		for size := range len(archive) + 1 {
			r, err := NewReader(io.MultiReader(bytes.NewReader(archive[:size]), iotest.ErrReader(broken)))
			for err == nil {
				_, _, err = r.Next()
			}
			if errors.Is(err, io.EOF) {
				t.Errorf("%v after %d bytes is the end", broken, size)
			}
		}
	}
}
