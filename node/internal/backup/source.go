package backup

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// Source is an open repo.
type Source struct {
	Dir       string
	ReadOnly  bool
	Disk      *disk.Store
	State     *repo.State
	Collector *retain.Collector
	// Denylists are the paths of the node's denylists, in the order in which they apply.
	Denylists []string
	// PSK is the key of the node's private network, if it was opened with one.
	PSK []byte
}

// Write writes the repo to w as a tar, without the segments in have, which it only hashes. Nothing is compacted
// meanwhile. After ErrDamaged the tar is whole all the same.
func (s Source) Write(ctx context.Context, w io.Writer, have []Segment) error {
	return s.Disk.Freeze(ctx, func() error {
		if err := repo.Check(s.Dir); err != nil {
			return err
		}
		size, err := volume.Taken(repo.StateDir(s.Dir))
		if err != nil {
			return err
		}

		s.State.RemoveCopies()
		home := s.Dir
		if s.ReadOnly {
			home = ""
		}
		// Twice, as the copy is compacted while it is written.
		scratch, err := repo.NewScratch(home, 2*size+statedb.SpaceReserve)
		if err != nil {
			return err
		}
		defer scratch.Remove()

		r := run{Source: s, out: tar.NewWriter(ctxio.Writer(ctx, w)), state: filepath.Join(scratch.Dir, "state")}
		if err := r.copyState(ctx); err != nil {
			return err
		}
		// Second, so that the segments hold all that the copied roots need.
		if r.blocks, err = s.Disk.NewCopy(); err != nil {
			return err
		}
		if err := r.write(ctx, have); err != nil {
			return err
		}
		return damage(r.origin, r.report.Blocks, len(r.report.Docs))
	})
}

// run is a Write under way.
type run struct {
	Source
	out     *tar.Writer
	state   string // folder of the copy
	blocks  *disk.Copy
	origin  origin
	report  report
	inPlace []cid.Cid // whole roots whose leaves stay in the user's files
}

// copyState copies the state, and reads its roots and documents.
func (r *run) copyState(ctx context.Context) (err error) {
	if !r.ReadOnly {
		// A full disk must not prevent a backup. Only a rollback to before this run goes unnoticed then.
		_ = extendHistory(ctx, r.State, newRunID())
	}
	if err := r.State.CopyTo(ctx, r.state); err != nil {
		return err
	}

	// Read the copy rather than the live state, so that the report describes exactly what the backup holds.
	state, err := repo.ReadState(r.state)
	if err != nil {
		return err
	}
	state.Room = func(int64) error { return disk.ErrReadOnly }
	defer func() { err = errors.Join(err, state.Close()) }()
	if r.origin.History, err = readHistory(ctx, state); err != nil {
		return err
	}

	// An in-place root is listed as partial, because some of its blocks lie in the user's files, not in the segments.
	roots, rootsErr := r.Collector.Saved(ctx, state)
	for _, root := range roots {
		switch {
		case !root.Cid.Defined():
		case root.Partial:
			r.report.Partial = append(r.report.Partial, root.Cid)
		case root.InPlace:
			r.report.Partial, r.inPlace = append(r.report.Partial, root.Cid), append(r.inPlace, root.Cid)
		default:
			r.report.Whole = append(r.report.Whole, root.Cid)
		}
	}

	r.report.MoreRoots = rootsErr != nil
	if errors.Is(rootsErr, retain.ErrUnknownKind) && !errors.Is(rootsErr, retain.ErrDamaged) {
		rootsErr = nil // the copy has them all the same
	}

	var docsErr error
	r.report.Docs, docsErr = damagedDocs(ctx, state)
	if err := errors.Join(rootsErr, docsErr); err != nil {
		r.origin.Unreadable = err.Error()
	}
	return ctx.Err()
}

