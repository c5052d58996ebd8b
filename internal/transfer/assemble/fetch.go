package assemble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// The swarm fetches the leaves by itself. Asking for them as well, a window at a time, gets them from other peers,
// and reports the loss of all sources.
const (
	windowSize = unixfs.WindowBytesDefault
	// leafSizeMin is what a small leaf counts for in the window.
	leafSizeMin = windowSize / unixfs.WindowBlocksDefault
)

// lossesMax bounds the leaves that a download does without, since each costs a search.
const lossesMax = 1000

// ReasonLost stands for IsLost in an error of the control API.
const ReasonLost = "lost"

// IsLost reports whether err means that a block's sources were reached and lack it, so that waiting will not help.
func IsLost(err error) bool {
	if e, ok := errors.AsType[*exchange.NotFoundError](err); ok {
		return e.Reason.Phase == exchange.PhaseRefused && !e.Alone && e.Reason.Undialable == 0
	}
	return errors.As(err, new(*inplace.FileError))
}

// Tree returns every entry of the final plan in depth-first order, and fetches nothing.
func (j *Job) Tree(ctx context.Context) (entries []Entry, err error) {
	err = j.call(ctx, func(context.Context) error {
		if j.tree == nil {
			return errNotFinal
		}
		entries, _ = j.entries()
		j.outcome = Abandoned
		return nil
	})
	return entries, err
}

var errNotFinal = errors.New("assemble: the plan is not final")

// Fetch gets the missing leaves, and returns the entries as Tree does. The files given to Into are complete then, but
// not synced. The leaves of other files are in the repo or in an older copy; Into and Fetch may follow for them.
//
// If the sources have lost some files, their entries are Missing, and come with the error of the first.
func (j *Job) Fetch(ctx context.Context) (entries []Entry, err error) {
	err = j.call(ctx, func(ctx context.Context) (err error) {
		j.outcome = Interrupted
		if j.tree == nil {
			return errNotFinal
		}

		// The first pass waits for the leaves, most of which are written as they arrive.
		j.joinSwarm(ctx)
		if err := j.eachLeaf(ctx, j.tree, j.await); err != nil {
			return err
		}
		if err := j.src.Flush(ctx); ctx.Err() != nil { // a full repo does not stop a download
			return err
		}

		// The second pass writes the rest, such as the further extents of a repeated leaf.
		if err := j.eachLeaf(ctx, j.tree, j.fill); err != nil {
			return err
		}

		// The download is not complete while a wanted file still needs Into and another Fetch.
		j.seal()
		entries, err = j.entries()
		for i, f := range j.tree {
			entries[i].Unsent = f.poured.Load() || slices.ContainsFunc(f.extents, func(e *extent) bool { return j.src.Unsent(ctx, e.cid) })
		}
		if err == nil && !slices.ContainsFunc(j.tree, func(f *file) bool { return f.wanted() && f.part == nil }) {
			j.outcome = Complete
		}
		return err
	})
	return entries, err
}

// entries returns the tree as it is known now, and the error of its first lost file.
func (j *Job) entries() (entries []Entry, lost error) {
	entries = make([]Entry, len(j.tree))
	for i, f := range j.tree {
		entries[i] = f.Entry
		entries[i].Private = f.private.Load()
		if len(f.extents) > 0 && f.extents[0].size == wholeFile && (f.extents[0].written.Load() || f.same) {
			entries[i].Size = f.length.Load()
		}
		if cause := f.lost.Load(); cause != nil {
			entries[i].Missing = true
			lost = cmp.Or(lost, *cause)
		}
	}
	return entries, lost
}

// wanted reports whether the file's leaves are to be fetched.
func (f *file) wanted() bool {
	return len(f.extents) > 0 && (f.part != nil || (!f.same && !f.stays)) && f.lost.Load() == nil
}

// tolerate names the file in the error of a leaf. If the leaf is lost, it gives up the files that need it instead.
func (j *Job) tolerate(e *extent, err error) error {
	if !errors.Is(err, block.ErrNotFound) || len(e.file.Path) == 0 {
		return err
	}
	err = fmt.Errorf("get %s: %w", e.file.Path, err)
	if !IsLost(err) || j.losses.Add(1) > lossesMax {
		return err
	}
	for _, e := range j.leaves[e.cid] {
		if e.file.wanted() && !e.written.Load() {
			e.file.lost.Store(&err)
		}
	}
	return nil
}

// eachLeaf calls f concurrently, once for each leaf that some file still lacks. The leaves of the running calls add up
// to at most windowSize bytes.
func (j *Job) eachLeaf(ctx context.Context, files []*file, f func(context.Context, *extent) error) error {
	g, running := errgroup.WithContext(ctx)
	window := semaphore.NewWeighted(windowSize)
	seen := make(map[cid.Cid]bool) // only repeated leaves, to save memory

	for _, file := range files {
		for _, e := range file.extents {
			if e.written.Load() || !file.wanted() || seen[e.cid] || running.Err() != nil {
				continue
			}
			if len(j.leaves[e.cid]) > 1 {
				seen[e.cid] = true
			}
			size := min(max(e.estimate(), leafSizeMin), block.SizeMax)
			if window.Acquire(running, size) == nil {
				g.Go(func() error {
					defer window.Release(size)
					return j.tolerate(e, f(running, e))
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
		if err := j.src.Await(ctx, e.cid); err != nil || e.file.part != nil {
			return err
		}
	case e.file.part != nil:
		return j.fill(ctx, e)
	}
	j.count(e, e.estimate())
	return nil
}

// fill writes the leaf of e to every extent that lacks it.
func (j *Job) fill(ctx context.Context, e *extent) error {
	lacks := func(e *extent) bool { return e.file.part != nil && !e.file.Guess && !e.written.Load() }
	if !slices.ContainsFunc(j.leaves[e.cid], lacks) {
		return nil
	}

	b, private, err := j.get(ctx, e.cid)
	if err != nil {
		return err
	}
	data, links, err := contentOf(b)
	for _, e := range j.leaves[e.cid] {
		switch {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, context.Cause(ctx))
		case !lacks(e):
		case links && !e.read && e.size != wholeFile: // it is no leaf after all
			err = j.pour(ctx, e)
		case e.size != wholeFile && e.size != int64(len(data)):
			err = &codec.FormatError{Cid: e.cid, What: fmt.Sprintf("leaf of %d bytes where %d are declared", len(data), e.size)}
		default:
			err = j.writeFile([]write{{at: e, block: b, data: data, private: private, stored: !private}})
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
	case len(n.Links) == 0 && (len(n.BlockSizes) > 0 || (n.HasSize && n.Size != uint64(len(n.Data)))):
		err = &codec.FormatError{Cid: b.Cid(), What: fmt.Sprintf("file node declares %d bytes and has %d", n.Size, len(n.Data))}
	}
	return n.Data, len(n.Links) > 0, err
}

// pour writes an extent that the plan took for a leaf, but that is a subtree: its parent claimed no size, or a wrong
// one.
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
		return e.file.part.failure(err)
	}
	_, err = from.WriteTo(io.NewOffsetWriter(to, e.offset))
	if err = errors.Join(err, to.Close()); err == nil {
		e.file.poured.Store(true)
		j.wrote(e, e.size, j.withholds.Load())
	}
	return err
}
