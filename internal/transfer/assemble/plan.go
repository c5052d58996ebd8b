package assemble

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A small dag-pb entry may be a folder, or a whole file in one block, as with CIDv0 or a recorded mode. Fetching it
// to find out would put that file into the repo, and ignore an older copy. So a round names it as a file, unread.
// The next round reads it, after the client has had the chance to offer files for it. A swarm sends all folders at
// once, so a round waits for those first. Without one, each level of small folders takes a round.

const (
	// roundsMax bounds the rounds, each of which walks the tree. The last one reads every entry.
	roundsMax = 8
	// planSizeMax bounds the memory of a plan, in bytes: a small DAG can name billions of leaves. It is enough for a
	// file of 2 TiB, or 500,000 small files.
	planSizeMax = 384 << 20
	// entrySize and extentSize are about what each costs, in bytes.
	entrySize  = 400
	extentSize = 180
	// targetSizeMax bounds the target of a symlink in bytes, as Linux does.
	targetSizeMax = 4096
	// zeroSizesMax bounds the sizes of leaf whose zeros are hashed. A tree usually has one.
	zeroSizesMax = 8
	// wholeFile is the size of an extent that is all of an unread entry.
	wholeFile = -1
)

// file is an entry of the tree. Only a regular file has extents.
type file struct {
	Entry
	extents []*extent
	lost    atomic.Pointer[error] // why a leaf cannot be had; or nil
	length  atomic.Int64          // bytes of a wholeFile extent, once they were seen
	private atomic.Bool           // see Entry.Private

	same  bool          // the older copy has the same bytes
	old   *inplace.File // the older copy; or nil
	part  *part         // where it is assembled; or nil
	kept  bool          // the part outlives the job
	stays bool          // see Offer.Stays

	remnants []*remnant  // of the offers for it
	poured   atomic.Bool // it has leaves that the plan does not list
}

// extent is the place of a block's bytes in a file.
type extent struct {
	file   *file
	cid    cid.Cid
	tsize  uint64 // of the block, as claimed; 0 if unknown
	offset int64
	size   int64 // or wholeFile
	read   bool  // the size is that of the block's own data, whatever it links to

	written atomic.Bool // to the file's part
	counted atomic.Bool // in Job.done
}

// count adds size bytes of e to the progress, once.
func (j *Job) count(e *extent, size int64) {
	if !e.counted.Swap(true) {
		j.done.Add(size)
	}
}

// Plan fetches the tree's inner nodes, and returns the files that it has found.
func (j *Job) Plan(ctx context.Context) (r Round, err error) {
	err = j.call(ctx, func(ctx context.Context) (err error) {
		j.rounds++
		if j.src.Update && j.src.Has == nil && j.rounds == 1 {
			r, err = j.glance(ctx)
			return err
		}

		described := j.describeGuesses(ctx)

		// This round reads the other guesses. Those that were given a part must be fetched, and many are worth a swarm.
		// So is a deep change in a sparing job, whose last round would fetch files.
		needsNoFetch := func(f *file) bool { return !f.Guess || f.same || f.part == nil }
		isWide := len(slices.DeleteFunc(slices.Clone(j.files), needsNoFetch)) > singlesMax
		isDeep := j.src.Sparing && j.rounds == roundsMax-1
		if j.src.Update && (isWide || isDeep) {
			j.swarms = true
			j.src.FetchNodes()
		}
		j.reuseForGuesses(ctx)

		// A block that no source has ends the walk. If it belongs to a guess, it costs only that entry: find all the
		// lost guesses, and walk again without them.
		r, err = j.walk(ctx)
		if IsLost(err) {
			guesses := slices.DeleteFunc(slices.Clone(j.files), func(f *file) bool { return !f.Guess })
			if j.eachLeaf(ctx, guesses, j.await) == nil && j.losses.Load() > 0 {
				r, err = j.walk(ctx)
			}
		}
		r.Files = append(r.Files, described...)
		return err
	})
	return r, err
}

