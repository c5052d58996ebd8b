// Package archive turns a UnixFS tree into the entries of a tar or zip archive. Names and symlink targets are
// untrusted and pass unchanged: each caller applies the rules of its format.
package archive

import (
	"archive/tar"
	"cmp"
	"io"
	"io/fs"
	"iter"

	"github.com/p2pnode/p2pnode/unixfs"
)

// TargetSizeMax is the longest symlink target that Linux accepts, in bytes.
const TargetSizeMax = 4096

// A Tree returns its entries depth first, and reads the content of the current one, as [unixfs.Walker] does.
type Tree interface {
	Next() (*unixfs.Entry, error)
	io.Reader
	io.WriterTo
}

// An Entry is a file, directory or symlink.
type Entry struct {
	*unixfs.Entry
	Target string // of a symlink; it fits one block, but may exceed TargetSizeMax
}

// UsualMode returns the permissions for an entry that records none.
func (e Entry) UsualMode() fs.FileMode {
	if e.Type == unixfs.TypeDir {
		return 0o755
	}
	return 0o644
}

// Entries yields root, which tree.Next has just returned, and the entries after it. An error ends the sequence.
func Entries(tree Tree, root *unixfs.Entry) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var err error
		for e := root; err != io.EOF; e, err = tree.Next() {
			var target []byte
			if err == nil && e.Type == unixfs.TypeSymlink {
				target, err = io.ReadAll(tree)
			}
			if !yield(Entry{e, string(target)}, err) || err != nil {
				return
			}
		}
	}
}

// WriteTar writes [Entries] as a tar archive, and omits its end marker after an error. edit may change or refuse
// each header, in which the root is "." and an unrecorded mode or time is zero.
func WriteTar(w io.Writer, tree Tree, root *unixfs.Entry, edit func(Entry, *tar.Header) error) error {
	out := tar.NewWriter(w)
	for e, err := range Entries(tree, root) {
		if err != nil {
			return err
		}
		h := e.header()
		if err := edit(e, h); err != nil {
			return err
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if h.Typeflag == tar.TypeReg {
			if _, err := tree.WriteTo(out); err != nil {
				return err
			}
		}
	}
	return out.Close()
}

// header uses PAX, which keeps nanoseconds.
func (e Entry) header() *tar.Header {
	h := &tar.Header{Name: cmp.Or(e.Path, "."), Mode: int64(e.Mode.Perm()), ModTime: e.ModTime, Format: tar.FormatPAX}
	switch e.Type {
	case unixfs.TypeDir:
		h.Typeflag = tar.TypeDir
	case unixfs.TypeSymlink:
		h.Typeflag, h.Linkname = tar.TypeSymlink, e.Target
	default:
		h.Typeflag, h.Size = tar.TypeReg, int64(e.Size)
	}
	return h
}
