package unixfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// Read-ahead of a File in bytes. The window starts small, so that a short read costs little, and doubles while the
// reader continues.
const (
	readAheadMin = 2 << 20
	readAheadMax = 32 << 20
	// readAheadLent keeps a local disk busy. More would only push the leaves out of the processor's cache.
	readAheadLent = 4 << 20
)

// File reads one file, sequentially or at arbitrary offsets. Sequential reads prefetch blocks. Only ReadAt is safe
// for concurrent use. Close must be called.
type File struct {
	link   Link
	start  func(from, to uint64, window int64) (*walk, context.CancelFunc)
	cancel context.CancelFunc
	wg     sync.WaitGroup // waits for abandoned walks

	w       *walk // from the current offset on; nil before the first Read
	stop    context.CancelFunc
	walkEnd int64 // the offset at which w ends
	until   int64 // see ReadAheadUntil
	window  int64
	ahead   int64 // the largest that window may be
	since   int64 // bytes read since the window last grew

	data    []byte // of the current block
	release func() // gives data back; nil unless it is borrowed
	stored  bool   // a Lender had data
	buf     []byte // the unread end of data
	offset  int64
	err     error
}

// Open opens the file at c and gets its first block. It fails with a *NotFileError if c is not a file. The file is
// usable until Close or the end of ctx.
func Open(ctx context.Context, g block.Getter, c cid.Cid) (*File, error) {
	return OpenWith(ctx, g, c, FileOptions{})
}

// OpenWith is Open with options.
func OpenWith(ctx context.Context, g block.Getter, c cid.Cid, o FileOptions) (*File, error) {
	if o.Decode == nil {
		o.Decode = codec.Decode
	}
	grow := func(p place, b block.Block) (grown, error) { return growDecoded(p, b, o.Decode) }

	root := rootPlace(c, kindEntry)
	b, err := getBlock(ctx, g, root)
	if err != nil {
		return nil, err
	}
	n, err := grow(root, b)
	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	if n.link.Type != TypeFile {
		return nil, &NotFileError{Cid: c, Type: n.link.Type}
	}

	// Every ReadAt, and every Read after a jump, starts a new walk at the root. Keeping that block saves a Get each.
	fileCtx, cancel := context.WithCancel(ctx)
	f := &File{link: n.link, cancel: cancel, ahead: memsize.Fit(readAheadMax)}
	first := held{b, g}
	f.start = func(from, to uint64, window int64) (*walk, context.CancelFunc) {
		walkCtx, stop := context.WithCancel(fileCtx)
		options := WalkOptions{WindowBytes: window}.walk()
		options.grow = grow
		options.lend = o.Lend
		options.borrow = o.Borrow
		p := root
		p.from, p.to = from, to
		return newWalk(walkCtx, first, p, options), stop
	}
	return f, nil
}

// held is a getter that answers for one block from memory.
type held struct {
	b block.Block
	g block.Getter
}

func (h held) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if c.Equals(h.b.Cid()) {
		return h.b, nil
	}
	return h.g.Get(ctx, c)
}

// Prefetch forwards the hint to the underlying getter, if that takes hints.
func (h held) Prefetch(ctx context.Context, cids ...cid.Cid) {
	if p, ok := h.g.(block.Prefetcher); ok {
		p.Prefetch(ctx, cids...)
	}
}

// Link returns the file's metadata.
func (f *File) Link() Link { return f.link }

// Size returns the file's size in bytes.
func (f *File) Size() int64 { return int64(f.link.Size) }

// LimitReadAhead limits the bytes that Read and WriteTo prefetch from now on, possibly to only the current block.
// Default and maximum are 32 MiB.
func (f *File) LimitReadAhead(bytes int64) {
	f.ahead = min(max(bytes, 1), memsize.Fit(readAheadMax))
	if f.window > f.ahead && f.w != nil {
		f.window = f.ahead
		f.w.setWindow(f.window)
	}
}

// ReadAheadUntil announces that reading will stop at an offset, so that no block beyond it is prefetched. It takes
// effect at the first Read after Open, or after a Seek to another block. Reading further is still possible.
func (f *File) ReadAheadUntil(offset int64) { f.until = offset }

// Read reads from the current offset.
func (f *File) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := f.more(); err != nil {
		return 0, err
	}
	n := copy(p, f.buf)
	f.advance(n)
	return n, nil
}

