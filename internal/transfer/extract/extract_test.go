package extract

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// entry is one entry of an archive that a test makes.
type entry struct {
	name, text string
	link       string
	dir        bool
	mode       int64
	mtime      time.Time
}

func dirEntry(name string) entry { return entry{name: name, dir: true} }

func archiveOf(t *testing.T, entries ...entry) *tar.Reader {
	t.Helper()
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, e := range entries {
		h := &tar.Header{Name: e.name, Typeflag: tar.TypeReg, Size: int64(len(e.text)), Mode: e.mode, ModTime: e.mtime, Format: tar.FormatPAX}
		switch {
		case e.dir:
			h.Typeflag = tar.TypeDir
		case e.link != "":
			h.Typeflag, h.Linkname = tar.TypeSymlink, e.link
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, e.text); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return tar.NewReader(&buf)
}

// delivered is files without the stages.
func delivered(t *testing.T, dir string) []string {
	return slices.DeleteFunc(transfertest.Files(t, dir), func(name string) bool { return strings.HasPrefix(name, outfile.StagePrefix) })
}

func extract(a Archive, out string, symlinks bool) (Result, error) {
	return FromTar(out, a, Options{Name: "base", Existing: Replace, Flags: Flags{Symlinks: symlinks}})
}

// Whatever a directory is called inside, nothing lands outside of the target,
// and nothing half-written stays.
func TestHostileNames(t *testing.T) {
	for what, entries := range map[string][]entry{
		"parent":               {dirEntry("."), {name: "../escaped", text: "x"}},
		"parent of a folder":   {dirEntry("."), dirEntry("a"), {name: "a/../../escaped", text: "x"}},
		"absolute":             {dirEntry("."), {name: "/escaped", text: "x"}},
		"empty name":           {dirEntry("."), dirEntry("a"), {name: "a//b", text: "x"}},
		"the folder itself":    {dirEntry("."), {name: "./.", text: "x"}},
		"two of a name":        {dirEntry("."), {name: "a", text: "1"}, {name: "a", text: "2"}},
		"file and folder":      {dirEntry("."), {name: "a", text: "1"}, dirEntry("a")},
		"folder not announced": {dirEntry("."), {name: "a/b", text: "x"}},
		"folder left and back": {dirEntry("."), dirEntry("a"), dirEntry("b"), {name: "a/late", text: "x"}},
		"name of 256 bytes":    {dirEntry("."), {name: strings.Repeat("n", 256), text: "x"}},
		"through a link":       {dirEntry("."), {name: "a", link: ".."}, {name: "a/escaped", text: "x"}},
		"device":               {dirEntry("."), {name: "a"}, {name: "ok", text: "x"}},
	} {
		t.Run(what, func(t *testing.T) {
			parent := t.TempDir()
			out := filepath.Join(parent, "out")
			a := Archive(archiveOf(t, entries...))
			if what == "device" {
				a = devices{a}
			}
			if _, err := extract(a, out, true); err == nil {
				t.Errorf("no error; wrote %v", transfertest.Files(t, parent))
			}
			for _, name := range transfertest.Files(t, parent) {
				if !strings.HasPrefix(name, "out/") || strings.Contains(name, outfile.TempPrefix) || strings.HasSuffix(name, "escaped") {
					t.Errorf("left %s", name)
				}
			}
		})
	}
}

// devices turns empty files into devices.
type devices struct{ Archive }

func (d devices) Next() (*tar.Header, error) {
	h, err := d.Archive.Next()
	if err == nil && h.Typeflag == tar.TypeReg && h.Size == 0 {
		h.Typeflag = tar.TypeChar
	}
	return h, err
}

func TestExtractTree(t *testing.T) {
	testbed.NeedLinks(t)
	out := filepath.Join(t.TempDir(), "out")
	when := time.Date(2001, 2, 3, 4, 5, 6, 700, time.UTC)
	done, err := extract(archiveOf(t,
		entry{name: ".", dir: true, mode: 0o700},
		entry{name: "a", text: "alpha", mode: 0o6640, mtime: when},
		dirEntry("d"),
		entry{name: "d/b", text: "beta"},
		entry{name: "d/up", link: "../a"},
		entry{name: "z", text: ""},
	), out, true)
	if err != nil {
		t.Fatal(err)
	}
	if done.Files != 3 || done.Bytes != 9 || done.Skipped != 0 {
		t.Errorf("done: %+v", done)
	}
	if got, want := transfertest.Files(t, out), []string{"a", "d/", "d/b", "d/up", "z"}; !slices.Equal(got, want) {
		t.Errorf("wrote %v, want %v", got, want)
	}
	info, err := os.Stat(filepath.Join(out, "a"))
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode()&^(fs.ModePerm&^outdir.KeptModes) != 0o640&outdir.KeptModes { // without setuid and setgid
		t.Errorf("mode %v", info.Mode())
	}
	if !info.ModTime().Equal(when) {
		t.Errorf("time %v", info.ModTime())
	}
	if text, err := os.ReadFile(filepath.Join(out, "d", "up")); string(text) != "alpha" {
		t.Errorf("link: %q, %v", text, err)
	}
}

// A directory that was recorded as read-only can be fetched again, and is read-only whenever
// a get has ended.
func TestExtractReadOnlyFolders(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	tree := func() Archive {
		return archiveOf(t, entry{name: ".", dir: true, mode: 0o555}, entry{name: "a", text: "1", mode: 0o444},
			entry{name: "d", dir: true, mode: 0o555}, entry{name: "d/b", text: strings.Repeat("2", 3<<20), mode: 0o444})
	}
	check := func(when string) {
		t.Helper()
		for _, dir := range []string{out, filepath.Join(out, "d")} {
			if info, err := os.Stat(dir); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o555 {
				t.Errorf("%s: %s has mode %v, %v", when, dir, info.Mode(), err)
			}
		}
	}
	t.Cleanup(func() { // who is not root could not remove them
		_ = errors.Join(os.Chmod(out, 0o755), os.Chmod(filepath.Join(out, "d"), 0o755))
	})
	for _, when := range []string{"first", "again"} {
		if _, err := extract(tree(), out, false); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		check(when)
	}
	broken := errors.New("peer went away")
	if _, err := extract(&breaking{Archive: tree(), left: 2 << 20, err: broken}, out, false); !errors.Is(err, broken) {
		t.Fatalf("got %v", err)
	}
	check("after a failure")
}

// A transfer that breaks off changes no name.
func TestBrokenTransferLeavesNoPart(t *testing.T) {
	broken := errors.New("peer went away")
	out := filepath.Join(t.TempDir(), "out")
	a := archiveOf(t, dirEntry("."), entry{name: "whole", text: "x"}, entry{name: "half", text: strings.Repeat("y", 3<<20)})
	if _, err := extract(&breaking{Archive: a, left: 2 << 20, err: broken}, out, false); !errors.Is(err, broken) {
		t.Fatalf("got %v", err)
	}
	if got := delivered(t, out); len(got) > 0 {
		t.Errorf("left %v", got)
	}
}

// TestExtractLargeFile: what is written around the page cache arrives like all else,
// or leaves nothing.
func TestExtractLargeFile(t *testing.T) {
	dir := t.TempDir()
	text := strings.Repeat("large ", outfile.DirectSizeMin/6+7)
	if _, err := extract(archiveOf(t, entry{name: ".", text: text}), filepath.Join(dir, "whole"), false); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "whole")); err != nil || string(got) != text {
		t.Errorf("wrote %d of %d bytes, %v", len(got), len(text), err)
	}
	for _, cause := range []error{errors.New("peer went away"), io.ErrUnexpectedEOF} {
		a := &breaking{Archive: archiveOf(t, entry{name: ".", text: text}), left: outfile.DirectSizeMin / 2, err: cause}
		if _, err := extract(a, filepath.Join(dir, "half"), false); !errors.Is(err, cause) {
			t.Errorf("got %v, want %v", err, cause)
		}
	}
	if got := delivered(t, dir); !slices.Equal(got, []string{"whole"}) || StageSize(dir) > int64(len(text))+1<<20 {
		t.Errorf("left %v", got)
	}
}

