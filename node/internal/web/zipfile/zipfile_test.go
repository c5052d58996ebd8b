package zipfile

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func archiveOf(t *testing.T, profile build.Profile, fill func(*build.Tree)) (data []byte, planned int64, err error) {
	store := blockstore.NewMem()
	tree := build.NewTree(store, build.Options{Profile: profile})
	fill(tree)
	root := must(tree.Finish(t.Context(), nil)).Cid
	plan := must(New(t.Context(), store, root, "top", func(unixfs.Entry) error { return nil }))
	walk := unixfs.NewWalker(t.Context(), store, root, unixfs.WalkOptions{})
	defer walk.Close()
	var out bytes.Buffer
	err = plan.Write(&out, walk)
	return out.Bytes(), plan.Size(), err
}

// The digest must never change: downloads that began before an upgrade would resume with other bytes.
func TestArchiveIsStable(t *testing.T) {
	const digest = "aae4ef8d2989f8ae8281412f88af53ddab0ffa266ce1d22de2fb8c176eaaf737"
	ctx, long, date := t.Context(), strings.Repeat("0123456789", 200e3), time.Unix(1_700_000_001, 0)
	for _, profile := range []build.Profile{build.V1_2025, build.V0_2015} {
		data, planned, err := archiveOf(t, profile, func(tree *build.Tree) {
			must(tree.File(ctx, "été/日本", strings.NewReader(long), 0o700, date))
			must(tree.File(ctx, "empty", strings.NewReader(""), 0, time.Time{}))
			must(tree.File(ctx, "small", strings.NewReader("hi"), 0, time.Time{}))
			must(tree.Symlink(ctx, "in", "small", time.Time{}))
			must(tree.Symlink(ctx, "out", "../x", time.Time{}))
		})
		if got := fmt.Sprintf("%x", sha256.Sum256(data)); err != nil || int64(len(data)) != planned || got != digest {
			t.Errorf("%s: %d bytes of %d, digest %s: %v", profile.Name, len(data), planned, got, err)
		}
		r := must(zip.NewReader(bytes.NewReader(data), planned))
		for name, want := range map[string]struct {
			content string
			mode    fs.FileMode
		}{"été/日本": {long, 0o700}, "empty": {"", 0o644}, "small": {"hi", 0o644}, "in": {"small", fs.ModeSymlink | 0o777}, "out": {"../x", 0o644}} {
			info := must(fs.Stat(r, "top/"+name))
			if string(must(fs.ReadFile(r, "top/"+name))) != want.content || info.Mode() != want.mode || info.ModTime().Equal(date) != (want.content == long) {
				t.Errorf("%s: %v", profile.Name, info)
			}
		}
	}
}

func TestFalseSizeNeverCompletes(t *testing.T) {
	for _, declared := range []uint64{0, 1, 5000} { // 0 declares nothing
		data, planned, err := archiveOf(t, build.V1_2025, func(tree *build.Tree) {
			l := must(tree.File(t.Context(), "a", bytes.NewReader(make([]byte, 1000)), 0, time.Time{}))
			l.Tsize = declared
			must(0, tree.Add("b", l))
		})
		if whole := declared == 0; (err == nil) != whole || (int64(len(data)) >= planned) != whole {
			t.Errorf("declared %d: %d bytes of %d: %v", declared, len(data), planned, err)
		}
	}
}

// tail is an archive of which only the directory is there.
type tail struct {
	from int64
	data []byte
}

func (t tail) ReadAt(p []byte, at int64) (int, error) {
	gap := min(max(t.from-at, 0), int64(len(p)))
	clear(p[:gap])
	if n := int(gap) + copy(p[gap:], t.data[max(at-t.from, 0):]); n < len(p) {
		return n, io.EOF
	}
	return len(p), nil
}

func TestZip64(t *testing.T) {
	for _, sizes := range [][]uint64{{overflow - 1, 1}, {overflow, 0}, {1, 5 << 30, 1}, make([]uint64, math.MaxUint16+1)} {
		p, directory := new(Plan), []byte(nil)
		for i, size := range sizes {
			must(0, p.add(entry{name: fmt.Sprint(i), size: size, mtime: timeMin}))
			directory = append(directory, p.entries[i].centralHeader()...)
		}
		r := must(zip.NewReader(tail{int64(p.contentSize), append(directory, p.end()...)}, p.Size()))
		for i, size := range sizes {
			if got := r.File[i].UncompressedSize64; got != size {
				t.Errorf("entry %d has %d bytes, want %d", i, got, size)
			}
		}
	}
	for _, e := range []entry{{size: math.MaxUint64}, {name: strings.Repeat("a", 1<<16)}} {
		if err := new(Plan).add(e); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%d bytes with a name of %d: %v", e.size, len(e.name), err)
		}
	}
}
