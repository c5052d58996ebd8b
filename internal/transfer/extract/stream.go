package extract

import (
	"archive/tar"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Stream writes tree to w: a file as its bytes, a folder as a tar of its content. The tar holds only
// what FromTar would write, so that unpacking it stays inside the current folder. onFolder is called before
// the first byte of a tar, and may refuse it. After an error the tar lacks its end marker.
func Stream(w io.Writer, tree Archive, o Options, onFolder func() error) (Result, error) {
	root, err := rootOf(tree)
	if err == nil && root.Type == unixfs.TypeSymlink {
		err = fmt.Errorf("print %s: not a file, but a symbolic link to %s", o.Name, root.Target)
	} else if err == nil && root.Type == unixfs.TypeDir {
		err = onFolder()
	}
	if err != nil {
		return Result{}, err
	}
	return pour(w, tree, root, o)
}

// toDevice writes a single file to a device or pipe.
func toDevice(out string, tree Archive, root assemble.Entry, o Options) (Result, error) {
	if o.Existing == Skip {
		return Result{Out: out, Existing: 1}, nil
	}
	done := Result{Out: out, Files: 1, New: 1, Bytes: root.Size}
	if o.DryRun {
		return done, nil
	}
	f, err := os.OpenFile(out, os.O_WRONLY, 0)
	if err == nil {
		_, err = pour(f, tree, root, o)
		err = cmp.Or(err, f.Close())
	}
	return done, err
}

// pour writes a single file to w as its bytes, and a folder as a tar.
func pour(w io.Writer, tree Archive, root assemble.Entry, o Options) (done Result, _ error) {
	archive, buf, now := tar.NewWriter(w), make([]byte, compareSize), time.Now().Truncate(time.Second)
	var omitted []byte // the path of the latest leftover, with a slash
	for e, err := range entriesOf(tree, root) {
		switch {
		case err != nil || e.Path == nil: // the root has no header
		case omitted != nil && bytes.HasPrefix(e.Path, omitted):
			continue
		case naming.IsUnfinished(path.Base(string(e.Path)), e.Type):
			omitted = slices.Concat(e.Path, []byte("/"))
			done.Parts++
			continue
		case e.Type == unixfs.TypeSymlink && !staysInside(string(e.Path), string(e.Target)):
			done.skipOutside(string(e.Path))
		default:
			// Only a folder has further entries, so from here on all content goes into the tar.
			w = archive
			err = archive.WriteHeader(headerOf(e, now))
		}
		if err == nil && e.Type == unixfs.TypeFile {
			_, err = io.CopyBuffer(io.MultiWriter(w, cmp.Or(o.Progress, io.Discard)), struct{ io.Reader }{tree}, buf)
			done.Files++
			done.Bytes += e.Size
		}
		if err != nil {
			return done, err
		}
	}

	if root.Type != unixfs.TypeDir {
		return done, nil
	}
	return done, archive.Close()
}

func headerOf(e assemble.Entry, now time.Time) *tar.Header {
	h := &tar.Header{Name: string(e.Path), Typeflag: tar.TypeDir, Mode: 0o755, ModTime: cmp.Or(e.ModTime(), now), Format: tar.FormatPAX}
	switch e.Type {
	case unixfs.TypeFile:
		h.Typeflag, h.Mode, h.Size = tar.TypeReg, 0o644, e.Size
	case unixfs.TypeSymlink:
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(e.Target)
	}
	h.Mode = cmp.Or(int64(e.Mode), h.Mode) &^ 0o022 // tar applies no umask for root
	return h
}
