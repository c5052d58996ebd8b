package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

const (
	// reposMax is how many repos a tar may hold. Each keeps a database open.
	reposMax = 16
	// stateFilesMax is how many files of states a tar may hold: their tables have megabytes each.
	stateFilesMax = 1 << 16
	// spaceMin is how many bytes stay free while a file is unpacked, for the target's databases. It is checked
	// after each spoolStep bytes, as a compressed archive may expand without limit.
	spaceMin  = 32 << 20
	spoolStep = 4 << 20

	gzipMagic      = "\x1f\x8b"
	tarMagic       = "ustar"
	tarMagicOffset = 257
)

// readFile reads a tar or a CAR, each perhaps compressed or a pipe.
func (r *restore) readFile(ctx context.Context, name string, seekable bool) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReaderSize(ctxio.Reader(ctx, f), 1<<20)
	if hasAt(in, 0, gzipMagic) {
		unzipped, err := gzip.NewReader(in)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrArchive, err)
		}
		in, seekable = bufio.NewReader(unzipped), false
	}
	switch {
	case hasAt(in, tarMagicOffset, tarMagic):
		damaged, err := r.readTar(ctx, in)
		if err == nil && damaged != nil && seekable {
			err = r.salvage(ctx, name, &damaged.blocks) // for the segments behind the damage
		}
		return err
	case seekable:
		return r.readCAR(ctx, name)
	}
	spooled, err := r.spool(in, "spooled.car")
	if err := errors.Join(r.noteBroken(err), ctx.Err()); err != nil {
		return err
	}
	return r.readCAR(ctx, spooled)
}

func hasAt(in *bufio.Reader, offset int, magic string) bool {
	head, _ := in.Peek(offset + len(magic))
	return len(head) == offset+len(magic) && bytes.HasSuffix(head, []byte(magic))
}

// noteBroken remembers ErrArchive, and returns any other error.
func (r *restore) noteBroken(err error) error {
	if !errors.Is(err, ErrArchive) {
		return err
	}
	r.broken = err
	return nil
}

// unpacking is a tar that is being read. Segments are stored as they come; the other files of each repo wait in a
// temporary folder. No name in the tar becomes a path unless each of its parts is plain.
type unpacking struct {
	*restore
	byPrefix   map[string]*oldRepo
	stateFiles int
}

// readTar reads a tar. If that is damaged, it returns a repo to which further blocks may be added.
func (r *restore) readTar(ctx context.Context, in io.Reader) (damaged *oldRepo, err error) {
	u, first := unpacking{restore: r, byPrefix: make(map[string]*oldRepo)}, len(r.repos)
	for archive := tar.NewReader(in); err == nil; {
		var h *tar.Header
		h, err = archive.Next()
		if err == nil && (h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse) {
			err = u.entry(ctx, path.Clean("/"+h.Name), archive)
		} else if err != nil && err != io.EOF {
			err = fmt.Errorf("%w: %w", ErrArchive, err)
		}
	}
	if err == io.EOF {
		err = u.checkEnd(in)
	}
	if err := errors.Join(r.noteBroken(err), ctx.Err()); err != nil {
		return nil, err
	}
	r.repos = slices.DeleteFunc(r.repos, func(old *oldRepo) bool { // folders that merely have a file called key, say
		return old.state == nil && len(old.blocks) == 0 && !exists(repo.StateDir(old.dir))
	})
	for _, old := range r.repos[first:] {
		if err != nil {
			old.doubtful, damaged = true, old
		}
		if err := r.openState(ctx, old); err != nil {
			return nil, err
		}
		if damaged != nil && !old.outdated && mayLackSettings(old.dir) {
			old.outdated = true
			r.o.Note("the archive may have lost its settings, which decide who may read its roots, so only their names are used")
		}
	}
	return damaged, nil
}

// checkEnd reads on to gzip's checksum, and notices a backup that was cut off between two files.
func (u *unpacking) checkEnd(in io.Reader) error {
	if _, err := io.CopyN(io.Discard, in, spoolStep); err != nil && err != io.EOF {
		return fmt.Errorf("%w: %w", ErrArchive, err)
	}
	for _, old := range u.byPrefix {
		if repo.IsBackup(old.dir) && !exists(filepath.Join(old.dir, "version")) {
			return fmt.Errorf("%w: %w", ErrArchive, io.ErrUnexpectedEOF)
		}
	}
	return nil
}