// describeGuesses settles the last round's guesses that a sparing job would fetch only to read them, and returns them.
func (j *Job) describeGuesses(ctx context.Context) (entries []Entry) {
	if !j.src.Sparing {
		return nil
	}
	guesses := slices.DeleteFunc(slices.Clone(j.files[j.described:]), func(f *file) bool { return !f.Guess || f.part != nil || j.has(ctx, f.Cid) })
	j.described = len(j.files)
	var links []unixfs.Link
	for _, f := range guesses {
		links = append(links, unixfs.Link{Cid: f.Cid, Tsize: f.extents[0].tsize})
	}
	found := j.src.Describe(ctx, links)

	j.writing.Lock()
	defer j.writing.Unlock()
	for _, f := range guesses {
		if l, ok := found[f.Cid]; ok {
			e := entryOf(&unixfs.Entry{Path: string(f.Path), Link: l})
			e.ID = f.ID
			f.Entry, f.extents[0].size = e, e.Size
			entries = append(entries, e)
		}
	}
	return entries
}

// outline yields the pieces of the tree.
func (j *Job) outline(ctx context.Context) iter.Seq2[unixfs.Piece, error] {
	if l := j.src.Described; l != nil {
		only := unixfs.Piece{Entry: &unixfs.Entry{Link: *l}, Cid: l.Cid, Tsize: l.Tsize, Size: l.Size}
		return func(yield func(unixfs.Piece, error) bool) { yield(only, nil) }
	}
	return unixfs.OutlineWith(ctx, reader{j}, j.root, func(e unixfs.Entry) bool { return j.skips(ctx, e) }, unixfs.WalkOptions{Keeps: j.src.Keeps})
}

// walk makes a round from one pass over the tree.
func (j *Job) walk(ctx context.Context) (Round, error) {
	p := planner{job: j, round: Round{Cid: j.root, Final: true}, budget: planSizeMax}
	for piece, err := range j.outline(ctx) {
		if err == nil {
			err = p.add(piece)
		}
		if err != nil {
			return Round{}, err
		}
	}
	return p.finish()
}

// skips reports whether a round leaves an entry unread.
func (j *Job) skips(ctx context.Context, e unixfs.Entry) bool {
	// A known file needs no second read. A guess is read in the round after the one that named it, unless it is lost.
	if f := j.byPath[e.Path]; f != nil {
		return !f.Guess || f.lost.Load() != nil
	}
	if j.src.has(&e) {
		return true
	}

	// A small dag-pb entry whose block would have to be fetched becomes a guess.
	j.adopt(ctx, e.Cid)
	if j.rounds >= roundsMax || j.src.omits(e.Path) {
		return false
	}
	mayBeOneBlock := e.Cid.Type() == cid.DagProtobuf && e.Tsize > 0 && e.Tsize <= block.SizeMax
	if mayBeOneBlock && j.awaited < j.rounds && !j.has(ctx, e.Cid) {
		j.awaited = j.rounds
		j.src.AwaitNodes(ctx)
	}
	return mayBeOneBlock && !j.has(ctx, e.Cid)
}

// planner is the state of one round. It changes the job only when the walk has ended, since that reads byPath.
type planner struct {
	job    *Job
	round  Round
	budget int64 // bytes left of planSizeMax
	found  []*file
	offset int64 // in the last of found
}

func (p *planner) add(piece unixfs.Piece) error {
	if piece.Entry != nil {
		if err := p.beginEntry(piece); err != nil {
			return err
		}
	}
	if f := p.found[len(p.found)-1]; f.Type == unixfs.TypeFile && piece.Size > 0 {
		f.extents = append(f.extents, &extent{file: f, cid: piece.Cid, tsize: piece.Tsize, offset: p.offset, size: int64(piece.Size), read: !piece.Unread})
		p.offset += int64(piece.Size)
	}
	p.budget -= extentSize
	if p.budget < 0 {
		return fmt.Errorf("%w: the content has too many files or blocks", ErrUnsuitable)
	}
	return nil
}

func entryOf(e *unixfs.Entry) Entry {
	entry := Entry{Path: []byte(e.Path), Cid: e.Cid, Type: e.Type, Size: int64(e.Size), Mode: e.Mode.Perm()}
	if !e.ModTime.IsZero() {
		entry.Time = &[2]int64{e.ModTime.Unix(), int64(e.ModTime.Nanosecond())}
	}
	return entry
}