// WriteTo writes the rest of the file to dst, without an extra copy.
func (f *File) WriteTo(dst io.Writer) (int64, error) {
	total := int64(0)
	for {
		if err := f.more(); errors.Is(err, io.EOF) {
			return total, nil
		} else if err != nil {
			return total, err
		}
		n, err := dst.Write(f.buf)
		f.advance(n)
		total += int64(n)
		if err != nil {
			f.release = nil // a write that was abandoned may still read the bytes
			return total, err
		}
	}
}

// advance consumes n bytes of buf. The read-ahead window doubles whenever a whole window has been read.
func (f *File) advance(n int) {
	f.buf = f.buf[n:]
	f.offset += int64(n)
	f.since += int64(n)

	limit := f.ahead
	if f.stored {
		limit = min(limit, readAheadLent)
	}
	if f.since >= f.window && f.window < limit {
		f.since = 0
		f.window = min(max(2*f.window, readAheadMin), limit)
		f.w.setWindow(f.window)
	}
}

// more refills buf if it is empty. It returns io.EOF at the end of the file.
func (f *File) more() error {
	if f.err != nil {
		return f.err
	}
	if f.offset >= f.Size() {
		return io.EOF
	}
	if f.w == nil || f.offset >= f.walkEnd {
		f.restart()
	}

	for len(f.buf) == 0 {
		f.dropBlock() // it would stay in memory while the next is awaited
		it, err := f.w.next()
		if err == nil {
			err = it.err
		}
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF // all sizes are checked, so only a bug ends the walk early
		}
		if err != nil {
			f.err = fmt.Errorf("read file: %w", err)
			return f.err
		}
		f.data = it.grown.data
		f.release = it.grown.release
		f.stored = it.grown.stored
		f.buf = f.data
	}
	return nil
}

// restart begins a walk at the current offset.
func (f *File) restart() {
	f.leave()
	f.walkEnd = f.Size()
	if f.offset < f.until {
		f.walkEnd = min(f.until, f.Size())
	}
	f.since = 0
	f.window = min(readAheadMin, f.ahead)
	f.w, f.stop = f.start(uint64(f.offset), uint64(f.walkEnd), f.window)
}

// dropBlock forgets the current block.
func (f *File) dropBlock() {
	if f.release != nil {
		f.release()
	}
	f.data, f.buf, f.release = nil, nil, nil
}

// Seek sets the offset of the next Read. Only nodes on the path to it are fetched. After a failed Read, the
// next one tries again.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.Size()
	default:
		return 0, errWhence
	}
	if offset < 0 {
		return 0, errOffset
	}

	if f.err != nil && f.err != errFileClosed {
		f.leave()
		f.err = nil
	}

	// A seek within the current block keeps the walk and its prefetched blocks.
	blockEnd := f.offset + int64(len(f.buf))
	blockStart := blockEnd - int64(len(f.data))
	if blockStart <= offset && offset <= blockEnd {
		f.buf = f.data[offset-blockStart:]
	} else {
		f.leave()
	}
	f.offset = offset
	return offset, nil
}

var (
	errWhence = errors.New("seek file: unknown whence")
	errOffset = errors.New("seek file: offset is negative")
)

// leave cancels the current walk, if any, without waiting for it. Close waits.
func (f *File) leave() {
	if f.w == nil {
		return
	}
	w := f.w
	f.stop()
	f.w = nil
	f.dropBlock()
	f.wg.Go(w.wg.Wait)
}

// ReadAt reads len(p) bytes from an offset, or returns io.EOF at the end of the
// file. It is safe for concurrent use, but not with Close.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, errOffset
	}
	if offset >= f.Size() {
		return 0, io.EOF
	}

	// A walk of its own leaves the state of Read untouched.
	to := min(uint64(offset)+uint64(len(p)), f.link.Size)
	w, stop := f.start(uint64(offset), to, memsize.Fit(readAheadMax))
	defer w.wg.Wait()
	defer stop()

	n := 0
	for n < int(to-uint64(offset)) {
		it, err := w.next()
		if err == nil {
			err = it.err
		}
		if err != nil {
			return n, fmt.Errorf("read file: %w", err)
		}
		n += copy(p[n:], it.grown.data)
		if it.grown.release != nil {
			it.grown.release()
		}
	}

	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Close closes the file and waits for its goroutines.
func (f *File) Close() error {
	f.cancel()
	f.leave()
	f.wg.Wait()
	f.err = errFileClosed
	return nil
}

var errFileClosed = errors.New("read from a closed file")