// entry takes one file, whose name begins with a slash. The repo may be in any folder of the tar.
func (u *unpacking) entry(ctx context.Context, name string, in io.Reader) error {
	folder, base := path.Split(name)
	_, isSegment := segment.Number(base)
	if prefix, ok := strings.CutSuffix(folder, "/"+repo.SegmentsFolder+"/"); ok && isSegment {
		old, err := u.repoAt(prefix)
		if err != nil {
			return err
		}
		return u.spoolBlocks(in, "segments/"+segment.Name(1), func(file string) error { return u.salvage(ctx, file, &old.blocks) })
	}
	if path.Ext(base) == ".car" {
		return u.spoolBlocks(in, "spooled.car", func(file string) error { return u.readCAR(ctx, file) })
	}
	prefix, known, ok := u.locate(name)
	if !ok {
		return nil
	}
	u.stateFiles++
	if u.stateFiles > stateFilesMax {
		return fmt.Errorf("the archive has more than %d state files", stateFilesMax)
	}
	old, err := u.repoAt(prefix)
	if err != nil {
		return err
	}
	file, err := u.spool(in, path.Join(filepath.Base(old.dir), known))
	if errors.Is(err, ErrArchive) && known == settingsName {
		return errors.Join(err, outfile.Remove(file)) // a part of the settings would pass for all of them
	}
	return err
}

// locate splits the name of an entry into the folder of its repo and its name there, if a restore needs the file.
func (u *unpacking) locate(name string) (prefix, known string, ok bool) {
	if prefix, below, found := strings.Cut(name, "/"+repodir.DenylistsFolder+"/"); found {
		if known := path.Join(repodir.DenylistsFolder, below); isDenylist(known) {
			return prefix, known, true
		}
	}
	base := path.Base(name)
	if !isPlainName(base) {
		return "", "", false
	}
	for _, known := range []string{"key", "config.toml", "version", "blocks/VERSION", "state" + repo.MarkSuffix, repo.BackupName, repo.MixedName,
		"state/" + base, "state/" + repo.MigratedFolder + "/" + base, repo.OldState + "/" + base} {
		if prefix, found := strings.CutSuffix(name, "/"+known); found {
			return prefix, known, true
		}
	}
	// Any folder has loose files, so they count only where a repo was seen. A backup's tar begins with backup.json.
	prefix = strings.TrimSuffix(name, "/"+base)
	return prefix, base, u.byPrefix[prefix] != nil && isLoose(base)
}

// isPlainName reports whether a name is like those of a repo's files, and means a file in its folder on every system.
func isPlainName(name string) bool {
	return filepath.IsLocal(name) && name[0] != '.' && !strings.ContainsAny(name, `/\:`)
}

// spoolBlocks spools an entry and passes it to read, even if the entry is cut off.
func (u *unpacking) spoolBlocks(in io.Reader, name string, read func(file string) error) error {
	file, err := u.spool(in, name)
	if err != nil && !errors.Is(err, ErrArchive) {
		return err
	}
	if err := errors.Join(read(file), outfile.Remove(file)); err != nil {
		return err
	}
	return err
}

func (u *unpacking) repoAt(prefix string) (*oldRepo, error) {
	if old := u.byPrefix[prefix]; old != nil {
		return old, nil
	}
	if len(u.byPrefix) == reposMax {
		return nil, fmt.Errorf("the archive holds more than %d repos: unpack it and name their folders", reposMax)
	}
	if err := u.makeScratch(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(u.scratch.Dir, "repo-*")
	if err != nil {
		return nil, err
	}
	old := &oldRepo{dir: dir}
	u.byPrefix[prefix], u.repos = old, append(u.repos, old)
	return old, nil
}

// makeScratch makes the temporary folder in the target's repo, which must have room for the content anyway.
func (r *restore) makeScratch() (err error) {
	if r.scratch == nil {
		r.scratch, err = repo.NewScratch(r.Dir, 0)
	}
	return err
}

// spool writes a file into the temporary folder. After ErrArchive the file has the bytes that could be read.
func (r *restore) spool(in io.Reader, name string) (file string, err error) {
	if err := r.makeScratch(); err != nil {
		return "", err
	}
	file = filepath.Join(r.scratch.Dir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	for err == nil {
		if err = volume.CheckSpace(r.scratch.Dir, spaceMin+spoolStep); err == nil {
			_, err = io.CopyN(f, archiveReader{in}, spoolStep)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return file, cmp.Or(f.Close(), err)
}

// archiveReader marks the errors of reading, to tell them from those of writing.
type archiveReader struct{ io.Reader }

func (a archiveReader) Read(p []byte) (int, error) {
	n, err := a.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%w: %w", ErrArchive, err)
	}
	return n, err
}
