package zipfile

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

type sums map[cid.Cid]uint32

func (s sums) Get(c cid.Cid) (uint32, bool) { sum, known := s[c]; return sum, known }
func (s sums) Put(c cid.Cid, sum uint32)    { s[c] = sum }

// counted counts the bytes of raw blocks that are read.
type counted struct {
	block.Getter
	read atomic.Int64
}

func (c *counted) Get(ctx context.Context, key cid.Cid) (block.Block, error) {
	b, err := c.Getter.Get(ctx, key)
	if key.Type() == cid.Raw {
		c.read.Add(int64(b.Size()))
	}
	return b, err
}

func folderOf(t *testing.T, profile build.Profile, fill func(*build.Tree)) Folder {
	store := blockstore.NewMem()
	tree := build.NewTree(store, build.Options{Profile: profile})
	fill(tree)
	return Folder{Blocks: &counted{Getter: store}, Root: must.Get(tree.Finish(t.Context(), nil)).Cid, Name: "top", Check: func(unixfs.Entry) error { return nil }}
}

// partOf plans anew, as each request does.
func partOf(t *testing.T, f Folder, from, to int64, known sums) (data []byte, planned int64, err error) {
	plan := must.Get(New(t.Context(), f))
	var out bytes.Buffer
	err = plan.Write(t.Context(), &out, Part{From: from, To: min(to, plan.Size()), Checksums: known})
	return out.Bytes(), plan.Size(), err
}

func archiveOf(t *testing.T, profile build.Profile, fill func(*build.Tree)) (data []byte, planned int64, err error) {
	return partOf(t, folderOf(t, profile, fill), 0, math.MaxInt64, sums{})
}

// This digest must never change either.
func TestNamesDatesAndSymlinksAreStable(t *testing.T) {
	const digest = "33c67b3f991d61a6fbf09d7fa9734cec392fa32802ec80cbfdb62e9559e3012e"
	ctx, own, shared := t.Context(), time.Unix(1_700_000_000, 0), time.Unix(1_800_000_000, 0)
	var photo unixfs.Link
	f := folderOf(t, build.V1_2025, func(tree *build.Tree) {
		photo = must.Get(tree.File(ctx, "photo", strings.NewReader("content"), 0, own))
		for _, name := range []string{"5* hits/Why?.mp3", "aux.c", "dot.", "caf\xe9", strings.Repeat("語", 100)} {
			must.Get(tree.File(ctx, name, strings.NewReader("content"), 0, time.Time{}))
		}
		must.Get(tree.Symlink(ctx, "in", "photo", time.Time{}))
		must.Get(tree.Symlink(ctx, "out", "../x", time.Time{}))
	})
	f.Name, f.Date = "con", shared
	f.Follow = func(path string) (unixfs.Link, error) { return map[string]unixfs.Link{"in": photo}[path], nil }
	data, planned, err := partOf(t, f, 0, math.MaxInt64, sums{})
	if got := fmt.Sprintf("%x", sha256.Sum256(data)); err != nil || got != digest {
		t.Errorf("digest %s: %v", got, err)
	}
	refused := regexp.MustCompile(`[*?\x{fffd}]|\.(/|$)|(^|/)(con|aux)[./]|語{80}`)
	entries := must.Get(zip.NewReader(bytes.NewReader(data), planned)).File
	for _, e := range entries {
		date := shared
		if name := path.Base(e.Name); name == "photo" || name == "in" {
			date = own
		}
		if refused.MatchString(e.Name) || !e.Modified.Equal(date) {
			t.Errorf("%q is dated %v", e.Name, e.Modified)
		}
		if !e.Mode().IsDir() && (!e.Mode().IsRegular() || string(must.Get(io.ReadAll(must.Get(e.Open())))) != "content") {
			t.Errorf("%q is no copy of a file", e.Name)
		}
	}
	if len(entries) != 9 {
		t.Errorf("%d entries, want 2 folders and 7 files", len(entries))
	}
}

