package extract

import (
	"archive/tar"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/assemble"
	"github.com/p2pnode/p2pnode/internal/outfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// staged is an Archive whose files are on disk already: in the stage, or unchanged under their names.
type staged struct {
	target target
	stage  *stage
	same   map[int]fs.FileInfo // by ID: the files that are unchanged, as they were before they were hashed

	entries []assemble.Entry
	next    int
	current assemble.Entry
	moved   []assemble.Offer // the final paths of the files
}

// Next implements Archive.
func (s *staged) Next() (*tar.Header, error) {
	if s.next == len(s.entries) {
		return nil, io.EOF
	}
	s.current = s.entries[s.next]
	s.next++
	return headerOf(s.current), nil
}

// Read implements Archive, for empty files. The others are adopted.
func (s *staged) Read([]byte) (int, error) { return 0, io.EOF }

func headerOf(e assemble.Entry) *tar.Header {
	h := &tar.Header{Name: string(e.Path), Mode: int64(e.Mode), ModTime: time.Unix(0, 0), Typeflag: tar.TypeReg}
	if e.Time != nil {
		h.ModTime = e.ModTime()
	}
	switch e.Type {
	case unixfs.TypeDir:
		h.Typeflag = tar.TypeDir
	case unixfs.TypeSymlink:
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(e.Target)
	default:
		h.Size = e.Size
	}
	return h
}

// adopt moves the current entry's file from the stage to its place in the folder in.
func (x *extraction) adopt(in folder, at place, h *tar.Header) error {
	s := x.staged
	e, to := s.current, filepath.FromSlash(path.Join(in.onDisk, at.name))
	s.moved = append(s.moved, assemble.Offer{ID: e.ID, Path: []byte(filepath.Join(s.target.dir, to))})
	if before := s.same[e.ID]; before != nil {
		now, err := at.root.Lstat(at.name) // its inode number may have changed, on FAT
		if err == nil && now.Mode().IsRegular() && now.Size() == before.Size() && now.ModTime().Equal(before.ModTime()) {
			x.count(h, false)
		} else { // the user has changed it during the download
			x.noteKept(at)
		}
		return nil
	}
	o := x.options(h)
	o.NoFolderSync, o.Group = true, x.commits.group
	return x.commits.start(in.pending, func() error {
		f, err := outfile.Adopt(s.target.root, filepath.Join(s.stage.name, partOf(e)), to, o)
		if err != nil {
			return err
		}
		defer f.Close()
		return x.commit(at, f, h)
	})
}
