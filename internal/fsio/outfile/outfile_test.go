package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func put(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

func want(t *testing.T, path, text string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != text {
		t.Errorf("%s: got %q, %v, want %q", filepath.Base(path), got, err, text)
	}
}

func names(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// What is there stays until all of the new is.
func TestWholeOrNotAtAll(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	put(t, path, "old", 0o640)
	for _, commit := range []bool{false, true} {
		f, err := Create(path, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString("new"); err != nil {
			t.Fatal(err)
		}
		want(t, path, "old")
		if got := names(t, dir); len(got) != 2 || !IsTemp(got[0]) {
			t.Errorf("while it is written: %v", got)
		}
		if commit {
			if err := f.Commit(); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if got := names(t, dir); !slices.Equal(got, []string{"a"}) {
			t.Errorf("left %v", got)
		}
	}
	want(t, path, "new")
}

func TestFollowsLinks(t *testing.T) {
	testbed.NeedLinks(t)
	dir := t.TempDir()
	must.Succeed(t, os.MkdirAll(filepath.Join(dir, "real", "deep"), 0o755))
	must.Succeed(t, os.Symlink(filepath.Join("real", "deep"), filepath.Join(dir, "d")))
	must.Succeed(t, os.Symlink("d/../file", filepath.Join(dir, "up"))) // real/file
	must.Succeed(t, os.Symlink("up", filepath.Join(dir, "twice")))
	must.Succeed(t, os.Symlink(filepath.Join(dir, "real", "absolute"), filepath.Join(dir, "absolute")))
	must.Succeed(t, os.Symlink("circle", filepath.Join(dir, "circle")))
	for link, real := range map[string]string{"twice": "real/file", "absolute": "real/absolute"} {
		for _, text := range []string{"new", "newer"} { // there is nothing at its end, then there is
			if err := Write(filepath.Join(dir, link), []byte(text), Options{}); err != nil {
				t.Fatal(err)
			}
			want(t, filepath.Join(dir, filepath.FromSlash(real)), text)
		}
		if info, err := os.Lstat(filepath.Join(dir, link)); err != nil || info.Mode()&fs.ModeSymlink == 0 {
			t.Errorf("%s is no link any more: %v, %v", link, info, err)
		}
	}
	if err := Write(filepath.Join(dir, "circle"), nil, Options{}); err == nil {
		t.Error("wrote to a link to itself")
	}
}

func TestCreateRefuses(t *testing.T) {
	dir := t.TempDir()
	if _, err := Create(dir, Options{}); err == nil {
		t.Error("a folder was taken for a file")
	}
	if _, err := Create(filepath.Join(dir, "no", "where"), Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing folder: %v", err)
	}
}
