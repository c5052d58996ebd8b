package control

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"

	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// sizeHeader tells how many bytes a file, or the part of it that was asked for,
// will have.
const sizeHeader = "P2pnode-Size"

// totalHeader estimates the bytes of a whole tree, from what its root claims.
const totalHeader = "P2pnode-Total"

// cidHeader names the root of a tree.
const cidHeader = "P2pnode-Cid"

// targetSizeMax bounds the target of a symlink in bytes, as Linux does.
const targetSizeMax = 4096

// get answers with the file or tree as a tar in depth-first order. Names are relative to
// the root, which is "."; a file that is the root has the last name of its reference, since no
// program could extract it as ".".
func (s *server) get(ctx context.Context, p *params, w *dataWriter) error {
	ref, usual := p.path(), p.flag("usual-modes")
	if p.err != nil {
		return p.err
	}
	tree, err := s.node.Get(ctx, ref)
	if err != nil {
		return err
	}
	defer tree.Close()
	defer s.fetches.begin(p.text("id"), func() Progress { return progressOf(tree.Progress()) })()

	// The first entry first: errors before it still become a status.
	e, err := tree.Next()
	if err != nil {
		return err
	}
	w.w.Header().Set(sizeHeader, strconv.FormatUint(e.Size, 10))
	w.w.Header().Set(totalHeader, strconv.FormatUint(max(e.Size, e.Tsize), 10))
	w.w.Header().Set(cidHeader, e.Cid.String())
	w.begin(typeTar)
	buf := bufio.NewWriterSize(w, bufferSize)
	defer buf.Flush() // after an error too: the client needs the root to record its download
	out := tar.NewWriter(buf)
	for ; err == nil; e, err = tree.Next() {
		if usual && e.Mode.Perm() == 0 {
			e.Mode = usualMode(e.Type)
		}
		if e.Path == "" && e.Type != unixfs.TypeDir {
			e.Path = lastName(ref)
		}
		if err := writeEntry(out, e, tree.Walker); err != nil {
			return err
		}
	}
	if err != io.EOF {
		return err
	}
	return errors.Join(out.Close(), buf.Flush())
}

// usualMode is what files have where nobody says otherwise.
func usualMode(t unixfs.Type) fs.FileMode {
	if t == unixfs.TypeDir {
		return 0o755
	}
	return 0o644
}

// lastName is the name of what a reference leads to.
func lastName(p unixfs.Path) string {
	if n := len(p.Segments); n > 0 {
		return p.Segments[n-1]
	}
	return p.Root.String()
}

// writeEntry writes the entry that tree has come to. Modes and times that are not
// recorded are zero, so that the client can tell.
func writeEntry(out *tar.Writer, e *unixfs.Entry, tree *unixfs.Walker) error {
	h := &tar.Header{Name: e.Path, Mode: int64(e.Mode.Perm()), ModTime: e.ModTime, Format: tar.FormatPAX}
	if h.Name == "" {
		h.Name = "."
	}
	switch e.Type {
	case unixfs.TypeDir:
		h.Typeflag = tar.TypeDir
		return out.WriteHeader(h)
	case unixfs.TypeSymlink:
		if e.Size > targetSizeMax {
			return &codec.FormatError{Cid: e.Cid, What: fmt.Sprintf("symlink to a path of %d bytes", e.Size)}
		}
		target, err := io.ReadAll(tree)
		if err != nil {
			return err
		}
		if slices.Contains(target, 0) {
			return &codec.FormatError{Cid: e.Cid, What: "symlink to a path with a NUL"}
		}
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(target)
		return out.WriteHeader(h)
	default:
		h.Typeflag, h.Size = tar.TypeReg, int64(e.Size)
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		_, err := tree.WriteTo(out)
		return err
	}
}

// cat answers with bytes of a file: length bytes from offset, or all.
func (s *server) cat(ctx context.Context, p *params, w *dataWriter) error {
	ref, offset, length := p.path(), p.size("offset", 0), p.size("length", -1)
	if p.err != nil {
		return p.err
	}
	open := s.node.OpenFile
	if offset > 0 || length >= 0 {
		open = s.node.OpenParts
	}
	f, err := open(ctx, ref)
	if err != nil {
		return err
	}
	defer f.Close()
	defer s.fetches.begin(p.text("id"), func() Progress { return progressOf(f.Progress()) })()

	rest := max(0, f.Size()-offset)
	if length >= 0 {
		rest = min(rest, length)
	}
	w.w.Header().Set(sizeHeader, strconv.FormatInt(rest, 10))
	if rest == 0 {
		return nil
	}
	if offset > 0 {
		if _, err := f.Seek(offset, io.SeekStart); err != nil {
			return err
		}
	}
	if length < 0 {
		_, err = f.WriteTo(w)
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, io.LimitReader(f, rest), make([]byte, min(rest, bufferSize)))
	return err
}

// carExport answers with the DAG below ref as CARv1.
func (s *server) carExport(ctx context.Context, p *params, w *dataWriter) error {
	ref := p.path()
	if p.err != nil {
		return p.err
	}
	return s.node.ExportCAR(ctx, ref, w)
}

// list sends the entries of a directory.
func (s *server) list(ctx context.Context, p *params, out *stream) (any, error) {
	ref := p.path()
	if p.err != nil {
		return nil, p.err
	}
	for l, err := range s.node.List(ctx, ref) {
		if err != nil {
			return nil, err
		}
		if err := out.item(itemOf(l.Name, l)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
