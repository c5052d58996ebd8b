package assemble

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// The swarm fetches the leaves by itself. Asking for them as well, a window at a time, gets them from other peers,
// and reports the loss of all sources.
const (
	windowSize = unixfs.WindowBytesDefault
	// leafSizeMin is what a small leaf counts for in the window.
	leafSizeMin = windowSize / unixfs.WindowBlocksDefault
)

// Fetch gets the missing leaves, and returns every entry in depth-first order. The files given to Into are complete
// then, but not synced. The leaves of other files are in the repo or in an older copy.
func (j *Job) Fetch(ctx context.Context) (entries []Entry, err error) {
	err = j.call(ctx, func(ctx context.Context) error {
		if j.tree == nil {
			return errors.New("assemble: the plan is not final")
		}
		j.src.FetchAll()
		if err := j.eachLeaf(ctx, j.await); err != nil {
			return err
		}
		if err := j.src.Flush(ctx); ctx.Err() != nil { // a full repo does not stop a download
			return err
		}
		if err := j.eachLeaf(ctx, j.fill); err != nil {
			return err
		}
		j.seal()
		j.complete = true
		for _, f := range j.tree {
			e := f.Entry
			if len(f.extents) > 0 && f.extents[0].size == wholeFile && (f.part != nil || f.same) {
				e.Size = f.length.Load()
			}
			j.complete = j.complete && (len(f.extents) == 0 || f.part != nil || f.same)
			entries = append(entries, e)
		}
		return nil
	})
	return entries, err
}

// eachLeaf calls f concurrently, once for each leaf that some file still lacks.
func (j *Job) eachLeaf(ctx context.Context, f func(context.Context, *extent) error) error {
	g, running := errgroup.WithContext(ctx)
	window := semaphore.NewWeighted(windowSize)
	seen := make(map[cid.Cid]bool)
	for _, file := range j.tree {
		for _, e := range file.extents {
			if e.written.Load() || file.same && file.part == nil || seen[e.cid] || running.Err() != nil {
				continue
			}
			if len(j.leaves[e.cid]) > 1 {
				seen[e.cid] = true
			}
			size := min(max(e.estimate(), leafSizeMin), block.SizeMax)
			if window.Acquire(running, size) == nil {
				g.Go(func() error {
					defer window.Release(size)
					return f(running, e)
				})
			}
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (e *extent) estimate() int64 {
	if e.size == wholeFile {
		return e.file.Size
	}
	return e.size
}

// await returns when the leaf of e has arrived. The exchange writes it, through Divert; a local leaf is copied here.
func (j *Job) await(ctx context.Context, e *extent) error {
	switch {
	case e.written.Load():
		return nil
	case !j.has(ctx, e.cid):
		if _, err := j.src.Session.Get(ctx, e.cid); err != nil || e.file.part != nil {
			return err
		}
	case e.file.part != nil:
		return j.fill(ctx, e)
	}
	j.count(e, int(e.estimate()))
	return nil
}

// fill writes the leaf of e to every extent that lacks it.
func (j *Job) fill(ctx context.Context, e *extent) error {
	lacks := func(e *extent) bool { return e.file.part != nil && !e.file.unread && !e.written.Load() }
	if !slices.ContainsFunc(j.leaves[e.cid], lacks) {
		return nil
	}
	b, err := j.src.Session.Get(ctx, e.cid)
	if err != nil {
		return err
	}
	data, links, err := contentOf(b)
	for _, e := range j.leaves[e.cid] {
		switch {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, context.Cause(ctx))
		case !lacks(e):
		case links && !e.read && e.size != wholeFile:
			err = j.pour(ctx, e)
		case e.size != wholeFile && e.size != int64(len(data)):
			err = &codec.FormatError{Cid: e.cid, What: fmt.Sprintf("leaf of %d bytes where %d are declared", len(data), e.size)}
		default:
			err = j.writeFile([]write{{e, b, data}})
		}
	}
	return err
}

// contentOf returns the bytes that a block of a file holds itself, and whether it has links.
func contentOf(b block.Block) (data []byte, links bool, err error) {
	if b.Cid().Type() == cid.Raw {
		return b.RawData(), false, nil
	}
	n, err := codec.Decode(b)
	switch {
	case err != nil:
	case n.Type != codec.TypeFile && n.Type != codec.TypeRaw:
		err = &codec.FormatError{Cid: b.Cid(), What: fmt.Sprintf("unexpected UnixFS node of type %d", n.Type)}
	case len(n.Links) == 0 && (len(n.BlockSizes) > 0 || n.HasSize && n.Size != uint64(len(n.Data))):
		err = &codec.FormatError{Cid: b.Cid(), What: fmt.Sprintf("file node declares %d bytes and has %d", n.Size, len(n.Data))}
	}
	return n.Data, len(n.Links) > 0, err
}

// pour writes an extent that the plan took for a leaf, and that is a subtree: its parent claimed no size, or a wrong one.
func (j *Job) pour(ctx context.Context, e *extent) error {
	from, err := unixfs.Open(ctx, j.src.Session, e.cid)
	if err != nil {
		return err
	}
	defer from.Close()
	if size := int64(from.Link().Size); size != e.size {
		return &codec.FormatError{Cid: e.cid, What: fmt.Sprintf("node of %d bytes where %d are declared", size, e.size)}
	}
	to, err := e.file.part.open()
	if err != nil {
		return err
	}
	_, err = from.WriteTo(io.NewOffsetWriter(to, e.offset))
	if err = errors.Join(err, to.Close()); err == nil {
		j.wrote(e, int(e.size))
	}
	return err
}
