package wire_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// TestLargeBlockIsAligned: the block behind a frame's header begins at a page boundary.
func TestLargeBlockIsAligned(t *testing.T) {
	const header, size = 7, 1 << 20
	sent := bytes.Repeat([]byte("abc"), size)[:header+size]
	got, err := wire.NewReader(bytes.NewReader(sent)).Bytes(len(sent), nil)
	if err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("read %d other bytes, %v", len(got), err)
	}
	if offset := reflect.ValueOf(got[header:]).Pointer() % 4096; offset != 0 {
		t.Errorf("the block begins %d bytes into a page", offset)
	}
}
