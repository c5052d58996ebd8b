package build

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// firstReadSize is the first buffer for a file of unknown size, in bytes: most
// files are small, and a full chunk for each would cost more than hashing it.
const firstReadSize = 4 << 10

// File reads r to io.EOF and stores the file's blocks in p, leaves first. On success, p has stored all of them. Any
// error of r other than io.EOF itself is returned.
//
// A raw leaf cannot hold a mode or modification time, so a single-chunk file with either becomes a dag-pb leaf under
// every profile.
func File(ctx context.Context, p block.Putter, r io.Reader, o Options) (unixfs.Link, error) {
	out := newBatch(p, o)
	l, err := buildFile(ctx, out, r, o)
	if err != nil {
		out.drop()
		return unixfs.Link{}, err
	}
	if err := out.flush(ctx); err != nil {
		return unixfs.Link{}, fmt.Errorf("put blocks of file: %w", err)
	}
	return l, nil
}

// buildFile adds the blocks of a file to out. It reads up to two chunks before it builds anything, because a file of
// one chunk is a single leaf that also carries the metadata, and needs no workers.
func buildFile(ctx context.Context, out *batch, r io.Reader, o Options) (unixfs.Link, error) {
	o.Profile = o.Profile.orDefault()
	if err := o.Profile.check(); err != nil {
		return unixfs.Link{}, err
	}

	first, err := readFirst(r, o.Profile.ChunkSize)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("read file: %w", err)
	}
	f := fileBuilder{stopped: func() error { return context.Cause(ctx) }, o: o}
	var second []byte
	if len(first) == o.Profile.ChunkSize {
		if err = f.stopped(); err == nil {
			second, err = f.readChunk(r)
		}
		if err != nil {
			return unixfs.Link{}, fmt.Errorf("read file: %w", err)
		}
	}

	if len(second) == 0 {
		return f.small(ctx, out, first)
	}
	return f.large(ctx, out, r, first, second)
}

// readFirst reads at most size bytes, starting with a small buffer.
func readFirst(r io.Reader, size int) ([]byte, error) {
	buf := make([]byte, min(firstReadSize, size))
	n := 0
	for {
		m, err := fill(r, buf[n:])
		n += m
		if err == nil && n < len(buf) {
			return append(make([]byte, 0, n), buf[:n]...), nil // the block keeps the slice, so drop the spare capacity
		}
		if err != nil || n == size {
			return buf[:n], err
		}
		grown := make([]byte, min(8*len(buf), size))
		copy(grown, buf)
		buf = grown
	}
}

// fill reads until buf is full or r returns io.EOF. Unlike io.ReadFull it returns every other
// error of r, so a broken download's io.ErrUnexpectedEOF cannot pass for a short last chunk.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var m int
		m, err = r.Read(buf[n:])
		n += m
	}
	if err == io.EOF {
		err = nil
	}
	return n, err
}

// fileBuilder makes the blocks of one file.
type fileBuilder struct {
	stopped func() error // the context's cause, or nil
	o       Options
	levels  []level
}

// level is the node being filled at one height above the leaves.
type level struct {
	links []codec.Link
	sizes []uint64
}

// part is a finished subtree.
type part struct {
	link codec.Link
	size uint64 // bytes of file in it
}

// small builds a file that fits one chunk.
func (f *fileBuilder) small(ctx context.Context, out *batch, data []byte) (unixfs.Link, error) {
	if err := f.stopped(); err != nil {
		return unixfs.Link{}, err
	}
	b, err := f.onlyLeaf(data)
	if err != nil {
		return unixfs.Link{}, err
	}
	f.progress(len(data))
	root := part{codec.Link{Cid: b.Cid(), Tsize: uint64(b.Size())}, uint64(len(data))}
	return f.link(root), out.add(ctx, b)
}

// onlyLeaf returns the leaf of a file of one chunk, which also holds the file's mode and time.
func (f *fileBuilder) onlyLeaf(data []byte) (block.Block, error) {
	if f.o.Profile.hasRawLeaves() && f.o.Mode&codec.ModeMask == 0 && f.o.ModTime.IsZero() {
		return block.New(data, f.o.Profile.leaf())
	}
	n := leafNode(data)
	if f.o.Mode&codec.ModeMask != 0 || !f.o.ModTime.IsZero() {
		n.Mode, n.ModTime = f.o.Mode, f.o.ModTime
	}
	return block.New(n.Encode(), f.o.Profile.node())
}

// leaves returns the leaves for chunks of a longer file.
func (f *fileBuilder) leaves(chunks [][]byte) ([]block.Block, error) {
	if f.o.Profile.hasRawLeaves() {
		return block.NewAll(chunks, f.o.Profile.leaf())
	}
	encoded := make([][]byte, len(chunks))
	for i, chunk := range chunks {
		n := leafNode(chunk)
		encoded[i] = n.Encode()
	}
	return block.NewAll(encoded, f.o.Profile.node())
}

func leafNode(data []byte) codec.Node {
	if len(data) == 0 {
		data = nil
	}
	return codec.Node{Type: codec.TypeFile, Data: data, Size: uint64(len(data)), HasSize: true}
}

