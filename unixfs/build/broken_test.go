package build_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/p2pnode/p2pnode/unixfs/build"
)

// breaking returns err once, with its last bytes, and io.EOF afterwards.
type breaking struct {
	*bytes.Reader
	err error
}

func (b *breaking) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.Len() == 0 && b.err != nil {
		err, b.err = b.err, nil
	}
	return n, err
}

// Only io.EOF itself ends a file, wherever in a buffer or chunk the reader fails.
func TestBrokenReaderIsNoEnd(t *testing.T) {
	chunk := build.V1_2025.ChunkSize
	for _, broken := range []error{io.ErrUnexpectedEOF, fmt.Errorf("download: %w", io.EOF), errFailing} {
		for _, size := range []int{0, 1, 4096, chunk - 1, chunk, chunk + 1, 2 * chunk} {
			r := &breaking{bytes.NewReader(make([]byte, size)), broken}
			if l, err := build.File(t.Context(), discard{}, r, build.Options{}); !errors.Is(err, broken) {
				t.Errorf("%v after %d bytes: a file of %d bytes, %v", broken, size, l.Size, err)
			}
		}
	}
}
