package assemble

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

var errPartGone = errors.New("its unfinished copy was moved or deleted")

// part is the file in which an entry is assembled. No descriptor is kept, since a tree may have more files than a
// process can open.
type part struct {
	tracked  *inplace.File
	withheld *inplace.File // holds its leaves that have private bytes; or nil
	name     string        // see Offer.Name
	info     fs.FileInfo   // when it was offered
	toRepo   bool          // see Offer.ToRepo
	// folder is set where a closed file may get another inode number. The name in that folder, which the client
	// keeps open, identifies the file then.
	folder fs.FileInfo
}

func newPart(tracked *inplace.File, o *opened, name string) *part {
	p := &part{tracked: tracked, info: o.info, name: name}
	if hasStableInodes(o.File) {
		return p
	}
	if dir, err := os.OpenRoot(filepath.Dir(tracked.Path())); err == nil {
		defer dir.Close()
		if info, err := dir.Lstat(filepath.Base(tracked.Path())); err == nil && os.SameFile(info, o.info) {
			p.folder, _ = dir.Stat(".")
		}
	}
	return p
}

// open opens the path for writing if it still leads to the file that the client has offered. It checks before, since
// opening a device may have effects, and after, since the path may have changed in between.
func (p *part) open() (*os.File, error) {
	path := p.tracked.Path()
	name, lstat, open := path, os.Lstat, os.OpenFile
	isPart := func(info fs.FileInfo, err error) bool {
		return err == nil && info.Mode().IsRegular() && sameOwner(info, p.info) && (p.folder != nil || os.SameFile(info, p.info))
	}

	// Without stable inode numbers, check the folder instead, and open the name within it.
	if p.folder != nil {
		dir, err := os.OpenRoot(filepath.Dir(path))
		if err != nil {
			return nil, errPartGone
		}
		defer dir.Close()
		if info, err := dir.Stat("."); err != nil || !os.SameFile(info, p.folder) {
			return nil, errPartGone
		}
		name, lstat, open = filepath.Base(path), dir.Lstat, dir.OpenFile
	}

	if !isPart(lstat(name)) {
		return nil, errPartGone
	}
	var f *os.File
	err := outfile.Retry(func() (err error) { f, err = open(name, os.O_WRONLY|openFlags|outfile.LargeFile, 0); return err })
	if err == nil && !isPart(f.Stat()) {
		f.Close()
		return nil, errPartGone
	}
	return f, err
}

func (p *part) isWritable() bool {
	f, err := p.open()
	return err == nil && f.Close() == nil
}

// failure names the user's file in an error of the part.
func (p *part) failure(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return &fs.PathError{Op: "write", Path: p.name, Err: err}
}