// breaking fails after so many bytes.
type breaking struct {
	Archive
	left int
	err  error
}

func (b *breaking) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, b.err
	}
	n, err := b.Archive.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// What is there already is replaced or merged, never followed.
func TestExtractOverWhatIsThere(t *testing.T) {
	testbed.NeedLinks(t)
	parent := t.TempDir()
	out, outside := filepath.Join(parent, "out"), filepath.Join(parent, "outside")
	must.Succeed(t, os.MkdirAll(filepath.Join(out, "d"), 0o755))
	must.Succeed(t, os.WriteFile(outside, []byte("precious"), 0o644))
	must.Succeed(t, os.WriteFile(filepath.Join(out, "old"), []byte("old"), 0o644))
	must.Succeed(t, os.Symlink(outside, filepath.Join(out, "link")))
	must.Succeed(t, os.Symlink(parent, filepath.Join(out, "away")))

	_, err := extract(archiveOf(t, dirEntry("."), dirEntry("d"), entry{name: "d/new", text: "1"},
		entry{name: "link", text: "2"}, entry{name: "old", text: "3"}), out, false)
	must.Succeed(t, err)
	if text, _ := os.ReadFile(outside); string(text) != "precious" {
		t.Errorf("wrote through a link: %q", text)
	}
	if text, _ := os.ReadFile(filepath.Join(out, "link")); string(text) != "2" {
		t.Errorf("link: %q", text)
	}
	done := must.Get(extract(archiveOf(t, dirEntry("."), dirEntry("away"), entry{name: "away/x", text: "1"}, entry{name: "d"}, dirEntry("old")), out, false))
	want := []string{"away/", "away/x", "away" + oldTag, "d", "d" + oldTag + "/", "d" + oldTag + "/new", "link", "old/", "old" + oldTag}
	if got := transfertest.Files(t, out); !slices.Equal(got, want) || len(done.Moved) != 3 {
		t.Errorf("after changes of type: %q, %+v", got, done)
	}
}

