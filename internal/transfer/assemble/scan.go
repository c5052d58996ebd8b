package assemble

import (
	"context"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

const (
	// scanBlocks and scanSize bound what one goroutine reads and hashes at once. block.NewAll can hash 16 default leaves
	// in parallel.
	scanBlocks = 16
	scanSize   = 16 << 20
	// scannersMax bounds those goroutines, and so their memory.
	scannersMax = 4
	// guessSizeMin is how many bytes of a private file a sender must guess at once. See opened.conceals.
	guessSizeMin = 32 << 10
)

// A chunk is the bytes that a file on disk has at an extent.
type chunk struct {
	disk  *opened
	at    *extent
	data  []byte
	block block.Block // a leaf of the plan with that data, not always the extent's; or zero
}

// opened is a file on disk for an entry.
type opened struct {
	*os.File
	file *file
	info fs.FileInfo
	// sparse: zeros are probably unwritten parts, and not worth hashing.
	sparse  bool
	tracked *inplace.File // serves the leaves that are found; or nil
	// private is Offer.Private. withheld then takes the place of tracked, unless the node cannot open the path.
	private  bool
	withheld *inplace.File
	// guarded: it is private, and not known to be its entry as a whole.
	guarded bool

	mu      sync.Mutex // guards the following fields during a scan
	matched int        // extents that hold their own leaves
	used    []span     // those that hold any leaf of the tree
}

// sizeAt returns the length of the chunk at e, or -1 if there can be none.
func (o *opened) sizeAt(e *extent) int64 {
	size := e.size
	if size == wholeFile {
		size = o.info.Size()
	}
	if size > block.SizeMax || e.offset+size > o.info.Size() {
		return -1
	}
	return size
}

// conceals reports whether a match at e must not be used. A sender sees which leaves are not fetched, so with leaves of
// one byte, or with one that ends a byte after what it knows, it could read a private file byte by byte.
func (o *opened) conceals(e *extent) bool {
	end := e.offset + o.sizeAt(e)
	return o.guarded && (e.offset%guessSizeMin != 0 || (end%guessSizeMin != 0 && end != o.info.Size()))
}

// isEntry reports whether the file has every leaf of its entry, and nothing more.
func (o *opened) isEntry(matched int) bool {
	f := o.file
	return matched == len(f.extents) && (f.extents[0].size == wholeFile || f.Size == o.info.Size())
}

// scan hashes what the files hold at their extents, and finds the chunks that are leaves of the plan. Unreadable
// bytes match nothing. found is called concurrently, and must not keep the bytes.
func (j *Job) scan(ctx context.Context, files []*opened, found func([]chunk) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(min(runtime.GOMAXPROCS(0), scannersMax))

	// flush hands the batch to a goroutine, and waits if too many are running.
	var (
		batch   []chunk
		size    int64
		buffers = sync.Pool{New: func() any { return new([]byte) }}
	)
	flush := func() {
		if len(batch) == 0 {
			return
		}
		chunks, n := batch, size
		batch, size = nil, 0
		g.Go(func() error {
			buf := buffers.Get().(*[]byte)
			defer buffers.Put(buf)
			*buf = slices.Grow((*buf)[:0], int(n))
			return found(j.identify(read(chunks, *buf)))
		})
	}

	for _, o := range files {
		for _, e := range o.file.extents {
			n := o.sizeAt(e)
			if n < 0 || o.conceals(e) || running.Err() != nil {
				continue
			}
			batch = append(batch, chunk{disk: o, at: e})
			size += n
			if len(batch) == scanBlocks || size >= scanSize {
				flush()
			}
		}
	}
	flush()

	if err := g.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// read fills the chunks from the capacity of buf, and returns those that are worth hashing.
func read(chunks []chunk, buf []byte) (filled []chunk) {
	for _, c := range chunks {
		n := int(c.disk.sizeAt(c.at))
		c.data, buf = buf[:n:n], buf[n:n]
		if _, err := c.disk.ReadAt(c.data, c.at.offset); err == nil && !(c.disk.sparse && outfile.IsZero(c.data)) {
			filled = append(filled, c)
		}
	}
	return filled
}

func prefixOf(c cid.Cid) block.Prefix {
	p := c.Prefix()
	return block.Prefix{Codec: p.Codec, Hash: p.MhType, V0: p.Version == 0}
}

// identify returns the chunks that are leaves of the plan, with their blocks.
func (j *Job) identify(chunks []chunk) []chunk {
	// Collect every block that a chunk may have come from, grouped by the kind of CID so that they are hashed together.
	type candidates struct {
		data [][]byte
		of   []*chunk
	}
	byPrefix := make(map[block.Prefix]candidates)
	for i := range chunks {
		c := &chunks[i]
		prefix := prefixOf(c.at.cid)
		list := byPrefix[prefix]
		for _, data := range c.encodings() {
			list.data = append(list.data, data)
			list.of = append(list.of, c)
		}
		byPrefix[prefix] = list
	}

	// Any leaf of the plan is of use, but the one that belongs at the chunk's own extent is preferred. In a private file
	// only that one counts, or each leaf of the plan would be one more guess at it.
	for prefix, list := range byPrefix {
		blocks, _ := block.NewAll(list.data, prefix) // a hash that cannot be made matches nothing
		for i, b := range blocks {
			c := list.of[i]
			if b.Cid() == c.at.cid || (j.leaves[b.Cid()] != nil && !c.disk.private && c.block.Cid() != c.at.cid) {
				c.block = b
			}
		}
	}
	return slices.DeleteFunc(chunks, func(c chunk) bool { return !c.block.Cid().Defined() })
}

// encodings returns the blocks that the chunk may have come from. A dag-pb leaf has a frame, whose type, mode and time
// must be guessed; the size that its parent claims rules out most guesses before they are hashed.
func (c *chunk) encodings() (list [][]byte) {
	if c.at.cid.Type() != cid.DagProtobuf {
		return [][]byte{c.data}
	}

	// Only the leaf of a one-block file carries a mode and a time. For an unread entry, try those of the file on disk
	// and the common modes.
	f := c.at.file
	modes, times := []fs.FileMode{0}, []time.Time{{}}
	switch {
	case f.Guess:
		info := c.disk.info
		modes = slices.Compact(slices.Sorted(slices.Values([]fs.FileMode{0, info.Mode().Perm(), 0o600, 0o644, 0o664, 0o755})))
		times = append(times, info.ModTime(), info.ModTime().Truncate(time.Second))
		times = slices.CompactFunc(times, time.Time.Equal)
	case len(f.extents) == 1:
		modes[0], times[0] = f.Mode, f.ModTime()
	}

	add := func(n codec.Node) {
		n.Data, n.Size, n.HasSize = c.data, uint64(len(c.data)), true
		if c.at.tsize == 0 || c.at.tsize == uint64(n.EncodedSize()) {
			list = append(list, n.Encode())
		}
	}
	for _, mode := range modes {
		for _, t := range times {
			add(codec.Node{Type: codec.TypeFile, Mode: mode, ModTime: t})
		}
	}
	if len(f.extents) > 1 {
		add(codec.Node{Type: codec.TypeRaw}) // of trickle DAGs and old builders
	}
	return list
}