// beginEntry adds to the plan the file, folder or symlink that begins with piece, and charges it to the plan's memory
// budget. The pieces that follow become the extents of that file.
func (p *planner) beginEntry(piece unixfs.Piece) error {
	e := piece.Entry
	f := &file{Entry: entryOf(e)}
	switch {
	case p.job.src.has(e):
		f.Held = true
	case piece.Unread:
		f.Type = unixfs.TypeFile
		f.Size = int64(min(piece.Tsize, block.SizeMax))
		f.Guess = e.Cid.Type() != cid.Raw
		f.extents = []*extent{{file: f, cid: piece.Cid, tsize: piece.Tsize, size: wholeFile}}
	case e.Type == unixfs.TypeSymlink && len(piece.Data) > targetSizeMax:
		return &codec.FormatError{Cid: e.Cid, What: fmt.Sprintf("symlink to a path of %d bytes", e.Size)}
	case e.Type == unixfs.TypeSymlink && slices.Contains(piece.Data, 0):
		return &codec.FormatError{Cid: e.Cid, What: "symlink to a path with a NUL"}
	case e.Type == unixfs.TypeSymlink:
		f.Size, f.Target = 0, slices.Clone(piece.Data)
	}
	p.found = append(p.found, f)
	p.offset = 0
	p.budget -= entrySize + int64(len(f.Path)+len(f.Target))
	return nil
}

// finish merges the entries of this walk into the job. A file that an earlier round has registered keeps its ID and
// its progress, unless it was a wrong guess. The round is final if it has made no new guess.
func (p *planner) finish() (Round, error) {
	j, r := p.job, p.round
	j.writing.Lock()
	defer j.writing.Unlock()

	for i, f := range p.found {
		known := j.byPath[string(f.Path)]
		switch {
		case known != nil && (!known.Guess || known.lost.Load() != nil): // this walk has skipped it
			p.found[i] = known
		case known != nil && len(f.extents) == 1 && f.extents[0].cid == known.extents[0].cid: // the guess was right
			f.ID = known.ID
			known.Entry = f.Entry
			p.found[i] = known
			if known.part == nil && !known.same {
				r.Files = append(r.Files, f.Entry)
			}
		case len(f.extents) > 0 && j.src.omits(string(f.Path)): // the client does without it
			f.extents, f.Size = nil, 0
		case len(f.extents) > 0: // a new file, or a guess that has turned out to have other blocks
			j.register(f)
			r.Files = append(r.Files, f.Entry)
			r.Final = r.Final && !f.Guess
		}

		r.Size += p.found[i].Size
		if r.Size > unixfs.BytesMaxDefault {
			return Round{}, &unixfs.LimitError{What: "bytes of files", Max: unixfs.BytesMaxDefault}
		}
	}

	r.Root = p.found[0].Entry
	j.total.Store(r.Size)
	if r.Final {
		j.tree = p.found
	}
	return r, nil
}

// register gives a file its ID, and makes the job expect its leaves. writing is held.
func (j *Job) register(f *file) {
	j.files = append(j.files, f)
	f.ID = len(j.files)
	j.byPath[string(f.Path)] = f
	for _, e := range f.extents {
		j.leaves[e.cid] = append(j.leaves[e.cid], e)
		if len(j.leaves[e.cid]) > 1 && j.isZeros(e) {
			f.Holes += e.size
		}
	}
}

// isZeros reports whether an extent is known by its CID to hold only zeros. It hashes zeros once for each size of leaf,
// except for the last leaf of a file, whose size is arbitrary.
func (j *Job) isZeros(e *extent) bool {
	if j.zeros[e.size] == nil && len(j.zeros) < zeroSizesMax && e.offset+e.size < e.file.Size && e.size > 0 && e.size <= block.SizeMax {
		blocks, _ := block.NewAll((&chunk{at: e, data: make([]byte, e.size)}).encodings(), prefixOf(e.cid))
		j.zeros[e.size] = []cid.Cid{}
		for _, b := range blocks {
			j.zeros[e.size] = append(j.zeros[e.size], b.Cid())
		}
	}
	return slices.Contains(j.zeros[e.size], e.cid)
}

func (j *Job) fileOf(o Offer) (*file, error) {
	if o.ID < 1 || o.ID > len(j.files) {
		return nil, fmt.Errorf("assemble file %d: the plan has no such file", o.ID)
	}
	return j.files[o.ID-1], nil
}
