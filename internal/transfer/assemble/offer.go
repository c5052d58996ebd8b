package assemble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// open checks the offers, and pairs them with their files.
func (j *Job) open(offers []Offer, write bool) ([]*opened, error) {
	list := make([]*opened, len(offers))
	for i, o := range offers {
		f, err := j.fileOf(o)
		if isStray := o.ID == 0 && o.Elsewhere && !write; err != nil && !isStray {
			return nil, err
		}
		info, err := o.File.Stat()
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() || !permits(o.File, write) {
			return nil, fmt.Errorf("assemble %s: not a regular file that is open for that access", o.Path)
		}
		list[i] = &opened{File: o.File, file: f, info: info, sparse: write, private: o.Private}
		if o.Private && f != nil {
			list[i].withheld, _ = j.private.Track(o.File, string(o.Path)) // else its leaves are fetched
		}
	}
	return list, nil
}

func (j *Job) track(o Offer) (*inplace.File, error) {
	tracked, err := j.src.Files.Track(o.File, string(o.Path))
	if errors.Is(err, inplace.ErrUnreachable) {
		err = fmt.Errorf("%w: the daemon cannot open %s", ErrUnsuitable, o.Path)
	}
	return tracked, err
}

// Reuse reads older copies of files, and takes the leaves that they hold from there. It reports which of them have
// exactly the bytes of their entry, and need no Into. With toRepo the leaves are copied into the repo instead, unless
// the offer is private.
func (j *Job) Reuse(ctx context.Context, olds []Offer, toRepo bool) (same []bool, err error) {
	same = make([]bool, len(olds))
	return same, j.call(ctx, func(ctx context.Context) error {
		files, err := j.open(olds, false)
		if err != nil {
			return err
		}

		// Choose the in-place file from which each offer's leaves will be served.
		var compared []*opened
		for i, o := range files {
			if o.file == nil {
				continue
			}
			compared = append(compared, o)
			o.file.stays = olds[i].Stays
			switch {
			case toRepo || o.private: // none: they are copied to the repo, or withheld
			case olds[i].Elsewhere:
				if o.tracked, err = j.track(olds[i]); err == nil {
					j.borrowed = append(j.borrowed, o.tracked)
				}
			case o.file.old == nil:
				o.file.old, _ = j.track(olds[i]) // if the path has changed, the leaves are fetched
				fallthrough
			default:
				o.tracked = o.file.old
			}
		}

		if err := j.guard(ctx, compared); err != nil {
			return err
		}
		if err := j.search(ctx, compared, toRepo); err != nil {
			return err
		}

		// A file that is not the same may have parts of the missing leaves.
		var unchanged []*inplace.File
		for i, o := range files {
			f := o.file
			same[i] = !olds[i].Elsewhere && o.isEntry(o.matched)
			if !olds[i].Elsewhere {
				f.same = same[i]
			}
			if !same[i] {
				j.addRemnants(olds[i], f, o.info.Size(), o.used)
				continue
			}
			f.length.Store(o.info.Size())
			f.private.Store(o.private)
			if f.old != nil {
				unchanged = append(unchanged, f.old)
			}
		}
		return j.save(ctx, unchanged)
	})
}

// search takes the leaves of the plan that older copies hold: into the private store, into the repo, or by reference.
func (j *Job) search(ctx context.Context, files []*opened, toRepo bool) error {
	return j.scan(ctx, files, func(found []chunk) error {
		for _, c := range found {
			c.disk.mu.Lock()
			c.disk.used = append(c.disk.used, span{c.at.offset, int64(len(c.data))})
			if c.block.Cid() == c.at.cid {
				c.disk.matched++
				j.count(c.at, int64(len(c.data)))
			}
			c.disk.mu.Unlock()
		}
		found = j.withhold(found)
		if toRepo {
			return j.store(ctx, found)
		}
		j.refer(ctx, found)
		return nil
	})
}

// store copies chunks into the repo.
func (j *Job) store(ctx context.Context, found []chunk) error {
	var blocks []block.Block
	var cids []cid.Cid
	for _, c := range found {
		if id := c.block.Cid(); !j.isStored(ctx, id) || j.src.Files.Uncopied(ctx, id) {
			b, err := block.Verify(id, slices.Clone(c.block.RawData())) // a store may keep the bytes
			if err != nil {
				return err
			}
			blocks = append(blocks, b)
			cids = append(cids, id)
		}
	}
	if len(blocks) == 0 {
		return nil
	}
	if err := j.src.Store.Put(ctx, blocks...); err != nil {
		return err
	}
	j.src.Announce(ctx, cids...)
	return nil
}

// refer makes the node serve chunks from the files in which they were found.
func (j *Job) refer(ctx context.Context, found []chunk) {
	var cids []cid.Cid
	for _, c := range found {
		// Add refuses an empty leaf, which costs next to nothing to fetch.
		if f := c.disk.tracked; f != nil && f.Add(c.block, c.at.offset) == nil {
			cids = append(cids, c.block.Cid())
		}
	}
	j.src.Announce(ctx, cids...)
}

// Into names the files in which entries are assembled. They must be open for reading and writing. The leaves that they
// already hold at the right offsets are kept.
func (j *Job) Into(ctx context.Context, parts []Offer) error {
	return j.call(ctx, func(ctx context.Context) error {
		files, err := j.open(parts, true)
		if err != nil {
			return err
		}

		var begun []*opened
		for i, o := range files {
			if err := j.attach(o, parts[i], i == 0); err != nil {
				return err
			}
			if o.info.Size() > 0 {
				begun = append(begun, o)
			}
		}

		// A part with content is from an interrupted attempt. Only its hashes tell which leaves it has.
		return j.scan(ctx, begun, func(found []chunk) error {
			var right []chunk
			for _, c := range found {
				if c.block.Cid() == c.at.cid {
					right = append(right, c)
					j.wrote(c.at, int64(len(c.data)), c.disk.private)
				}
			}
			j.refer(ctx, j.withhold(right))
			return nil
		})
	})
}

// attach makes o the part of its file, and gives it its size if that is known. With probe it checks that this
// process may write the file, which a service's sandbox may forbid.
func (j *Job) attach(o *opened, offer Offer, probe bool) error {
	f := o.file
	if f.part != nil {
		return fmt.Errorf("assemble %s: the entry has a file already", offer.Path)
	}

	tracked, err := j.track(offer)
	if err != nil {
		return err
	}
	p := newPart(tracked, o, cmp.Or(offer.Name, string(offer.Path)))
	p.toRepo = offer.ToRepo
	if j.hasPrivateRemnants {
		p.withheld, _ = j.private.Track(o.File, string(offer.Path)) // the same call has just succeeded
	}
	if probe && !p.isWritable() {
		return fmt.Errorf("%w: the daemon cannot write %s", ErrUnsuitable, offer.Path)
	}
	if f.extents[0].size != wholeFile {
		if err := allocate(o.File, f.Size, f.Holes > 0); err != nil {
			return p.failure(err)
		}
	}

	j.writing.Lock()
	defer j.writing.Unlock()
	f.part, o.tracked = p, tracked
	return nil
}
