package main

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/infile"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

// packer writes what is on disk as a tar.
type packer struct {
	app         *app
	meter       *meter
	private     private
	mode, mtime bool
	buf         []byte

	mu       sync.Mutex // guards the following fields: a tree is packed while its answer is read
	leftOut  []string
	vanished bool
}

// leaveOut tells of what is not packed, however little is to be told: whoever keeps the
// folder by its CID must know that this is not in it.
func (p *packer) leaveOut(name, why string) {
	fmt.Fprintf(p.app.stderr, "p2pnode: left out %s: %s\n", display(name), why)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leftOut = append(p.leftOut, name)
}

// vanish leaves out what was there when its folder was read. Files that come and go while the
// folder is in use are no loss: only what is older than the command should be in it.
func (p *packer) vanish(name string, d fs.DirEntry) {
	p.leaveOut(name, "it was removed meanwhile")
	l, ok := d.(listed)
	p.mu.Lock()
	defer p.mu.Unlock()
	if ok && !l.changed.IsZero() && l.changed.Before(p.app.started) {
		p.vanished = true
	}
}

// out lists what was left out, and tells whether some of it vanished.
func (p *packer) out() (leftOut []string, vanished bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leftOut, p.vanished
}

// size is the bytes of all files below dir, as far as they can be seen.
func (p *packer) size(dir string) (total int64) {
	_ = p.private.walk(dir, nil, func(_ string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

func (p *packer) pack(ctx context.Context, t *tar.Writer, root string) error {
	p.buf = make([]byte, copySize)
	private := func(name string) { p.leaveOut(name, "it holds the private key of a node") }
	return p.private.walk(root, private, func(name string, d os.DirEntry, err error) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err == nil {
			rel, _ := filepath.Rel(root, name) // it begins with root
			err = p.entry(t, name, filepath.ToSlash(rel), d)
		}
		if errors.Is(err, fs.ErrNotExist) && name != root {
			p.vanish(name, d)
			return nil
		}
		return err
	})
}

func (p *packer) entry(t *tar.Writer, name, rel string, d os.DirEntry) error {
	info, err := d.Info()
	if err != nil {
		return err
	}
	h := &tar.Header{Name: rel, Format: tar.FormatPAX}
	if p.mode {
		h.Mode = int64(info.Mode().Perm())
	}
	if p.mtime {
		h.ModTime = info.ModTime().Round(time.Nanosecond)
	}
	switch {
	case d.Type().IsRegular() && outfile.IsTemp(d.Name()) && rel != ".":
		p.leaveOut(name, "a get is writing it, or was interrupted")
		return nil
	case d.Type().IsRegular():
		return p.file(t, name, h)
	case d.IsDir():
		h.Typeflag = tar.TypeDir
	case d.Type()&os.ModeSymlink != 0:
		h.Typeflag, h.Mode = tar.TypeSymlink, 0
		if h.Linkname, err = os.Readlink(name); err != nil {
			return err
		}
	default:
		p.leaveOut(name, "neither file, directory nor link")
		return nil
	}
	return t.WriteHeader(h)
}

// file packs a regular file, or fails if it shrinks or is rewritten meanwhile.
func (p *packer) file(t *tar.Writer, name string, h *tar.Header) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := infile.NewReader(f)
	if err != nil {
		return err
	}
	// The header needs the size first, and only reading shows that of a generated file.
	n, err := io.ReadFull(r, p.buf)
	whole := err == io.EOF || err == io.ErrUnexpectedEOF // a file's own errors are PathErrors
	h.Typeflag, h.Size = tar.TypeReg, r.Size()
	if whole {
		h.Size, err = int64(n), nil
	} else if err == nil && h.Size < int64(n) {
		h.Size, err = sizeOf(name)
	}
	if err != nil {
		return err
	}
	if err := t.WriteHeader(h); err != nil {
		return err
	}
	p.meter.bytes.Add(int64(n))
	if _, err := t.Write(p.buf[:n]); err != nil || whole {
		return err
	}
	rest := h.Size - int64(n)
	copied, err := io.CopyBuffer(struct{ io.Writer }{t}, counted{io.LimitReader(r, rest), p.meter}, p.buf)
	if err != nil {
		return err
	}
	if copied < rest {
		return &fs.PathError{Op: "read", Path: name, Err: infile.ErrChanged}
	}
	return r.Check()
}

// sizeOf counts the bytes of a file whose system says less than there is, as that of /proc does.
func sizeOf(name string) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return io.Copy(io.Discard, f)
}
