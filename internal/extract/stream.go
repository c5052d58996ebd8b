package extract

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// Stream writes tree to w: a file as its bytes, a folder as a tar of its content. The tar holds only
// what To would write, so that unpacking it stays inside the current folder. onFolder is called before
// the first byte of a tar, and may refuse it.
func Stream(w io.Writer, tree Archive, o Options, onFolder func() error) (Result, error) {
	x := newExtraction(tree, o)
	x.done.Out = "-"
	h, err := tree.Next()
	switch {
	case err == io.EOF:
		return x.done, errors.New("extract: no entry was received")
	case err != nil:
		return x.done, err
	case h.Typeflag == tar.TypeSymlink:
		return x.done, fmt.Errorf("print %s: not a file, but a symbolic link to %s", o.Name, h.Linkname)
	case h.Typeflag == tar.TypeDir:
		if err = onFolder(); err == nil {
			err = x.repack(tar.NewWriter(w))
		}
		return x.done, err
	}
	if err := x.pour(w); err != nil {
		return x.done, err
	}
	return x.done, x.end()
}

// pour copies the current entry to w.
func (x *extraction) pour(w io.Writer) error {
	n, err := io.CopyBuffer(struct{ io.Writer }{io.MultiWriter(w, x.progress)}, x.tree, x.buf)
	x.done.Files++
	x.done.Bytes += n
	return err
}

// repack writes the entries below the root. After an error the tar lacks its end marker.
func (x *extraction) repack(w *tar.Writer) error {
	open := []folder{{names: map[string]string{}}}
	for now := time.Now().Truncate(time.Second); ; {
		h, err := x.next()
		if err == io.EOF {
			return w.Close()
		}
		if err != nil {
			return err
		}
		if open, err = admit(open, h); err != nil {
			return err
		}
		clean := &tar.Header{Name: h.Name, Typeflag: h.Typeflag, ModTime: h.ModTime, Format: tar.FormatPAX}
		if noTime(h) {
			clean.ModTime = now
		}
		usual := int64(0o755)
		switch {
		case h.Typeflag == tar.TypeDir:
		case h.Typeflag == tar.TypeReg && outfile.IsTemp(path.Base(h.Name)):
			x.done.Parts++
			continue
		case h.Typeflag == tar.TypeReg:
			clean.Size, usual = h.Size, 0o644
		case h.Typeflag != tar.TypeSymlink:
			return fmt.Errorf("extract %s: unsupported entry type %q", h.Name, h.Typeflag)
		case !x.symlinks || !staysInside(h.Name, h.Linkname):
			x.done.Skipped++
			continue
		default:
			clean.Linkname = h.Linkname
		}
		clean.Mode = cmp.Or(h.Mode&0o777, usual) &^ 0o022 // tar applies no umask for root
		if err = w.WriteHeader(clean); err == nil && h.Typeflag == tar.TypeReg {
			err = x.pour(w)
		}
		if err != nil {
			return err
		}
	}
}

// admit checks that h is a new entry of one of the open folders, and returns those that are open after it.
func admit(open []folder, h *tar.Header) ([]folder, error) {
	at := strings.TrimSuffix(h.Name, "/")
	parent, name := path.Split(at)
	for len(open) > 0 && open[len(open)-1].path != parent {
		open = open[:len(open)-1]
	}
	if len(open) == 0 {
		return nil, &NameError{Path: parent, What: "entry without a parent folder"}
	}
	if err := checkEntry(name); err != nil {
		return nil, &NameError{Path: h.Name, What: err.Error()}
	}
	names := open[len(open)-1].names
	if _, twice := names[name]; twice {
		return nil, &NameError{Path: h.Name, What: "duplicate entry name"}
	}
	names[name] = name
	if h.Typeflag == tar.TypeDir {
		open = append(open, folder{path: at + "/", names: map[string]string{}})
	}
	return open, nil
}
