package extract

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// copySize is how many bytes of a file are written at once.
const copySize = 4 << 20

// Archive is a tree in depth-first order, root first. Its names come from strangers.
// Only io.EOF itself ends the tree or an entry.
type Archive interface {
	Next() (*tar.Header, error)
	io.Reader
}

// FromTar writes tree to out, whose parents it makes. A file replaces a file, or goes into a folder, device or pipe; a
// folder is merged into a folder. An out that ends in a slash is a folder in either case.
func FromTar(out string, tree Archive, o Options) (Result, error) {
	root, err := rootOf(tree)
	if err != nil {
		return Result{}, err
	}
	t, err := locate(out, root, o)
	if err != nil {
		return Result{}, err
	}
	if t.device {
		return toDevice(t.out, tree, root, o)
	}

	return run(t, root, o, Base{}, func(u *update) error {
		// The plan of a new single file does not depend on its bytes, so a conflict is reported before they arrive.
		if _, _, old := u.older(&root); t.lone != "" && old == nil {
			if _, err := u.plan([]assemble.Entry{root}, new(Result)); err != nil {
				return err
			}
		}

		var entries []assemble.Entry
		early := u.newWriter()
		for e, err := range entriesOf(tree, root) {
			if err == nil {
				err = t.failure(string(e.Path), u.receive(&e, tree, early))
			}
			if err != nil {
				return err
			}
			entries = append(entries, e)
		}

		if err := u.endListing(); err != nil {
			return err
		}
		if o.DryRun {
			return u.rehearse(entries)
		}
		_, err := u.deliver(entries)
		return err
	})
}

func rootOf(tree Archive) (assemble.Entry, error) {
	root, err := next(tree)
	root.Path = nil
	if err == io.EOF {
		err = errNoEntry
	}
	return root, err
}

// entriesOf yields the root, and the checked entries that follow it.
func entriesOf(tree Archive, root assemble.Entry) iter.Seq2[assemble.Entry, error] {
	return func(yield func(assemble.Entry, error) bool) {
		check := newChecker()
		for e, err := root, error(nil); err != io.EOF && yield(e, err); {
			e, err = next(tree)
			if err == nil && root.Type != unixfs.TypeDir {
				err = errors.New("extract: more than one file was received")
			} else if err == nil {
				err = check.admit(&e)
			}
		}
	}
}

// next reads an entry, without setuid, setgid and sticky.
func next(tree Archive) (e assemble.Entry, _ error) {
	h, err := tree.Next()
	if err != nil {
		return e, err
	}
	e.Path = []byte(strings.TrimSuffix(h.Name, "/"))
	e.Mode = fs.FileMode(h.Mode).Perm()
	if t := [2]int64{h.ModTime.Unix(), int64(h.ModTime.Nanosecond())}; t != [2]int64{} { // tar's way to say none
		e.Time = &t
	}
	switch h.Typeflag {
	case tar.TypeDir:
		e.Type = unixfs.TypeDir
	case tar.TypeSymlink:
		e.Type, e.Target = unixfs.TypeSymlink, []byte(h.Linkname)
	case tar.TypeReg:
		e.Type, e.Size, e.Unsent = unixfs.TypeFile, h.Size, h.PAXRecords[adapter.PAXUnsent] != ""
	default:
		err = &NameError{Path: h.Name, What: fmt.Sprintf("unsupported entry type %q", h.Typeflag)}
	}
	return e, err
}

// receive stages an entry, unless its older copy has the same bytes. Nothing is written until the two differ.
func (u *update) receive(e *assemble.Entry, content io.Reader, early *writer) (err error) {
	if e.Size == 0 {
		u.listReplaceable(e)
		return u.stage.out.Flush()
	}

	// A stream can be read only once. So compare it with an older copy of the same size first. If they differ, put the
	// content together again: the equal bytes from the older copy, the bytes read beyond them, and the rest.
	var (
		equal     int64
		beyond    []byte
		want, got = xxhash.New(), xxhash.New() // of the equal bytes, which the user may change before they are copied
	)
	content = io.TeeReader(content, u.o.Progress)
	at, p, info := u.older(e)
	if info != nil && info.Mode().IsRegular() && info.Size() == e.Size {
		equal, beyond, err = u.compare(p, content, e.Size, want)
		if err != nil || equal == e.Size {
			u.same[string(e.Path)] = VersionOf(at, info, 0)
			return err
		}
		content = io.MultiReader(bytes.NewReader(slices.Clone(beyond)), content)
	}
	if equal > 0 {
		old, err := p.OpenRead()
		if err != nil {
			return err
		}
		defer old.Close()
		content = io.MultiReader(io.TeeReader(io.LimitReader(old, equal), got), content)
	}

	u.listReplaceable(e)
	skipped := info != nil && u.o.Existing == Skip
	if u.o.DryRun || skipped {
		return nil
	}

	// Write the part. It counts as staged only if the equal bytes were still the same when they were copied.
	u.reclaim(e)
	f, part, err := u.stage.openPart(e, os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if info != nil { // listReplaceable may have listed it
		err = u.stage.out.Flush()
	}
	err = cmp.Or(err, u.fill(f, content, e.Size))
	u.staged[string(e.Path)] = want.Sum64() == got.Sum64()
	if e.Size <= RereadSizeMax { // the buffer still holds it
		u.sums[string(e.Path)] = xxhash.Sum64(u.buf[:e.Size])
	}

	// A small new file is completed while it is open.
	if err == nil && e.Size <= RereadSizeMax && info == nil && at == string(e.Path) {
		err = early.prepareEarly(e, part, f)
	} else {
		err = cmp.Or(err, f.Close())
	}
	if err != nil {
		_ = part.Remove(part.Name) // the repo has its blocks, and the disk may be full
	}
	return err
}

// fill writes size bytes to an empty file.
func (u *update) fill(f *os.File, content io.Reader, size int64) error {
	u.buf = slices.Grow(u.buf, max(0, int(min(size, copySize))-len(u.buf)))
	w := &u.sparse
	w.Reset(f, size, true)
	defer w.Close()
	for off := int64(0); off < size; {
		buf := u.buf[:min(copySize, size-off)]
		if n, err := io.ReadFull(content, buf); err != nil {
			return fmt.Errorf("read byte %d of %d: %w", off+int64(n), size, err)
		}
		if err := w.WriteAt([][]byte{buf}, off); err != nil {
			return err
		}
		off += int64(len(buf))
	}
	return nil
}
