// Package zipfile writes a UnixFS folder as an uncompressed zip archive whose size is known before its files are read.
//
// Read zipfile.go first, which plans the offsets of all entries. write.go then writes any range of the archive.
//
// Invariant: the archive depends only on the folder's CID, its name and its date, so a download can resume after a
// restart or an upgrade. That rules out archive/zip, whose bytes may change with the Go release.
package zipfile

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// directorySizeMax bounds the central directory in bytes, and with it a Plan's memory: about 500,000 entries.
const directorySizeMax = 64 << 20

// ErrTooLarge means that a folder exceeds a limit of the archive.
var ErrTooLarge = errors.New("the folder has too many entries or too long a path for one zip archive")

// A Folder is the source of an archive.
type Folder struct {
	Blocks block.Getter
	Files  unixfs.FileOptions // faster ways to the same blocks
	Root   cid.Cid
	Name   string // of the archive's top folder
	// Date is the time of the entries that record none. Default: 1980.
	Date time.Time
	// Check may refuse an entry, and with it the archive.
	Check func(unixfs.Entry) error
	// Follow returns the target of the symlink at a path below Root, or the zero Link if that lies not below Root. Many
	// unpackers turn symlinks into text files, so the archive has a copy of a target that is a file, and no other symlink.
	Follow func(path string) (unixfs.Link, error)
}

// A Plan lists the entries of an archive with their offsets. It is not safe for concurrent use.
type Plan struct {
	blocks        block.Getter
	files         unixfs.FileOptions
	entries       []*entry
	contentSize   uint64 // bytes before the central directory
	directorySize uint64
}

// New plans the archive of a folder. It reads no raw leaf whose size its folder declares.
func New(ctx context.Context, f Folder) (*Plan, error) {
	p, names := &Plan{blocks: f.Blocks, files: f.Files}, newZipNames(naming.FitWindows(PlainName(f.Name)))
	for piece, err := range unixfs.Outline(ctx, f.Blocks, f.Root, func(unixfs.Entry) bool { return false }) {
		if err != nil {
			return nil, err
		}
		if piece.Entry == nil {
			continue
		}
		e := archive.Entry{Entry: piece.Entry}
		if err := f.Check(*e.Entry); err != nil {
			return nil, err
		}

		// Complete the entry's type and size. A symlink stands for the file that it leads to,
		// and is left out if it leads to no file.
		switch {
		case piece.Unread && piece.Tsize == 0: // the parent declares no size
			e.Link, err = unixfs.Stat(ctx, f.Blocks, piece.Cid)
		case piece.Unread:
			e.Type, e.Size = unixfs.TypeFile, piece.Tsize
		case e.Type == unixfs.TypeSymlink:
			e.Link, err = f.Follow(e.Path)
			if err == nil && e.Type != unixfs.TypeFile {
				continue
			}
		}
		if err != nil {
			return nil, err
		}

		if e.ModTime.IsZero() {
			e.ModTime = f.Date
		}
		if err := p.add(newEntry(names.next(e.Path), e)); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *Plan) add(e entry) error {
	e.offset = p.contentSize
	e.start = e.offset + uint64(len(e.localHeader()))
	p.entries = append(p.entries, &e)
	p.contentSize = e.start + e.size + uint64(len(e.descriptor()))
	p.directorySize += uint64(len(e.centralHeader()))
	if len(e.name) > math.MaxUint16 || p.directorySize > directorySizeMax || max(e.size, p.contentSize) > unixfs.BytesMaxDefault {
		return ErrTooLarge
	}
	return nil
}

// Size returns the size of the archive in bytes.
func (p *Plan) Size() int64 { return int64(p.contentSize+p.directorySize) + int64(len(p.end())) }
