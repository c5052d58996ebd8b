package gateway

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/boxo/blockservice"
	"github.com/ipfs/boxo/files"
	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/ipld/merkledag"
	ufile "github.com/ipfs/boxo/ipld/unixfs/file"
	uio "github.com/ipfs/boxo/ipld/unixfs/io"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// readAheadSum is how many bytes all downloads together may prefetch. Each also holds the block that it is sending.
const readAheadSum = 32 << 20

// sniffSize covers the bytes at the start of a file that boxo reads to find its type.
const sniffSize = 4 << 10

// reader reads files and directories for boxo, whose own reader would hold more than ten blocks of each file.
type reader struct {
	service blockservice.BlockService
	dag     ipld.DAGService
	screen  *screen
	nodes   *nodecache.Cache
	open    atomic.Int64 // downloads that share readAheadSum
}

func newReader(service blockservice.BlockService, s *screen) *reader {
	return &reader{service: service, dag: merkledag.NewDAGService(service), screen: s, nodes: nodecache.New()}
}

// Get implements block.Getter. It tries the local store, and then the request's session.
func (r *reader) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	found, err := r.service.GetBlock(ctx, c)
	if err != nil {
		return block.Block{}, err
	}
	if b, ok := found.(block.Block); ok {
		return b, nil
	}
	return block.Verify(c, found.RawData())
}

// Prefetch implements block.Prefetcher.
func (r *reader) Prefetch(ctx context.Context, cids ...cid.Cid) {
	if f := fetchOf(ctx); f != nil {
		f.prefetch(ctx, cids)
	}
}

// node returns the file, directory or symlink c. at is its path, by which a directory's entries are checked against the
// denylist.
func (r *reader) node(ctx context.Context, c cid.Cid, at unixfs.Path) (files.Node, error) {
	b, err := r.Get(ctx, c)
	if err != nil {
		return nil, err
	}

	// A file with links is recognised without boxo, which would decode each of them for every request.
	if n, err := r.nodes.Decode(b); err == nil && n.Type == codec.TypeFile && n.HasSize && len(n.Links) > 0 {
		d := r.download(ctx, b)
		d.size, d.mode, d.modified = int64(n.Size), n.Mode, n.ModTime
		return d, nil
	}

	// boxo decodes any other node, and supplies its metadata.
	var root ipld.Node
	if c.Type() == cid.DagProtobuf {
		root, err = merkledag.DecodeProtobufBlock(b)
	} else {
		root, err = merkledag.DecodeRawBlock(b)
	}
	if err != nil {
		return nil, err
	}
	found, err := ufile.NewUnixfsFile(ctx, r.dag, root)
	if err != nil {
		return nil, err
	}

	// The content of files must still come through download, so boxo's readers are replaced.
	switch found := found.(type) {
	case files.Directory:
		list, err := uio.NewDirectoryFromNode(r.dag, root)
		if err != nil {
			return nil, err
		}
		return &directory{Directory: found, entries: func() files.DirIterator { return r.entries(ctx, list, at) }}, nil
	case *files.Symlink:
		return found, nil
	case files.File:
		d := r.download(ctx, b)
		d.mode, d.modified = found.Mode(), found.ModTime()
		d.size, err = found.Size()
		return d, errors.Join(err, found.Close())
	}
	return found, nil
}

// directory is boxo's directory, with entries that reader opens.
type directory struct {
	files.Directory
	entries func() files.DirIterator
}

func (d *directory) Entries() files.DirIterator { return d.entries() }

