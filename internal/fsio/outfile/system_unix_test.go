//go:build !windows

package outfile

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestPermissions(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	for what, test := range map[string]struct {
		old  fs.FileMode
		o    Options
		want fs.FileMode
	}{
		"new":                  {0, Options{}, 0o640},
		"new, private":         {0, Options{NewMode: 0o600}, 0o600},
		"replaced":             {0o606, Options{NewMode: 0o600}, 0o606},
		"replaced, read-only":  {0o444, Options{}, 0o444},
		"recorded":             {0, Options{Mode: 0o777}, 0o750},
		"recorded, read-only":  {0o644, Options{Mode: 0o444}, 0o440},
		"recorded, with setid": {0o644, Options{Mode: fs.ModeSetuid | 0o700}, 0o700},
	} {
		path := filepath.Join(t.TempDir(), "a")
		if test.old != 0 {
			put(t, path, "old", test.old)
		}
		if err := Write(path, []byte("new"), test.o); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if info, err := os.Stat(path); err != nil || info.Mode() != test.want {
			t.Errorf("%s: got %v, want %v", what, info.Mode(), test.want)
		}
	}
}

// A pipe gets the bytes, and a stranger cannot write to one.
func TestPipe(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	read := make(chan string)
	go func() {
		f, err := os.Open(path)
		if err != nil {
			read <- err.Error()
			return
		}
		defer f.Close()
		text, _ := io.ReadAll(f)
		read <- string(text)
	}()
	if err := Write(path, []byte("through"), Options{}); err != nil {
		t.Fatal(err)
	}
	if got := <-read; got != "through" {
		t.Errorf("read %q", got)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeNamedPipe {
		t.Errorf("the pipe is now %v, %v", info, err)
	}
}

// Who may write to a file, but not to its folder, writes over it.
func TestFolderOfOthers(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root may write to every folder")
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	put(t, path, "longer than the new one", 0o600)
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(dir, 0o700)
	if err := Write(path, []byte("new"), Options{}); err != nil {
		t.Fatal(err)
	}
	want(t, path, "new")
	if err := Write(filepath.Join(dir, "b"), nil, Options{}); err == nil {
		t.Error("made a file in that folder")
	}
}