// large builds a file of at least two chunks. This goroutine reads the chunks, workers hash them on all cores, and this
// goroutine adds the leaves to the tree in order.
func (f *fileBuilder) large(ctx context.Context, out *batch, r io.Reader, first, second []byte) (unixfs.Link, error) {
	hashers := startHashers(runtime.GOMAXPROCS(0), block.BatchSize(), f.leaves)
	defer hashers.stop()

	// flight holds the chunks that are not in the tree yet, oldest first. Each turn either takes the oldest or reads
	// another. It waits for a hash only when it cannot read: at the end of the input, or when flight is full.
	flight := []*hashing{hashers.add(first), hashers.add(second)}
	for eof := len(second) < f.o.Profile.ChunkSize; len(flight) > 0 || !eof; {
		if err := f.stopped(); err != nil {
			return unixfs.Link{}, fmt.Errorf("read file: %w", err)
		}

		oldestDone := len(flight) > 0 && flight[0].isDone()
		if eof || oldestDone || len(flight) == hashers.flightMax() {
			if err := f.take(ctx, out, flight[0]); err != nil {
				return unixfs.Link{}, err
			}
			flight = slices.Delete(flight, 0, 1)
			continue
		}

		chunk, err := f.readChunk(r)
		if err != nil {
			return unixfs.Link{}, fmt.Errorf("read file: %w", err)
		}
		eof = len(chunk) < f.o.Profile.ChunkSize
		if len(chunk) > 0 {
			flight = append(flight, hashers.add(chunk))
		}
	}

	root, err := f.finish(ctx, out)
	return f.link(root), err
}

// readChunk reads a chunk, which is short only at the end of r.
func (f *fileBuilder) readChunk(r io.Reader) ([]byte, error) {
	size := f.o.Profile.ChunkSize
	var buf []byte
	if f.o.NewChunk != nil {
		buf = f.o.NewChunk()[:size]
	} else {
		buf = make([]byte, size)
	}

	n, err := fill(r, buf)
	if n < size {
		buf = append(make([]byte, 0, n), buf[:n]...)
	}
	return buf, err
}

// take waits until a leaf is hashed, adds it to the batch, and links it into the tree.
func (f *fileBuilder) take(ctx context.Context, out *batch, h *hashing) error {
	<-h.done
	if h.err != nil {
		return h.err
	}
	f.progress(len(h.chunk))
	if err := out.add(ctx, h.block); err != nil {
		return fmt.Errorf("put block of file: %w", err)
	}
	leaf := part{codec.Link{Cid: h.block.Cid(), Tsize: uint64(h.block.Size())}, uint64(len(h.chunk))}
	return f.push(ctx, out, 0, leaf)
}

// push appends p to the open node of level i. A full node is closed only when another child arrives, so the nodes that
// are open at the end form the right edge of the tree.
func (f *fileBuilder) push(ctx context.Context, out *batch, i int, p part) error {
	if i == len(f.levels) {
		f.levels = append(f.levels, level{})
	}
	if len(f.levels[i].links) == f.o.Profile.LinksMax {
		full, err := f.close(ctx, out, i, false)
		if err != nil {
			return err
		}
		if err := f.push(ctx, out, i+1, full); err != nil {
			return err
		}
	}
	f.levels[i].links = append(f.levels[i].links, p.link)
	f.levels[i].sizes = append(f.levels[i].sizes, p.size)
	return nil
}

// close emits the node at level i and empties the level.
func (f *fileBuilder) close(ctx context.Context, out *batch, i int, root bool) (part, error) {
	l := &f.levels[i]
	n := codec.Node{Type: codec.TypeFile, HasSize: true, BlockSizes: l.sizes, Links: l.links}
	for _, s := range l.sizes {
		n.Size += s
	}
	if root {
		n.Mode, n.ModTime = f.o.Mode, f.o.ModTime
	}
	b, err := block.New(n.Encode(), f.o.Profile.node())
	if err != nil {
		return part{}, err
	}
	p := part{codec.Link{Cid: b.Cid(), Tsize: n.Tsize(b.Size())}, n.Size}
	l.links, l.sizes = l.links[:0], l.sizes[:0]
	return p, out.add(ctx, b)
}

// finish closes the right edge of the tree from the leaves up.
func (f *fileBuilder) finish(ctx context.Context, out *batch) (part, error) {
	for i := 0; ; i++ {
		root := i == len(f.levels)-1
		p, err := f.close(ctx, out, i, root)
		if err != nil || root {
			return p, err
		}
		if err := f.push(ctx, out, i+1, p); err != nil {
			return part{}, err
		}
	}
}

func (f *fileBuilder) progress(bytes int) {
	if f.o.Progress != nil {
		f.o.Progress(bytes)
	}
}

func (f *fileBuilder) link(root part) unixfs.Link {
	return unixfs.Link{
		Cid: root.link.Cid, Tsize: root.link.Tsize, Size: root.size, Type: unixfs.TypeFile,
		Mode: f.o.Mode & codec.ModeMask, ModTime: codec.RecordedTime(f.o.ModTime),
	}
}
