// Package scan writes a folder as a tar while other programs may be changing it. A [Watch] finds its changes.
//
// It stores no blocks and follows symbolic links only on request. In this package a store is a folder whose files are only valid
// together, such as a git repository or a LevelDB database; see group.go.
//
// Invariant: no repo and no copy of the node's private key is packed, nor a [Secret] that the user has not named.
// Each omission is recorded.
package scan

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

// copySize is what is read at once, in bytes.
const copySize = 1 << 20

// Options says how to pack. The zero value records names and content alone.
type Options struct {
	// Private identifies the repo in use. Other repos are left out even without it.
	Private Private
	// Mode and Mtime record permissions and modification times.
	Mode, Mtime bool
	// NeededModes records those permissions that NeededMode returns, unless Mode records all.
	NeededModes bool
	// Started is when the command began. If an older file is removed before it is packed, LeftOut.Vanished is set.
	Started time.Time
	// OnLeftOut is called at once with each name that is left out. Default: nothing.
	OnLeftOut func(name, why string)
	// OnLinkOut is called for each symbolic link that is kept although it leads out of the tree. Default: nothing.
	OnLinkOut func(name string)
	// OnRead is called with the number of bytes after each read of a file. Default: nothing.
	OnRead func(bytes int)
}

// LeftOut lists the paths that a tar omits.
type LeftOut struct {
	Names    []string
	Vanished bool // one of them was there at Options.Started, and was removed meanwhile

	// Excluded are the paths that Source.Ignore left out. They are not among Names.
	Excluded []string
}

// Packer writes a file, a folder or a bundle of them as a tar.
type Packer struct {
	// Lend, if set before packing, writes the entry of each regular file without its bytes, and closes the file.
	Lend func(*tar.Header, *os.File) error

	o   Options
	buf []byte
	// ahead are the files that PackAhead has written.
	ahead []*Node
	// bundled are the names of a bundle's sources.
	bundled []string

	mu   sync.Mutex // guards left: a tree is packed while its answer is read
	left LeftOut
}

// New returns a Packer.
func New(o Options) *Packer {
	if o.OnLeftOut == nil {
		o.OnLeftOut = func(string, string) {}
	}
	if o.OnLinkOut == nil {
		o.OnLinkOut = func(string) {}
	}
	if o.OnRead == nil {
		o.OnRead = func(int) {}
	}
	return &Packer{o: o, buf: make([]byte, copySize)}
}

// leaveOut reports every omission: a user who keeps the folder by its CID must know what it lacks.
func (p *Packer) leaveOut(name, why string) {
	p.o.OnLeftOut(name, why)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left.Names = append(p.left.Names, name)
}

// vanish records an entry that was removed after its folder was listed. Only an entry that is older than the command
// counts as a loss, since temporary files come and go while a folder is in use.
func (p *Packer) vanish(name string, d fs.DirEntry) {
	p.leaveOut(name, "it was removed during the scan")
	l, ok := d.(listed)
	p.mu.Lock()
	defer p.mu.Unlock()
	if ok && !l.changed.IsZero() && l.changed.Before(p.o.Started) {
		p.left.Vanished = true
	}
}

// LeftOut returns the omissions so far. It may be called during PackSource.
func (p *Packer) LeftOut() LeftOut {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.left
}

// exclude records a path that the user's rules leave out.
func (p *Packer) exclude(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left.Excluded = append(p.left.Excluded, name)
}

// Size returns the total bytes of the files of s, skipping those that cannot be listed; 0 for a stream.
func (p *Packer) Size(s Source) (total int64) {
	p.eachFile(s, func(_ string, info fs.FileInfo) { total += info.Size() })
	return total
}

// PackSource writes the path of s and all below it that its rules do not exclude, under its name or else ".".
// It fails with infile.ErrChanged if a file shrinks or is rewritten while it is read.
func (p *Packer) PackSource(ctx context.Context, t *tar.Writer, s Source) error {
	root := s.Path
	return p.walk(s, omissions{secretAt, p.exclude, p.leaveOut}, func(name string, d os.DirEntry, err error) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err == nil {
			rel, _ := filepath.Rel(root, name) // it begins with root
			err = p.entry(t, name, path.Join(s.Name, filepath.ToSlash(rel)), d, nil)
		}
		if errors.Is(err, fs.ErrNotExist) && name != root {
			p.vanish(name, d)
			return nil
		}
		return err
	})
}

