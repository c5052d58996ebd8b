package assemble

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// A write is the bytes of a leaf on their way to an extent.
type write struct {
	at      *extent
	block   block.Block
	data    []byte
	private bool // the bytes are from a private offer
	stored  bool // the repo's copy of the block, if any, was just verified
}

// awaits reports whether e is still to be written, and size bytes fit it. writing is held.
func (e *extent) awaits(size int) bool {
	return e.file.part != nil && !e.written.Load() && (e.size == wholeFile || e.size == int64(size))
}

// take writes the blocks that the job waits for, and returns the others. A repeated leaf goes to only one extent, and
// Fetch copies it to the rest later: the copies could fill a disk, and the exchange would have to wait for them.
func (j *Job) take(ctx context.Context, blocks []block.Block, repo block.Putter) (rest []block.Block) {
	j.writing.RLock()
	defer j.writing.RUnlock()
	if j.sealed {
		return blocks
	}

	// A leaf that is already written needs no place in the repo, and so is in neither list.
	var writes []write
	for _, b := range blocks {
		extents := j.leaves[b.Cid()]
		if extents == nil {
			rest = append(rest, b)
			continue
		}
		data, isLeaf := inplace.Payload(b)
		if i := slices.IndexFunc(extents, func(e *extent) bool { return e.awaits(len(data)) }); isLeaf && i >= 0 {
			writes = append(writes, write{at: extents[i], block: b, data: data, private: j.isBuilt(b.Cid())})
		} else if !isLeaf || !slices.ContainsFunc(extents, func(e *extent) bool { return e.written.Load() }) {
			rest = append(rest, b)
		}
	}

	copyToRepo(ctx, writes, repo)
	if err := j.writeAll(writes); err != nil {
		j.fail(err)
		return blocks // other sessions may wait for them
	}
	return rest
}

// copyToRepo stores the blocks of the parts that ask for it. A full repo does not stop a download.
func copyToRepo(ctx context.Context, writes []write, repo block.Putter) {
	var blocks []block.Block
	for _, w := range writes {
		if w.at.file.part.toRepo && !w.private {
			blocks = append(blocks, w.block)
		}
	}
	if len(blocks) == 0 {
		return
	}
	err := repo.Put(ctx, blocks...)
	for i, w := range writes {
		writes[i].stored = err == nil && w.at.file.part.toRepo && !w.private
	}
}

// clone lets f share leaves with the repo where the file system can, and returns the writes that remain.
func (j *Job) clone(f *os.File, writes []write) (rest []write) {
	for _, w := range writes {
		isPlain := len(w.data) == w.block.Size() && !outfile.IsZero(w.data) // zeros become a hole
		cloned := w.stored && isPlain && j.src.Clone(f, w.at.offset, w.block)
		if !cloned {
			rest = append(rest, w)
		}
	}
	return rest
}

// writeAll opens each file once. writing is held.
func (j *Job) writeAll(writes []write) error {
	slices.SortFunc(writes, func(a, b write) int {
		return cmp.Or(cmp.Compare(a.at.file.ID, b.at.file.ID), cmp.Compare(a.at.offset, b.at.offset))
	})
	for len(writes) > 0 {
		n := 1
		for n < len(writes) && writes[n].at.file == writes[0].at.file {
			n++
		}
		if err := j.writeFile(writes[:n]); err != nil {
			return err
		}
		writes = writes[n:]
	}
	return nil
}

// writeFile writes to one file, in the order of offsets, and starts the writeback so that the client's fsync is short.
func (j *Job) writeFile(writes []write) error {
	first := writes[0]
	p := first.at.file.part
	f, err := p.open()
	if err != nil {
		return p.failure(err)
	}

	err = j.writeRuns(f, j.clone(f, writes))
	if err == nil && first.at.size == wholeFile {
		err = endWhole(f, p, first)
	}
	startWriteback(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return p.failure(err)
	}

	// From now on the node serves these leaves from the part, unless they are private.
	for _, w := range writes {
		if !w.private {
			_ = p.tracked.Add(w.block, w.at.offset) // a block that is no leaf is served from the repo
		} else if p.withheld != nil {
			_ = p.withheld.Add(w.block, w.at.offset) // else a repeat of it is fetched
		}
		j.wrote(w.at, int64(len(w.data)), w.private)
	}
	return nil
}

// writeRuns writes adjacent leaves together.
func (j *Job) writeRuns(f *os.File, writes []write) error {
	if len(writes) == 0 {
		return nil
	}

	out, ok := j.writers.Get().(*outfile.Sparse)
	if !ok {
		out = new(outfile.Sparse)
	}
	first := writes[0]
	size := first.at.file.Size
	if first.at.size == wholeFile {
		size = int64(len(first.data))
	}
	out.Reset(f, size, first.at.file.part.info.Size() == 0)
	defer j.writers.Put(out)
	defer out.Close()

	for len(writes) > 0 {
		var run [][]byte
		start := writes[0].at.offset
		for end := start; len(writes) > 0 && writes[0].at.offset == end; writes = writes[1:] {
			run = append(run, writes[0].data)
			end += int64(len(writes[0].data))
		}
		if err := out.WriteAt(run, start); err != nil {
			return err
		}
	}
	return nil
}

// endWhole completes a file of one leaf. It gets the leaf's time now, since a resumed job needs that to rebuild the
// leaf.
func endWhole(f *os.File, p *part, w write) error {
	if p.info.Size() > int64(len(w.data)) {
		if err := f.Truncate(int64(len(w.data))); err != nil {
			return err
		}
	}
	if w.block.Cid().Type() == cid.DagProtobuf {
		if n, err := codec.Decode(w.block); err == nil && !n.ModTime.IsZero() {
			setTime(f, n.ModTime)
		}
	}
	return nil
}

// wrote notes that an extent holds its size bytes.
func (j *Job) wrote(e *extent, size int64, private bool) {
	if private {
		e.file.private.Store(true)
	}
	if e.size == wholeFile {
		e.file.length.Store(size)
	}
	j.count(e, size)
	e.written.Store(true)
}