// write writes the tar, in the order that the package comment gives.
func (r *run) write(ctx context.Context, have []Segment) error {
	// The list, the key and the origin come first, so that a Folder can refuse the stream before it changes anything.
	list := make([]Segment, len(r.blocks.Segments))
	for i, s := range r.blocks.Segments {
		list[i] = Segment{Name: filepath.Base(s.Path), Size: s.Size, Modified: s.Modified.UTC()}
	}
	if err := r.writeJSON(repo.BackupName, list); err != nil {
		return err
	}
	if err := r.writeFiles(r.Dir, "key"); err != nil {
		return err
	}
	if err := r.writeJSON(repo.BackupOrigin, r.origin); err != nil {
		return err
	}
	if err := r.writeDenylists(); err != nil {
		return err
	}

	// A segment that the receiver has already is only read for damage, unless the receiver has waived that.
	for i, s := range r.blocks.Segments {
		var err error
		if at := slices.IndexFunc(have, list[i].equal); at < 0 {
			err = r.writeSegment(ctx, list[i].Name, s)
		} else if !have[at].Unchecked {
			err = r.blocks.Check(ctx, s)
		}
		if err != nil {
			return fmt.Errorf("copy %s: %w", s.Path, err)
		}
	}
	if err := r.check(ctx); err != nil {
		return err
	}

	// Write the copy of the state, and the report that check has just completed.
	scratch := filepath.Dir(r.state)
	entries, err := os.ReadDir(r.state)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		names = append(names, "state/"+e.Name())
	}
	if err := r.writeFiles(scratch, append(names, "state"+repo.MarkSuffix)...); err != nil {
		return err
	}
	if err := r.writeJSON(repo.BackupReport, r.report); err != nil {
		return err
	}

	if err := r.writeFiles(r.Dir, "config.toml"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := r.writeLooseFiles(); err != nil {
		return err
	}
	if err := r.writePSK(); err != nil {
		return err
	}
	if err := r.writeFiles(r.Dir, "blocks/VERSION"); err != nil {
		return err
	}
	// The receiver takes the file "version" for the end of the stream. The repo's own may be lower, on a full disk.
	if err := r.writeBytes("version", fmt.Appendln(nil, repodir.Format)); err != nil {
		return err
	}
	return r.out.Close()
}

func (r *run) writeSegment(ctx context.Context, name string, s disk.Segment) error {
	if err := r.begin(repo.SegmentsFolder+"/"+name, s.Size); err != nil {
		return err
	}
	return r.blocks.Write(ctx, r.out, s)
}

// check looks for the blocks that the roots need in the copy, and completes the report.
func (r *run) check(ctx context.Context) error {
	// The walks share seen, so a missing block counts for one root only. Only in-place roots may rely on the user's
	// files.
	seen, lacking := new(dag.Set), make(map[cid.Cid]int)
	from := unreliable{blocks: r.Disk, has: r.blocks.Has}
	for i, root := range slices.Concat(r.report.Whole, r.inPlace) {
		if i == len(r.report.Whole) {
			from.refers = r.listReferences()
		}
		missing, err := countMissing(ctx, from.walker(), seen, root, nil)
		if err != nil {
			return err
		}
		if missing > 0 {
			lacking[root] += missing
		}
	}

	// Count the damaged blocks that those walks have not met.
	damaged, err := r.blocks.Damaged(ctx)
	if err != nil {
		return err
	}
	r.report.Partial = append(r.report.Partial, damaged...)
	r.report.Complete = len(lacking) == 0 && len(damaged) == 0
	for _, c := range damaged {
		if !seen.Has(c) {
			r.report.Blocks++
		}
	}

	// The blocks of a root that was removed meanwhile may have left the index. The segments still have them.
	now, err := r.Collector.Roots(ctx)
	for root, missing := range lacking {
		if err != nil || slices.ContainsFunc(now, func(x retain.Root) bool { return x.Cid == root }) {
			r.report.Blocks += missing
		}
	}
	return nil
}

// listReferences returns the test for the blocks that have a reference into a user's file, or nil if none can.
func (r *run) listReferences() func(cid.Cid) bool {
	files := r.Collector.Files()
	if files == nil {
		return nil
	}
	referred, err := files.Referred()
	if err != nil {
		return files.Refers // which tries again, and takes a failure for a reference
	}
	return referred.Has
}

func (r *run) begin(name string, size int64) error {
	return r.out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: time.Now().Truncate(time.Second)})
}

func (r *run) writeJSON(name string, v any) error {
	text, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return r.writeBytes(name, text)
}

func (r *run) writeBytes(name string, data []byte) error {
	if err := r.begin(name, int64(len(data))); err != nil {
		return err
	}
	_, err := r.out.Write(data)
	return err
}

// writeFiles writes files of a folder, whose names have slashes.
func (r *run) writeFiles(dir string, names ...string) error {
	for _, name := range names {
		if err := r.writeFile(name, filepath.Join(dir, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	return nil
}

// writeFile writes the file at path under a name.
func (r *run) writeFile(name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = r.begin(name, info.Size())
	}
	if err == nil {
		_, err = io.CopyN(r.out, f, info.Size())
	}
	return errors.Join(err, f.Close())
}