const (
	whyPrivate = "it holds the private key of a node"
	whySpecial = "not a file, directory or symbolic link"
)

// omission returns why an entry of a folder is never packed, or "".
func omission(name string, info fs.FileInfo) string {
	switch mode := info.Mode(); {
	case mode.IsDir() && outfile.IsStage(info.Name()), mode.IsRegular() && outfile.IsTemp(info.Name()):
		return "it belongs to a running or interrupted get"
	case mode.IsDir() && isMirrorState(name):
		return "it holds the trash and the kept edits of a follow"
	case !mode.IsDir() && !mode.IsRegular() && mode&fs.ModeSymlink == 0:
		return whySpecial
	}
	return ""
}

func isMirrorState(dir string) bool {
	_, found := mirror.SubscriptionIn(dir)
	return found
}

// entry writes the file, folder or link at name under the path rel, or records why it is left out. For an omitted
// folder it returns filepath.SkipDir.
func (p *Packer) entry(t *tar.Writer, name, rel string, d os.DirEntry, records map[string]string) error {
	info, err := d.Info()
	if err != nil {
		return err
	}

	h := &tar.Header{Name: rel, Format: tar.FormatPAX, PAXRecords: records}
	h.Mode = int64(p.o.modeOf(name, info))
	if p.o.Mtime {
		h.ModTime = info.ModTime().Round(time.Nanosecond)
	}

	switch why := omission(name, info); {
	case why != "" && rel != ".":
		p.leaveOut(name, why)
		return skip(d)
	case d.Type().IsRegular():
		return p.file(t, name, h)
	case d.IsDir():
		h.Typeflag = tar.TypeDir
	case d.Type()&os.ModeSymlink != 0:
		h.Typeflag, h.Mode = tar.TypeSymlink, 0
		if h.Linkname, err = os.Readlink(name); err != nil {
			return err
		}
		h.Linkname = filepath.ToSlash(h.Linkname)
		if leadsOut(rel, h.Linkname, p.bundled) {
			p.o.OnLinkOut(name)
		}
	default:
		p.leaveOut(name, whySpecial)
		return nil
	}
	return t.WriteHeader(h)
}

// file packs a regular file, or fails if it shrinks or is rewritten meanwhile.
func (p *Packer) file(t *tar.Writer, name string, h *tar.Header) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	if p.Lend != nil {
		return p.Lend(h, f)
	}
	defer f.Close()
	r, err := infile.NewReader(f)
	if err != nil {
		return err
	}

	// The header needs the size first, but a generated file, as in /proc, reports a wrong one. So read one buffer
	// ahead. If the file ends within it, that is its size. If it is already longer than reported, count its bytes.
	n, err := io.ReadFull(r, p.buf)
	whole := err == io.EOF || err == io.ErrUnexpectedEOF // a file's own errors are PathErrors
	h.Typeflag = tar.TypeReg
	h.Size = r.Size()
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
	p.o.OnRead(n)
	if _, err := t.Write(p.buf[:n]); err != nil || whole {
		return err
	}

	// Copy exactly the size that the header has promised.
	rest := h.Size - int64(n)
	copied, err := io.CopyBuffer(struct{ io.Writer }{t}, counted{io.LimitReader(r, rest), p.o.OnRead}, p.buf)
	if err != nil {
		return err
	}
	if copied < rest {
		return &fs.PathError{Op: "read", Path: name, Err: infile.ErrChanged}
	}
	return r.Check()
}

// counted reports the bytes that are read.
type counted struct {
	r      io.Reader
	onRead func(int)
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.onRead(n)
	return n, err
}

// sizeOf counts the bytes of a file whose file system reports too small a size, as /proc does.
func sizeOf(name string) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return io.Copy(io.Discard, f)
}
