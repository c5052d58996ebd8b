package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

var errAddEnded = errors.New("the add or import has ended: start another")

// AddOptions configure an add. The zero value uses the default profile and pins the root.
type AddOptions struct {
	// Profile selects chunk size, layout and CID version; the zero Profile means build.V1_2025.
	Profile build.Profile

	// NoPin leaves the root unpinned, so garbage collection may remove it. Private blocks stay private.
	NoPin bool

	// Name names the pin, in up to 255 bytes. If it is empty, an existing pin keeps its name.
	Name string

	// Share, if not nil, shares the root by ticket instead of pinning and providing it.
	Share *ShareOptions

	// Ticket, if not nil, receives the ticket that Commit issues on an online node. Node.Ticket may already return
	// that of a later add.
	Ticket func(text string)

	// InPlace stores references to the files instead of copies, with the same CIDs. Each reader must be an *os.File of
	// a regular file, whose name still leads to it. Blocks of a file that is later changed or moved are missing, never
	// wrong; see Node.InPlace. Pin, or an add without InPlace, makes a copy.
	InPlace bool

	// OnlyHash computes CIDs and stores nothing.
	OnlyHash bool

	// Progress, if not nil, is called with each count of bytes read.
	Progress func(bytes int)
}

// checkName checks the name that Commit will record.
func (o AddOptions) checkName() error {
	switch {
	case o.OnlyHash:
	case o.Share != nil && !o.Share.Update:
		return share.CheckName(o.Share.Name)
	case o.Share == nil && !o.NoPin:
		return checkPinName(o.Name)
	}
	return nil
}

// Adder adds files and directories by path. Its blocks are safe from garbage collection until Commit or Abort, one of
// which must be called. Only Abort may be called concurrently with other methods.
type Adder struct {
	handle  *handle
	node    *Node
	o       AddOptions
	build   build.Options
	put     block.Putter
	batch   *batch // stays empty with OnlyHash
	tree    *build.Tree
	root    unixfs.Link // set when the path "" was added
	rootErr error       // set when that failed
}

// NewAdd starts an add.
func (n *Node) NewAdd(o AddOptions) *Adder {
	if n.life == nil {
		return &Adder{}
	}
	if o.Profile == (build.Profile{}) {
		o.Profile = build.V1_2025
	}
	if o.Share != nil {
		o.Share = new(*o.Share)
	}
	a := &Adder{node: n, o: o, build: build.Options{Profile: o.Profile, Progress: o.Progress, BatchSize: handoverBytes}, batch: newBatch(n, o)}
	a.put = a.batch
	if o.OnlyHash {
		a.put = discard{}
	} else if o.InPlace {
		a.put = a.batch.files
	} else if n.disk != nil { // any other store may keep the blocks that it gets
		a.batch.spare = newSpareChunks(o.Profile.ChunkSize)
		a.build.NewChunk = a.batch.spare.take
	}
	a.tree = build.NewTree(a.put, a.build)
	a.handle = &handle{node: n.life, release: func() {
		a.batch.writes.Load().Close(errAddEnded) // first, since the tree may be waiting for the store
		a.tree.Abort()
		a.batch.release()
	}}
	if err := o.checkName(); err != nil { // now, and not after the content is stored
		a.handle.close(err)
	}
	return a
}

// enter begins a call, which must be ended with end.
func (a *Adder) enter(ctx context.Context) (end func(*error), _ error) {
	if err := a.handle.enter(); err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		a.handle.leave(nil)
		return nil, context.Cause(ctx)
	}
	detach := a.batch.cancelWith(ctx)
	return func(err *error) { detach(); a.handle.leave(err) }, nil
}

// begin is enter with a context that ends with Abort and Node.Close too.
func (a *Adder) begin(ctx context.Context) (_ context.Context, end func(*error), _ error) {
	if a.handle == nil {
		return nil, nil, lifetime.ErrZero
	}
	ctx, cancel := a.handle.bind(ctx)
	leave, err := a.enter(ctx)
	if err != nil {
		cancel()
		return nil, nil, err
	}
	return ctx, func(err *error) { leave(err); cancel() }, nil
}

// noteRoot records the result of adding path, if that is the root.
func (a *Adder) noteRoot(path string, link *unixfs.Link, err *error) {
	if path == "" {
		a.root, a.rootErr = *link, *err
	}
}

