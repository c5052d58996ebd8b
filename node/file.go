package node

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"math"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/node/internal/store/download"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// reading holds the resources of an open file, tree or directory: a session that lives until the handle or the
// node is closed, and a hold on the DAG that is read.
type reading struct {
	handle  *handle
	session *Session
	files   unixfs.FileOptions
	writer  func(io.Writer) io.Writer // makes a writer obey the session's context
}

// A watcher is given the function that reports the progress of a reading.
type watcher = func(progress func() exchange.Progress)

// Watched returns a view of the node that calls watch as soon as it begins to open a file, tree, job or attachment.
// Opening fetches the first block, which may be all there is.
func (n adapterAPI) Watched(watch watcher) *Node {
	view := n.newView()
	view.watch = watch
	return view
}

// read begins a reading. The returned context is that of its session.
func (n *Node) read(ctx context.Context) (context.Context, reading) {
	h := &handle{node: n.life}
	ctx, h.release = h.bind(ctx)
	session := n.Session(ctx)
	if n.watch != nil {
		n.watch(session.Progress)
	}
	files := n.fileOptions()
	if session.isOwners() { // its Get reads the bytes itself
		files.Borrow = session.borrow
	}
	return ctx, reading{h, session, files, func(w io.Writer) io.Writer { return ctxio.Writer(ctx, w) }}
}

// hold protects the DAG below root until the reading is closed.
func (r reading) hold(root cid.Cid) { r.onClose(r.session.Hold(root)) }

// stream is hold for a reader that goes through the DAG once.
func (r reading) stream(root cid.Cid, o retain.StreamOptions) stream {
	s := r.session.stream(root, o)
	r.onClose(s.hold.Close)
	return s
}

// onClose registers f to run when the reading is closed and no call runs any more.
func (r reading) onClose(f func()) {
	before := r.handle.release
	r.handle.release = func() { before(); f() }
}

func (r reading) close() { r.handle.close(fs.ErrClosed) }

// abandon ends a reading that could not be opened, and returns the error to report.
func (r reading) abandon(err error) error {
	r.close()
	return r.handle.node.Explain(err)
}

// use runs f as a call of an open file or tree.
func use[T any](r reading, f func() (T, error)) (v T, err error) {
	if err := r.handle.enter(); err != nil {
		return v, err
	}
	defer r.handle.leave(&err)
	return f()
}

// writeTo copies from src to w, and returns when the reading ends even if w blocks.
func (r reading) writeTo(src io.WriterTo, w io.Writer) (int64, error) {
	if w == nil {
		return 0, ctxio.ErrNilWriter
	}
	return use(r, func() (int64, error) { return src.WriteTo(r.writer(w)) })
}

// Tree is a file or directory being fetched, read like an archive/tar.Reader. It must be closed, and is safe from
// garbage collection until then. A full storage evicts the content that it has read. Only Close and Progress may be
// called concurrently with other methods.
type Tree struct {
	*unixfs.Walker
	r       reading
	path    unixfs.Path
	attempt *download.Attempt
	single  bool // the root is no directory, so the end of its bytes is the end of the walk
}

// Get walks the file or directory at path in depth-first order. A walk that has fetched blocks and is closed
// before its end leaves a [Download].
func (n *Node) Get(ctx context.Context, path unixfs.Path) (*Tree, error) {
	return n.GetOnly(ctx, path, Selection{})
}

// GetOnly is Get for the chosen entries of a directory, and the directories above them. It fetches no other file's content.
// The error is ErrNoMatch if there are none.
func (n *Node) GetOnly(ctx context.Context, path unixfs.Path, only Selection) (*Tree, error) {
	ctx, r := n.read(ctx)
	link, err := r.session.resolve(ctx, path, exchange.FetchOptions{OnDemand: true, Eager: len(only.Patterns) == 0})
	if err != nil {
		return nil, r.abandon(err)
	}
	keeps, err := n.selected(ctx, r.session, link.Cid, only)
	if err != nil {
		return nil, r.abandon(err)
	}

	// The whole DAG is fetched at once if the store has room for it. A larger one would fill the store ahead of its
	// reader, and so comes as the walk asks for it.
	if keeps == nil && n.collector.CheckRoom(ctx, int64(min(max(link.Size, link.Tsize), math.MaxInt64)), nil) == nil {
		r.session.FetchDAG(link.Cid, exchange.FetchOptions{})
	}

	attempt := n.beginDownload(ctx, r.session, link.Cid, path)
	r.onClose(func() { attempt.End(assemble.Interrupted) }) // before the hold ends
	from := r.stream(link.Cid, retain.StreamOptions{Download: n.downloads.Kind()})
	w := unixfs.NewWalker(ctx, from, link.Cid, unixfs.WalkOptions{Keeps: keeps})
	r.onClose(func() { _ = w.Close() }) // it never fails
	return &Tree{Walker: w, r: r, path: path, attempt: attempt}, nil
}

// Next advances to the next entry, and returns io.EOF after the last.
func (t *Tree) Next() (*unixfs.Entry, error) {
	e, err := use(t.r, t.Walker.Next)
	if err == nil {
		if err := checkEntry(t.r.session.denied, t.path, e.Path, e.Cid); err != nil {
			return nil, err
		}
	}
	switch err {
	case nil:
		t.single = e.Path == "" && e.Type != unixfs.TypeDir
	case io.EOF:
		t.attempt.End(assemble.Complete)
	}
	return e, err
}

