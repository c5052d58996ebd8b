package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// unlisted returns the names of the folder's segments that a list lacks.
func (f *Folder) unlisted(list []Segment) (names []string, err error) {
	listed := make(map[string]bool)
	for _, s := range list {
		listed[s.Name] = true
	}
	files, err := os.ReadDir(f.path(repo.SegmentsFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range files {
		if _, ok := segment.Number(e.Name()); ok && !listed[e.Name()] {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// retire renames a segment to a number that neither the folder nor the source uses.
func (u *update) retire(name string) error {
	names, err := u.unlisted(nil)
	if err != nil {
		return err
	}
	for _, s := range u.list {
		names = append(names, s.Name)
	}
	var last uint32
	for _, name := range names {
		n, _ := segment.Number(name)
		last = max(last, n)
	}
	if last == math.MaxUint32 {
		return errors.New("no segment number is free")
	}
	return outfile.Rename(u.path(repo.SegmentsFolder, name), u.path(repo.SegmentsFolder, segment.Name(last+1)))
}

// prune removes the segments that the source does not list, except those with the only good copy of a block that a
// root needs. If neither this run nor an earlier one has met damage there are none, and nothing is read.
func (u *update) prune(ctx context.Context, res *Result) error {
	unneeded, err := u.unlisted(u.list)
	if err != nil {
		return err
	}

	all := len(unneeded)
	if u.doubtful() {
		// The marker is written first, so that the next run checks the segments too if this one is interrupted.
		if err := Suspect(u.dir); err != nil {
			return err
		}
		needed, err := u.findNeeded(ctx, unneeded, res)
		if err != nil {
			return err
		}
		unneeded = slices.DeleteFunc(unneeded, func(name string) bool { return needed[name] })
	}

	for _, name := range unneeded {
		if err := outfile.Remove(u.path(repo.SegmentsFolder, name)); err != nil {
			return err
		}
	}

	// Once only listed segments are left, the blocks match the state again.
	if len(unneeded) == all {
		// The sync keeps the removed segments from coming back without the marker.
		if err := volume.SyncDir(u.path(repo.SegmentsFolder)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := outfile.RemoveAll(u.path(repo.MixedName)); err != nil {
			return err
		}
	}

	if res.Damaged > 0 {
		return nil
	}
	return outfile.RemoveAll(u.path(repo.BackupSuspect))
}

// findNeeded hashes all segments, follows the roots through them, and returns which of the unlisted ones are needed.
// If roots may be unknown, every block counts as needed.
func (u *update) findNeeded(ctx context.Context, unlisted []string, res *Result) (needed map[string]bool, err error) {
	// The listed segments are scanned first. The catalog keeps the first good copy of a block, so it points into an
	// unlisted segment only for a block that they lack.
	c := catalog{dir: u.path(repo.SegmentsFolder), places: make(map[string]place), needed: make(map[string]bool)}
	decayed := 0 // ranges of bad bytes in the segments that have just arrived
	for _, s := range u.list {
		bad, err := c.scan(ctx, s.Name, true)
		if err != nil {
			return nil, err
		}
		if _, arrived := u.arrived[s.Name]; arrived {
			decayed += bad
		}
	}

	for _, name := range unlisted {
		before := len(c.places)
		if _, err := c.scan(ctx, name, false); err != nil {
			return nil, err
		}
		c.needed[name] = len(c.places) > before && (u.report == nil || u.report.MoreRoots)
	}

	if u.report == nil {
		res.Damaged = decayed
		return c.needed, nil
	}

	// The walks have the catalog note the unlisted segments that they use. Missing blocks count as lost only below a
	// whole root.
	seen, from := new(dag.Set), unreliable{blocks: &c, has: c.Has}
	for _, root := range u.report.Whole {
		missing, err := countMissing(ctx, from.walker(), seen, root, nil)
		if err != nil {
			return nil, err
		}
		res.Lost += missing
	}
	res.Damaged = max(u.report.Blocks, res.Lost+c.rescued)
	for _, root := range u.report.Partial {
		if _, err := countMissing(ctx, from.walker(), seen, root, nil); err != nil {
			return nil, err
		}
	}
	return c.needed, c.err
}

// catalog is the good blocks in a folder of segments. It records which unlisted segments a walk uses.
type catalog struct {
	dir     string
	places  map[string]place // by multihash
	needed  map[string]bool  // by name
	rescued int              // blocks found in unlisted segments only
	err     error            // of a read, which hides the links of a block
}

type place struct {
	name   string
	offset int64 // of the data
	size   int32
	listed bool
}

// scan adds the blocks of a segment that are not known yet, and counts its stretches of bad bytes.
func (c *catalog) scan(ctx context.Context, name string, listed bool) (bad int, err error) {
	f, err := os.Open(filepath.Join(c.dir, name))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	res, err := segment.Scan(ctx, &segment.Lenient{File: f}, segment.HeaderSize, info.Size(), func(s segment.Section) error {
		if _, known := c.places[string(s.Cid.Hash())]; !known {
			c.places[string(s.Cid.Hash())] = place{name, s.Offset + int64(s.Header), int32(len(s.Data)), listed}
		}
		return nil
	})
	bad = len(res.Bad)
	if res.End < info.Size() {
		bad++
	}
	return bad, err
}

func (c *catalog) Has(id cid.Cid) bool {
	p, ok := c.places[string(id.Hash())]
	if ok && !p.listed {
		c.needed[p.name] = true
		c.rescued++
	}
	return ok
}

func (c *catalog) Get(_ context.Context, id cid.Cid) (b block.Block, err error) {
	defer func() { c.err = cmp.Or(c.err, err) }()
	p := c.places[string(id.Hash())]
	f, err := os.Open(filepath.Join(c.dir, p.name))
	if err != nil {
		return b, err
	}
	defer f.Close()
	data := make([]byte, p.size)
	if _, err := f.ReadAt(data, p.offset); err != nil {
		return b, err
	}
	return block.Verify(id, data)
}

// prefix is a Writer that finds out whether the bytes written to it begin with those of a file.
type prefix struct {
	file *os.File // nil once the answer is known
	is   bool
	buf  []byte
}

// newPrefix opens a file. A missing one counts as empty, and one that cannot be read as different.
func newPrefix(path string) *prefix {
	f, err := os.Open(path)
	return &prefix{file: f, is: errors.Is(err, fs.ErrNotExist)}
}

func (p *prefix) Write(data []byte) (int, error) {
	if p.file != nil {
		p.buf = slices.Grow(p.buf[:0], len(data))[:len(data)]
		n, err := io.ReadFull(p.file, p.buf)
		if same := bytes.Equal(p.buf[:n], data[:n]); !same || err != nil {
			p.decide(same && (err == io.EOF || err == io.ErrUnexpectedEOF))
		}
	}
	return len(data), nil
}

func (p *prefix) decide(is bool) {
	p.file.Close()
	p.file, p.is = nil, is
}

// close ends the comparison and returns the answer. It may be called again.
func (p *prefix) close() bool {
	if p.file != nil {
		_, err := p.file.Read(make([]byte, 1))
		p.decide(err == io.EOF)
	}
	return p.is
}
