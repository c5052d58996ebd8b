package zipfile

import (
	"cmp"
	"context"
	"hash/crc32"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// batchSize is how many entries are read as one stream. Their links must fit a block.
	batchSize = 1024
	// copySize is how many bytes of a file are written at once.
	copySize = 128 << 10
)

// Checksums remembers the CRC-32 of files, so that a later range need not read them again.
type Checksums interface {
	Get(file cid.Cid) (sum uint32, known bool)
	Put(file cid.Cid, sum uint32)
}

// A Part is a range of an archive.
type Part struct {
	From, To  int64 // offsets; To is exclusive
	ReadAhead int64 // bytes
	Checksums Checksums
}

// Write writes a part of the archive. It reads the content in that part, and whole files only if the part holds their
// checksums and those are not known. After an error it has written less than the part.
func (p *Plan) Write(ctx context.Context, w io.Writer, part Part) error {
	out := &window{w: w, from: uint64(part.From), to: uint64(part.To)}
	first, last := p.entryAt(out.from), p.entryAt(out.to-1)
	if err := p.writeEntries(ctx, out, p.entries[first:min(last+1, len(p.entries))], part); err != nil {
		return err
	}
	if out.to <= p.contentSize {
		return nil
	}
	if out.from < p.contentSize+p.directorySize { // the directory needs the checksums of the earlier files too
		if err := p.writeEntries(ctx, out, p.entries[:first], part); err != nil {
			return err
		}
	}
	out.at = p.contentSize
	for _, e := range p.entries {
		if _, err := out.Write(e.centralHeader()); err != nil {
			return err
		}
	}
	_, err := out.Write(p.end())
	return err
}

// entryAt returns the index of the entry that holds an offset, or the number of entries if it lies behind them.
func (p *Plan) entryAt(offset uint64) int {
	if offset >= p.contentSize {
		return len(p.entries)
	}
	i, found := slices.BinarySearchFunc(p.entries, offset, func(e *entry, offset uint64) int { return cmp.Compare(e.offset, offset) })
	if !found {
		i--
	}
	return i
}

func (p *Plan) writeEntries(ctx context.Context, out *window, entries []*entry, part Part) error {
	for batch := range slices.Chunk(entries, batchSize) {
		if err := p.writeBatch(ctx, out, batch, part); err != nil {
			return err
		}
	}
	return nil
}

// writeBatch joins the needed files into one UnixFS file, whose reader then prefetches across them, seeks within them,
// and checks their declared sizes.
func (p *Plan) writeBatch(ctx context.Context, out *window, batch []*entry, part Part) error {
	// starts has the offset of each entry's file in the joined file.
	node, starts := codec.Node{Type: codec.TypeFile}, make([]uint64, len(batch))
	for i, e := range batch {
		if !e.summed {
			e.crc, e.summed = part.Checksums.Get(e.file.Cid)
		}
		starts[i] = node.Size
		if from, to := e.needed(out); from < to {
			node.Links = append(node.Links, e.file)
			node.BlockSizes = append(node.BlockSizes, e.size)
			node.Size += e.size
		}
	}

	root, err := block.New(node.Encode(), block.Prefix{Codec: cid.DagProtobuf})
	if err != nil {
		return err
	}
	files, err := unixfs.OpenWith(ctx, joined{p.blocks, root}, root.Cid(), p.files)
	if err != nil {
		return err
	}
	defer files.Close()
	files.LimitReadAhead(part.ReadAhead)

	// Each entry is a header, the content and a descriptor. out drops the bytes outside its range, so only the content
	// needs to be skipped here.
	buffer := make([]byte, min(copySize, node.Size))
	for i, e := range batch {
		out.at = e.offset
		if _, err := out.Write(e.localHeader()); err != nil {
			return err
		}

		if from, to := e.needed(out); from < to {
			if _, err := files.Seek(int64(starts[i]+from), io.SeekStart); err != nil {
				return err
			}
			out.at += from
			sum := crc32.NewIEEE()
			if _, err := io.CopyBuffer(io.MultiWriter(sum, out), io.LimitReader(files, int64(to-from)), buffer); err != nil {
				return err
			}
			// Only a read of the whole file gives its checksum.
			if to-from == e.size {
				e.crc, e.summed = sum.Sum32(), true
				part.Checksums.Put(e.file.Cid, e.crc)
			}
		}

		out.at = e.start + e.size
		if _, err := out.Write(e.descriptor()); err != nil {
			return err
		}
	}
	return nil
}

// needed returns the range of the entry's file that must be read for a window.
func (e *entry) needed(out *window) (from, to uint64) {
	switch {
	case !e.file.Cid.Defined():
		return 0, 0
	case !e.summed && out.to > e.start+e.size:
		return 0, e.size
	}
	return out.overlap(e.start, e.size)
}

// window passes on the bytes that lie in a range of the archive.
type window struct {
	w        io.Writer
	from, to uint64
	at       uint64 // the offset of the next Write
}

// overlap returns the part of size bytes at an offset that lies in the window, counted from that offset.
func (o *window) overlap(offset, size uint64) (from, to uint64) {
	return min(max(o.from, offset)-offset, size), min(max(o.to, offset)-offset, size)
}

func (o *window) Write(b []byte) (int, error) {
	from, to := o.overlap(o.at, uint64(len(b)))
	o.at += uint64(len(b))
	if from < to {
		if _, err := o.w.Write(b[from:to]); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// joined adds a block that is stored nowhere to a source of blocks.
type joined struct {
	blocks block.Getter
	root   block.Block
}

func (j joined) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if c == j.root.Cid() {
		return j.root, nil
	}
	return j.blocks.Get(ctx, c)
}

func (j joined) Prefetch(ctx context.Context, cids ...cid.Cid) {
	if p, ok := j.blocks.(block.Prefetcher); ok {
		p.Prefetch(ctx, cids...)
	}
}