// entries iterates over a directory, and opens each entry when it is reached. A denied entry ends it with an error.
func (r *reader) entries(ctx context.Context, list uio.Directory, dir unixfs.Path) files.DirIterator {
	links, failed := make(chan *ipld.Link), make(chan error, 1)
	go func() { // ends with the list, or with ctx
		defer close(links)
		failed <- list.ForEachLink(ctx, func(l *ipld.Link) error {
			select {
			case links <- l:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()

	return &entries{next: func() (string, files.Node, error) {
		l, ok := <-links
		if !ok {
			return "", nil, <-failed
		}
		at := below(dir, l.Name)
		if err := r.screen.checkPath(ctx, at); err != nil {
			return "", nil, err
		}
		n, err := r.node(ctx, l.Cid, at)
		return l.Name, n, err
	}}
}

// entries implements files.DirIterator.
type entries struct {
	next func() (name string, n files.Node, err error) // n is nil at the end
	name string
	node files.Node
	err  error
}

func (e *entries) Next() bool {
	if e.err == nil {
		e.name, e.node, e.err = e.next()
	}
	return e.err == nil && e.node != nil
}

func (e *entries) Name() string     { return e.name }
func (e *entries) Node() files.Node { return e.node }
func (e *entries) Err() error       { return e.err }

// download reads a file from an offset to its end. While its client is paused it rests, and holds no block.
type download struct {
	size       int64
	mode       os.FileMode
	modified   time.Time
	open       func(root block.Block) (*unixfs.File, error)
	share      func() int64 // its current share of readAheadSum
	begin, end func()

	mu     sync.Mutex  // guards the following fields, and is held while Read waits for a block
	root   block.Block // of the file; zero once it was opened
	file   *unixfs.File
	offset int64
	until  int64  // the end of the requested range; 0 for none
	first  []byte // read by narrow, and returned by the next Read
}

func (r *reader) download(ctx context.Context, root block.Block) *download {
	c := root.Cid()
	o := unixfs.FileOptions{Lend: r.screen.lendLeaf, Decode: r.nodes.Decode}
	d := &download{
		root:  root,
		open:  func(root block.Block) (*unixfs.File, error) { return unixfs.OpenWith(ctx, rooted{r, root}, c, o) },
		share: func() int64 { return readAheadSum / max(r.open.Load(), 1) },
		begin: func() { r.open.Add(1) },
		end:   func() { r.open.Add(-1) },
	}
	if f := fetchOf(ctx); f != nil {
		f.sends(d)
	}
	return d
}

func (d *download) Size() (int64, error) { return d.size, nil }
func (d *download) Mode() os.FileMode    { return d.mode }
func (d *download) ModTime() time.Time   { return d.modified }

// rooted is a reader that answers for root from memory, if root is set.
type rooted struct {
	*reader
	root block.Block
}

func (r rooted) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if r.root.Cid().Equals(c) {
		return r.root, nil
	}
	return r.reader.Get(ctx, c)
}

// look turns read-ahead off, for a request that needs only the file's type.
func (d *download) look() { d.share = func() int64 { return 0 } }

// narrow restricts the download to a range. It reads the first bytes at once, while the status can still report them as
// unavailable.
func (d *download) narrow(r gateway.ByteRange) error {
	d.offset = r.From
	if r.From < 0 { // the last bytes, or all of a shorter file (RFC 9110, 14.1.2)
		d.offset = max(d.size+r.From, 0)
	}
	if d.offset >= d.size {
		return nil
	}
	if r.To != nil && *r.To < d.size {
		d.until = *r.To + 1
		if d.offset == 0 {
			d.until = max(d.until, sniffSize)
		}
	}

	first := make([]byte, 512)
	n, err := d.Read(first)
	d.first = first[:n]
	return err
}

func (d *download) Read(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.first) > 0 {
		n := copy(p, d.first)
		d.first = d.first[n:]
		return n, nil
	}

	// The file is opened at the first Read, and again after each rest.
	if d.file == nil {
		f, err := d.open(d.root)
		if err != nil {
			return 0, err
		}
		d.root = block.Block{}
		d.file = f
		d.begin()
		f.ReadAheadUntil(d.until)
		if _, err := f.Seek(d.offset, io.SeekStart); err != nil {
			return 0, err
		}
	}

	// The share changes as other downloads begin and end.
	d.file.LimitReadAhead(d.share())
	n, err := d.file.Read(p)
	d.offset += int64(n)
	return n, err
}

// rest closes the file and releases its blocks. The next Read continues where the last one ended.
func (d *download) rest() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.file != nil {
		d.file.Close()
		d.file = nil
		d.end()
	}
}

// Close implements io.Closer.
func (d *download) Close() error {
	d.rest()
	return nil
}
