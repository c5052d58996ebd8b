// Package zipfile writes a UnixFS folder as an uncompressed zip archive whose size is known before its files are read.
//
// Invariant: the archive depends only on the folder's CID and name, so a download can resume after a restart or an
// upgrade. That rules out archive/zip, whose bytes may change with the Go release.
package zipfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/unixfs"
)

// directorySizeMax bounds the central directory in bytes, and with it a Plan's memory: about 500,000 entries.
const directorySizeMax = 64 << 20

// ErrTooLarge means that a folder exceeds a limit of the archive.
var ErrTooLarge = errors.New("the folder has too many entries or too long a path for one zip archive")

// A Plan is the layout of an archive. It is not safe for concurrent use.
type Plan struct {
	entries       []entry
	contentSize   uint64 // bytes before the central directory
	directorySize uint64
}

// New plans the archive of a folder, whose entries lie below name. It reads no raw leaf. check may refuse an entry.
func New(ctx context.Context, g block.Getter, root cid.Cid, name string, check func(unixfs.Entry) error) (*Plan, error) {
	p, names := new(Plan), newZipNames(PlainName(name))
	for piece, err := range unixfs.Outline(ctx, g, root, func(unixfs.Entry) bool { return false }) {
		if err != nil {
			return nil, err
		}
		if piece.Entry == nil {
			continue
		}
		e := archive.Entry{Entry: piece.Entry}
		switch {
		case piece.Unread && piece.Tsize == 0: // the parent declares no size
			e.Link, err = unixfs.Stat(ctx, g, piece.Cid)
		case piece.Unread:
			e.Type, e.Size = unixfs.TypeFile, piece.Tsize
		case e.Type == unixfs.TypeSymlink:
			e.Target = string(piece.Data)
		}
		if err := cmp.Or(err, check(*e.Entry), p.add(newEntry(names.next(e.Path), e))); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *Plan) add(e entry) error {
	e.offset = p.contentSize
	p.entries = append(p.entries, e)
	p.contentSize += uint64(len(e.localHeader())+len(e.descriptor())) + e.size
	p.directorySize += uint64(len(e.centralHeader()))
	if len(e.name) > math.MaxUint16 || p.directorySize > directorySizeMax || max(e.size, p.contentSize) > unixfs.BytesMaxDefault {
		return ErrTooLarge
	}
	return nil
}

// Size returns the size of the archive in bytes.
func (p *Plan) Size() int64 { return int64(p.contentSize+p.directorySize) + int64(len(p.end())) }

// Write writes the archive from a new walk of the planned folder. After an error it has written less than Size.
func (p *Plan) Write(w io.Writer, tree archive.Tree) error {
	root, err := tree.Next()
	if err != nil {
		return err
	}
	i := 0
	for found, err := range archive.Entries(tree, root) {
		if err == nil {
			err = p.entries[i].write(w, found, tree)
		}
		if err != nil {
			return err
		}
		i++
	}
	for _, e := range p.entries {
		if _, err := w.Write(e.centralHeader()); err != nil {
			return err
		}
	}
	_, err = w.Write(p.end())
	return err
}

// write writes the tree's current entry, and notes its checksum.
func (e *entry) write(w io.Writer, found archive.Entry, tree archive.Tree) error {
	if found.Type == unixfs.TypeFile && found.Size != e.size {
		return fmt.Errorf("archive %q: it has %d bytes, but its folder declares %d", found.Path, found.Size, e.size)
	}
	_, err := w.Write(e.localHeader())
	if err != nil {
		return err
	}
	sum := crc32.NewIEEE()
	if content := io.MultiWriter(sum, w); found.Type == unixfs.TypeSymlink {
		_, err = io.WriteString(content, found.Target[:e.size])
	} else {
		_, err = tree.WriteTo(content)
	}
	if err != nil {
		return err
	}
	e.crc = sum.Sum32()
	_, err = w.Write(e.descriptor())
	return err
}