func TestEveryRange(t *testing.T) {
	var first unixfs.Link
	f := folderOf(t, build.V1_2025, func(tree *build.Tree) {
		for name, content := range map[string]string{"a": "first", "b/c": "second", "d": "", "e": "first"} {
			must.Get(tree.File(t.Context(), name, strings.NewReader(content), 0, time.Time{}))
		}
		first = must.Get(tree.File(t.Context(), "f", strings.NewReader("first"), 0, time.Time{}))
		must.Get(tree.Symlink(t.Context(), "c", "f", time.Time{}))
	})
	f.Follow = func(string) (unixfs.Link, error) { return first, nil }
	shared := sums{}
	whole, size, _ := partOf(t, f, 0, math.MaxInt64, sums{})
	for from := range size {
		for _, to := range []int64{from + 1, min(from+50, size), size} {
			for _, known := range []sums{{}, shared} {
				if got, _, err := partOf(t, f, from, to, known); err != nil || !bytes.Equal(got, whole[from:to]) {
					t.Fatalf("bytes %d to %d differ: %v", from, to, err)
				}
			}
		}
	}
}

func TestRangesReadTheFolderOnce(t *testing.T) {
	const ranges = 16
	f := folderOf(t, build.V1_2025, func(tree *build.Tree) {
		for i := range 2*batchSize + 1 {
			must.Get(tree.File(t.Context(), fmt.Sprint(i), strings.NewReader(fmt.Sprintf("%1000d", i)), 0, time.Time{}))
		}
	})
	whole, size, _ := partOf(t, f, 0, math.MaxInt64, sums{})
	read := &f.Blocks.(*counted).read
	once, known, joined := read.Swap(0), sums{}, []byte(nil)
	for i := range int64(ranges) {
		part, _, err := partOf(t, f, i*size/ranges, (i+1)*size/ranges, known)
		joined = append(joined, must.Get(part, err)...)
	}
	if !bytes.Equal(joined, whole) || read.Load() > once+ranges*1000 {
		t.Errorf("%d bytes were read for %d; equal: %t", read.Load(), once, bytes.Equal(joined, whole))
	}
}

// The digest must never change: downloads that began before an upgrade would resume with other bytes.
func TestArchiveIsStable(t *testing.T) {
	const digest = "2639b20d458db144ea3eae45ed2e1f3f7a5d292ced34c9666b8be1dd7e2f8bda"
	ctx, long, date := t.Context(), strings.Repeat("0123456789", 200e3), time.Unix(1_700_000_001, 0)
	for _, profile := range []build.Profile{build.V1_2025, build.V0_2015} {
		data, planned, err := archiveOf(t, profile, func(tree *build.Tree) {
			must.Get(tree.File(ctx, "été/日本", strings.NewReader(long), 0o700, date))
			must.Get(tree.File(ctx, "empty", strings.NewReader(""), 0, time.Time{}))
			must.Get(tree.File(ctx, "small", strings.NewReader("hi"), 0, time.Time{}))
		})
		if got := fmt.Sprintf("%x", sha256.Sum256(data)); err != nil || int64(len(data)) != planned || got != digest {
			t.Errorf("%s: %d bytes of %d, digest %s: %v", profile.Name, len(data), planned, got, err)
		}
		r := must.Get(zip.NewReader(bytes.NewReader(data), planned))
		for name, want := range map[string]struct {
			content string
			mode    fs.FileMode
		}{"été/日本": {long, 0o700}, "empty": {"", 0o644}, "small": {"hi", 0o644}} {
			info := must.Get(fs.Stat(r, "top/"+name))
			if string(must.Get(fs.ReadFile(r, "top/"+name))) != want.content || info.Mode() != want.mode || info.ModTime().Equal(date) != (want.content == long) {
				t.Errorf("%s: %v", profile.Name, info)
			}
		}
	}
}

func TestFalseSizeNeverCompletes(t *testing.T) {
	for _, declared := range []uint64{0, 1, 5000} { // 0 declares nothing
		data, planned, err := archiveOf(t, build.V1_2025, func(tree *build.Tree) {
			l := must.Get(tree.File(t.Context(), "a", bytes.NewReader(make([]byte, 1000)), 0, time.Time{}))
			l.Tsize = declared
			must.Do(tree.Add("b", l))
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
			must.Do(p.add(entry{name: fmt.Sprint(i), size: size, mtime: timeMin}))
			directory = append(directory, p.entries[i].centralHeader()...)
		}
		r := must.Get(zip.NewReader(tail{int64(p.contentSize), append(directory, p.end()...)}, p.Size()))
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