func TestExtractFile(t *testing.T) {
	dir := t.TempDir()
	for _, out := range []string{filepath.Join(dir, "new"), filepath.Join(dir, "new"), dir} {
		if _, err := extract(archiveOf(t, entry{name: ".", text: "x"}), out, false); err != nil {
			t.Fatal(err)
		}
	}
	if got := transfertest.Files(t, dir); !slices.Equal(got, []string{"base", "new"}) {
		t.Errorf("wrote %v", got)
	}
	if _, err := extract(archiveOf(t, entry{name: ".", text: "x"}), filepath.Join(dir, "no", "where"), false); err != nil || !slices.Contains(transfertest.Files(t, dir), "no/where") {
		t.Errorf("missing folder: %v", err)
	}
}

// A time beyond what the system takes becomes the nearest, and not one that has nothing to do with it.
func TestExtractFarTimes(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	late := time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
	if _, err := extract(archiveOf(t, entry{name: ".", dir: true, mtime: late}, entry{name: "a", mtime: late}), out, false); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{out, filepath.Join(out, "a")} {
		if info, err := os.Stat(name); err != nil || info.ModTime().Year() < 2038 {
			t.Errorf("%s: %v, %v", name, info.ModTime(), err)
		}
	}
}

// FuzzExtract makes sure that no archive writes outside of its target.
func FuzzExtract(f *testing.F) {
	f.Add("a", "b", "..")
	f.Add("../x", "a/b", "/")
	f.Add("a", "a", "a/../..")
	f.Fuzz(func(t *testing.T, first, second, target string) {
		parent := t.TempDir()
		a := &list0{headers: []*tar.Header{
			{Name: ".", Typeflag: tar.TypeDir}, {Name: first, Typeflag: tar.TypeDir},
			{Name: second, Typeflag: tar.TypeSymlink, Linkname: target}, {Name: first + "/" + second, Typeflag: tar.TypeReg},
		}}
		_, _ = extract(a, filepath.Join(parent, "out"), true) // most are refused
		for _, name := range transfertest.Files(t, parent) {
			if !strings.HasPrefix(name, "out/") {
				t.Errorf("left %s", name)
			}
		}
		_ = filepath.WalkDir(filepath.Join(parent, "out"), func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.Type()&fs.ModeSymlink == 0 {
				return err
			}
			if real, err := filepath.EvalSymlinks(name); err == nil && !strings.HasPrefix(real, filepath.Join(parent, "out")) {
				t.Errorf("%s leads to %s", name, real)
			}
			return nil
		})
	})
}

// list0 is an archive of empty entries.
type list0 struct{ headers []*tar.Header }

func (l *list0) Next() (*tar.Header, error) {
	if len(l.headers) == 0 {
		return nil, io.EOF
	}
	h := l.headers[0]
	l.headers = l.headers[1:]
	return h, nil
}

func (l *list0) Read([]byte) (int, error) { return 0, io.EOF }

// Add takes names that only resemble those of unfinished files, so get must write them.
func TestNamesLikeParts(t *testing.T) {
	const part, folder = outfile.TempPrefix + "ABCDEFGHIJ", outfile.TempPrefix + "KLMNOPQRST/"
	out := t.TempDir()
	done, err := extract(archiveOf(t, dirEntry("."), entry{name: part}, entry{name: part + ".bak"}, dirEntry(folder)), out, false)
	if got := transfertest.Files(t, out); err != nil || done.Parts != 1 || !slices.Equal(got, []string{part + ".bak", folder}) {
		t.Errorf("wrote %q: %+v, %v", got, done, err)
	}
}
