package scan

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
)

// Source is a file, folder or stream that the user has named.
type Source struct {
	Name   string         // in a bundle
	Path   string         // without symbolic links; "" for a stream
	Stream io.Reader      // such as standard input; only in a bundle
	Ignore ignore.Options // what to leave out below Path

	// Dereference packs the targets of the symbolic links below Path in their place. A Watch ignores it.
	Dereference bool
}

// PackBundle writes a folder whose entries are the sources, which must have distinct names.
func (p *Packer) PackBundle(ctx context.Context, t *tar.Writer, sources []Source) error {
	if err := t.WriteHeader(&tar.Header{Name: ".", Typeflag: tar.TypeDir, Format: tar.FormatPAX}); err != nil {
		return err
	}
	for _, s := range sources {
		p.bundled = append(p.bundled, s.Name)
	}
	for _, s := range sources {
		pack := p.PackSource
		if s.Stream != nil {
			pack = p.stream
		}
		if err := pack(ctx, t, s); err != nil {
			return err
		}
	}
	return nil
}

// stream packs a stream as a file. A tar needs the size first, so the bytes pass through a temporary file.
func (p *Packer) stream(ctx context.Context, t *tar.Writer, s Source) error {
	f, err := os.CreateTemp("", "p2pnode-bundle-")
	if err != nil {
		return fmt.Errorf("buffer %s: %w", s.Name, err)
	}
	if os.Remove(f.Name()) != nil { // Windows cannot remove an open file
		defer os.Remove(f.Name())
	}
	defer f.Close()

	size, err := io.Copy(f, counted{ctxio.Reader(ctx, s.Stream), p.o.OnRead})
	if err != nil {
		return fmt.Errorf("buffer %s in %s: %w", s.Name, os.TempDir(), err)
	}

	if err := t.WriteHeader(&tar.Header{Name: s.Name, Typeflag: tar.TypeReg, Size: size, Format: tar.FormatPAX}); err != nil {
		return err
	}
	_, err = io.CopyBuffer(t, io.NewSectionReader(f, 0, size), p.buf)
	return err
}

// Distinct numbers the repeated ones among names, as in "notes (2).txt". Names that differ only in case
// or Unicode form count as repeated, since many receivers cannot keep both. A name that occurs once never changes.
func Distinct(names []string) []string {
	taken := make(map[string]bool, len(names))
	for _, name := range names {
		taken[filename.Fold(name)] = true
	}

	last := make(map[string]int, len(names)) // the highest number given to each name
	distinct := make([]string, len(names))
	for i, name := range names {
		key := filename.Fold(name)
		distinct[i] = name
		if last[key] == 0 {
			last[key] = 1
			continue
		}
		stem, ext := filename.Split(name)
		for taken[filename.Fold(distinct[i])] {
			last[key]++
			distinct[i] = fmt.Sprintf("%s (%d)%s", stem, last[key], ext)
		}
		taken[filename.Fold(distinct[i])] = true
	}
	return distinct
}
