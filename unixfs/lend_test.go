package unixfs_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// lender lends copies of blocks, and spoils each when it gets it back.
type lender struct {
	*memory
	lent, released atomic.Int64
}

func (l *lender) lend(ctx context.Context, c cid.Cid) ([]byte, func(), bool) {
	b, err := l.Get(ctx, c)
	if err != nil {
		return nil, nil, false
	}
	l.lent.Add(1)
	data := slices.Clone(b.RawData())
	return data, func() { clear(data); l.released.Add(1) }, true
}

func (l *lender) borrow(ctx context.Context, c cid.Cid) ([]byte, func(), error) {
	data, release, ok := l.lend(ctx, c)
	if !ok {
		return nil, nil, &block.NotFoundError{Cid: c}
	}
	return data, release, nil
}

// lentFile opens a file of 100 leaves of 100 bytes.
func lentFile(t *testing.T, leaves build.Leaves) (*unixfs.File, *lender, []byte) {
	want := must.Get(io.ReadAll(content(10_000)))
	l, profile := &lender{memory: newMemory()}, tiny()
	profile.Leaves = leaves
	root := must.Get(build.File(t.Context(), l, bytes.NewReader(want), build.Options{Profile: profile}))
	f := must.Get(unixfs.OpenWith(t.Context(), l, root.Cid, unixfs.FileOptions{Lend: l.lend}))
	t.Cleanup(func() { f.Close() })
	return f, l, want
}

func TestLentLeavesAreReadAndGivenBack(t *testing.T) {
	for _, leaves := range []build.Leaves{build.RawLeaves, build.WrappedLeaves} {
		f, l, want := lentFile(t, leaves)
		var got bytes.Buffer
		must.Get(f.WriteTo(&got))
		f.Close()
		if !bytes.Equal(got.Bytes(), want) || l.lent.Load() < 100 || l.released.Load() != l.lent.Load() {
			t.Errorf("leaves of kind %d: read %d bytes; %d leaves were lent and %d released, want all 100", leaves, got.Len(), l.lent.Load(), l.released.Load())
		}
	}
}

func TestSeeksAmongLentLeaves(t *testing.T) {
	f, _, want := lentFile(t, build.RawLeaves)
	random := rand.New(rand.NewPCG(3, 4))
	offset := int64(5000)
	for range 200 {
		offset = min(max(offset+random.Int64N(300)-150, 0), 9000) // often within the current leaf
		read, readAt := make([]byte, 1+random.IntN(150)), make([]byte, 250)
		must.Get(f.Seek(offset, io.SeekStart))
		must.Get(io.ReadFull(f, read))
		must.Get(f.ReadAt(readAt, offset))
		if !bytes.HasPrefix(want[offset:], read) || !bytes.HasPrefix(want[offset:], readAt) {
			t.Fatalf("the bytes at %d differ", offset)
		}
	}
}

func TestRangeReadsOnlyItsOwnLeaves(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		f, l, want := lentFile(t, build.RawLeaves)
		from := random.Int64N(9000)
		to := from + 1 + random.Int64N(999)
		f.ReadAheadUntil(to)
		must.Get(f.Seek(from, io.SeekStart))
		got := must.Get(io.ReadAll(io.LimitReader(f, to-from)))
		if own := (to-1)/100 - from/100 + 1; !bytes.Equal(got, want[from:to]) || l.lent.Load() != own {
			t.Errorf("bytes %d to %d: read %d leaves, want %d", from, to, l.lent.Load(), own)
		}
		if rest := must.Get(io.ReadAll(f)); !bytes.Equal(rest, want[to:]) {
			t.Errorf("the bytes after %d differ", to)
		}
	}
}

// keeper is a writer that fails, but goes on using its bytes, as one that was abandoned does.
type keeper struct{ kept []byte }

func (k *keeper) Write(p []byte) (int, error) {
	k.kept = p
	return 0, io.ErrClosedPipe
}

func TestLeafOfAFailedWriteIsNotReused(t *testing.T) {
	f, _, want := lentFile(t, build.RawLeaves)
	var k keeper
	_, err := f.WriteTo(&k)
	f.Close()
	if err == nil || !bytes.Equal(k.kept, want[:100]) {
		t.Errorf("after the error %v, the writer has %x", err, k.kept)
	}
}

func TestLentLeafOfAnotherSizeIsMalformed(t *testing.T) {
	l := &lender{memory: newMemory()}
	leaf := put(t, l.memory, cid.Raw, []byte("short"))
	n := codec.Node{Type: codec.TypeFile, Links: []codec.Link{{Cid: leaf}}, BlockSizes: []uint64{9}}
	f := must.Get(unixfs.OpenWith(t.Context(), l, put(t, l.memory, cid.DagProtobuf, n.Encode()), unixfs.FileOptions{Lend: l.lend}))
	defer f.Close()
	if got, err := io.ReadAll(f); !errors.As(err, new(*codec.FormatError)) {
		t.Errorf("read %q and %v, want a FormatError", got, err)
	}
}

func TestBorrowedLeavesAreReadAndGivenBack(t *testing.T) {
	stored, l, want := lentFile(t, build.RawLeaves)
	f := must.Get(unixfs.OpenWith(t.Context(), l, stored.Link().Cid, unixfs.FileOptions{Borrow: l.borrow}))
	got := must.Get(io.ReadAll(f))
	f.Close()
	if !bytes.Equal(got, want) || l.lent.Load() != 100 || l.released.Load() != 100 {
		t.Errorf("read %d bytes; %d leaves were borrowed and %d released, want all 100", len(got), l.lent.Load(), l.released.Load())
	}
}

func TestBorrowedLeafThatIsMissingOrWrongFailsTheRead(t *testing.T) {
	l := &lender{memory: newMemory()}
	read := func(leaf cid.Cid) error {
		n := codec.Node{Type: codec.TypeFile, Links: []codec.Link{{Cid: leaf}}, BlockSizes: []uint64{9}}
		root := put(t, l.memory, cid.DagProtobuf, n.Encode())
		f := must.Get(unixfs.OpenWith(t.Context(), l, root, unixfs.FileOptions{Borrow: l.borrow}))
		defer f.Close()
		_, err := io.ReadAll(f)
		return err
	}

	if err := read(put(t, l.memory, cid.Raw, []byte("short"))); !errors.As(err, new(*codec.FormatError)) {
		t.Errorf("a leaf of another size gave %v, want a FormatError", err)
	}
	if err := read(put(t, newMemory(), cid.Raw, []byte("elsewhere"))); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("a missing leaf gave %v, want ErrNotFound", err)
	}
}