// File adds the content of r at path. The path "" makes the file the root. A non-zero mode or mtime is stored in the
// DAG.
func (a *Adder) File(ctx context.Context, path string, r io.Reader, mode fs.FileMode, mtime time.Time) (link unixfs.Link, err error) {
	defer a.noteRoot(path, &link, &err)
	if a.handle != nil && a.batch.files != nil {
		return a.fileInPlace(ctx, path, r, mode, mtime)
	}
	var end func(*error)
	if _, ok := r.(ctxio.Obedient); ok {
		end, err = a.enter(ctx) // contexts and a goroutine make a small file a tenth slower
	} else {
		ctx, end, err = a.begin(ctx)
		r = ctxio.FullReader(ctx, r)
	}
	if err != nil {
		return link, fmt.Errorf("add file: %w", err)
	}
	defer end(&err)
	if path != "" {
		return a.tree.File(ctx, path, r, mode, mtime)
	}
	o := a.build
	o.Mode, o.ModTime = mode, mtime
	return build.File(ctx, a.put, r, o)
}

// Symlink adds a symbolic link to target at path.
func (a *Adder) Symlink(ctx context.Context, path, target string, mtime time.Time) (link unixfs.Link, err error) {
	defer a.noteRoot(path, &link, &err)
	ctx, end, err := a.begin(ctx)
	if err != nil {
		return link, fmt.Errorf("add symlink: %w", err)
	}
	defer end(&err)
	if path != "" {
		return a.tree.Symlink(ctx, path, target, mtime)
	}
	o := a.build
	o.ModTime = mtime
	return build.Symlink(ctx, a.put, target, o)
}

// Again adds at path the file or symlink that was added at from, as for a hard link.
func (a *Adder) Again(path, from string) (unixfs.Link, error) {
	if err := a.handle.enter(); err != nil {
		return unixfs.Link{}, fmt.Errorf("link to %s: %w", from, err)
	}
	defer a.handle.leave(nil)
	l, found := a.tree.Find(from)
	if !found {
		return l, fmt.Errorf("link to %s: no file has been added at that path", from)
	}
	l.Name = ""
	return l, a.tree.Add(path, l)
}

// Remove drops the file or symlink that was added at path, if any.
func (a *Adder) Remove(path string) {
	if a.handle.enter() == nil {
		defer a.handle.leave(nil)
		a.tree.Remove(path)
	}
}

// Dir adds a directory. It is needed only for an empty directory, or to record a mode or mtime.
func (a *Adder) Dir(path string, mode fs.FileMode, mtime time.Time) error {
	if err := a.handle.enter(); err != nil {
		return fmt.Errorf("add directory %s: %w", path, err)
	}
	defer a.handle.leave(nil)
	return a.tree.Dir(path, mode, mtime)
}

// Commit builds the directories, calls visit for each, and returns the root. On success the blocks, the pin and the
// request for a provider record are on disk, written in that order. It fails if the last attempt to add the path ""
// failed.
func (a *Adder) Commit(ctx context.Context, visit func(path string, l unixfs.Link)) (_ unixfs.Link, err error) {
	defer a.Abort()
	ctx, end, err := a.begin(ctx)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("commit add: %w", err)
	}
	defer end(&err)

	// The root is known already if the path "" was added. Otherwise it is the top directory.
	root, err := a.root, a.rootErr
	if err == nil && !root.Cid.Defined() {
		root, err = a.tree.Finish(ctx, visit)
	}
	if err != nil {
		return unixfs.Link{}, err
	}

	if err := a.batch.flush(ctx); err != nil {
		return unixfs.Link{}, fmt.Errorf("store %s: %w", root.Cid, err)
	}
	if a.o.OnlyHash {
		return root, nil
	}

	if a.o.Share != nil {
		return root, a.node.share(ctx, root, *a.o.Share, a.o.InPlace, a.o.Ticket)
	}

	a.node.tracer.Tag(ctx, root.Cid)
	if !a.o.NoPin {
		if err := a.node.tracer.Do(ctx, "pin", func() error { return a.node.putPin(ctx, root.Cid, a.o.Name, a.o.InPlace) }); err != nil {
			return unixfs.Link{}, fmt.Errorf("pin %s: %w", root.Cid, err)
		}
	}
	if err := a.node.tracer.Do(ctx, "provide", func() error { return a.node.provide(ctx, root.Cid) }); err != nil {
		return unixfs.Link{}, err
	}
	return root, nil
}

// Abort discards an uncommitted add; its blocks become garbage. Running and later calls fail. After Commit it does
// nothing.
func (a *Adder) Abort() { a.handle.close(errAddEnded) }

// Add adds the content of r as a file.
func (n *Node) Add(ctx context.Context, r io.Reader, o AddOptions) (unixfs.Link, error) {
	a := n.NewAdd(o)
	defer a.Abort()
	if _, err := a.File(ctx, "", r, 0, time.Time{}); err != nil {
		return unixfs.Link{}, err
	}
	return a.Commit(ctx, nil)
}

// discard is the Putter of an add that only hashes.
type discard struct{}

func (discard) Put(context.Context, ...block.Block) error { return nil }