// Read reads from the current entry, and returns io.EOF at its end.
func (t *Tree) Read(p []byte) (int, error) {
	n, err := use(t.r, func() (int, error) { return t.Walker.Read(p) })
	if err == io.EOF {
		t.entryRead()
	}
	return n, err
}

// WriteTo writes the rest of the current entry to w.
func (t *Tree) WriteTo(w io.Writer) (int64, error) {
	n, err := t.r.writeTo(t.Walker, w)
	if err == nil {
		t.entryRead()
	}
	return n, err
}

func (t *Tree) entryRead() {
	if t.single {
		t.attempt.End(assemble.Complete)
	}
}

// Progress reports the progress of the network transfer.
func (t *Tree) Progress() exchange.Progress { return t.r.session.Progress() }

// Close ends the fetch. Running and later calls fail with fs.ErrClosed; a second Close does nothing.
func (t *Tree) Close() error { t.r.close(); return nil }

// File is an open file: an io.ReadSeekCloser, io.ReaderAt and io.WriterTo that reads ahead. It is
// safe from collection until it is closed, but eviction may remove the content that Read and WriteTo have passed. A
// reader that goes back then fetches it again. Only ReadAt, Close and Progress may be called concurrently with other methods.
type File struct {
	*unixfs.File
	r    reading
	hold *retain.Stream
}

// OpenFile opens the file at path for sequential reading, and prefetches its blocks.
func (n *Node) OpenFile(ctx context.Context, path unixfs.Path) (*File, error) {
	return n.open(ctx, path, exchange.FetchOptions{Sequential: true}, retain.StreamOptions{})
}

// OpenParts opens the file at path for random access: only the parts that are read are
// fetched, with read-ahead while reading is sequential.
func (n *Node) OpenParts(ctx context.Context, path unixfs.Path) (*File, error) {
	return n.open(ctx, path, exchange.FetchOptions{OnDemand: true}, retain.StreamOptions{})
}

// OpenAsCache is OpenParts for one of many short readers of a file. It keeps no leaf from eviction, since they would
// together keep all.
func (n adapterAPI) OpenAsCache(ctx context.Context, path unixfs.Path) (*File, error) {
	return n.open(ctx, path, exchange.FetchOptions{OnDemand: true}, retain.StreamOptions{Cache: true})
}

func (n *Node) open(ctx context.Context, path unixfs.Path, o exchange.FetchOptions, hold retain.StreamOptions) (*File, error) {
	ctx, r := n.read(ctx)
	link, err := r.session.resolve(ctx, path, o)
	if err != nil {
		return nil, r.abandon(err)
	}
	f, err := r.file(ctx, link.Cid, hold)
	if err != nil {
		return nil, r.abandon(fmt.Errorf("open %s: %w", path, err))
	}
	return f, nil
}

// file opens the file at c within the reading.
func (r reading) file(ctx context.Context, c cid.Cid, hold retain.StreamOptions) (*File, error) {
	from := r.stream(c, hold)
	f, err := unixfs.OpenWith(ctx, from, c, from.fileOptions(r.files))
	if err != nil {
		return nil, err
	}
	r.onClose(func() { _ = f.Close() }) // it never fails
	return &File{f, r, from.hold}, nil
}

// Read reads from the current offset.
func (f *File) Read(p []byte) (int, error) {
	return use(f.r, func() (int, error) { return f.File.Read(p) })
}

// ReadAt reads len(p) bytes at offset, or returns io.EOF at the end of the file.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	return use(f.r, func() (int, error) {
		defer f.hold.Rewind() // any part may be next
		return f.File.ReadAt(p, offset)
	})
}

// Seek sets the offset of the next Read.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	return use(f.r, func() (int64, error) {
		before, _ := f.File.Seek(0, io.SeekCurrent) // it never fails
		after, err := f.File.Seek(offset, whence)
		if err == nil && after < before {
			f.hold.Rewind()
		}
		return after, err
	})
}

// WriteTo writes the rest of the file to w.
func (f *File) WriteTo(w io.Writer) (int64, error) { return f.r.writeTo(f.File, w) }

// LimitReadAhead bounds the bytes that are fetched ahead of Read and WriteTo. Default and
// maximum are 32 MiB.
func (f *File) LimitReadAhead(bytes int64) {
	if f.r.handle.enter() == nil {
		defer f.r.handle.leave(nil)
		f.File.LimitReadAhead(bytes)
	}
}

// ReadAheadUntil announces that reading will stop at an offset, so that no block beyond it is fetched. Call it before
// the first Read of a part.
func (f *File) ReadAheadUntil(offset int64) {
	if f.r.handle.enter() == nil {
		defer f.r.handle.leave(nil)
		f.File.ReadAheadUntil(offset)
	}
}

// Link returns the CID, size, mode and time of the file.
func (f *File) Link() unixfs.Link {
	if f.File == nil {
		return unixfs.Link{}
	}
	return f.File.Link()
}

// Size returns the size of the file in bytes.
func (f *File) Size() int64 { return int64(f.Link().Size) }

// Progress reports the progress of the network transfer.
func (f *File) Progress() exchange.Progress { return f.r.session.Progress() }

// Close ends the fetch. Running and later calls fail with fs.ErrClosed; a second Close does nothing.
func (f *File) Close() error { f.r.close(); return nil }
