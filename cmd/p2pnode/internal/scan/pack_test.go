package scan

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// removing calls change when the first text comes: the folder has been listed by then.
type removing struct {
	io.Writer
	change func()
}

func (r *removing) Write(p []byte) (int, error) {
	if r.change != nil && bytes.HasPrefix(p, []byte("long text")) {
		r.change()
		r.change = nil
	}
	return r.Writer.Write(p)
}

// A folder that is in use is packed as it is found: what goes meanwhile is left out, and what
// changes is stored as it was at some time.
func TestPackFolderInUse(t *testing.T) {
	for _, old := range []bool{true, false} { // what comes and goes is no loss
		testPackFolderInUse(t, old)
	}
}

func testPackFolderInUse(t *testing.T, old bool) {
	dir := t.TempDir()
	names := []string{"a", "b-removed", "c-shorter", "d"}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("long text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&removing{&archive, func() {
		if err := errors.Join(os.Remove(filepath.Join(dir, names[1])), os.Truncate(filepath.Join(dir, names[2]), 4)); err != nil {
			t.Error(err)
		}
	}})
	started := time.Now().Add(time.Minute)
	if !old {
		started = started.Add(-time.Hour)
	}
	p := New(Options{Started: started})
	if err := errors.Join(p.PackSource(t.Context(), w, Source{Path: dir}), w.Close()); err != nil {
		t.Fatal(err)
	}
	if got := p.LeftOut(); got.Vanished != old || !slices.Equal(got.Names, []string{filepath.Join(dir, names[1])}) {
		t.Errorf("left out %+v", got)
	}
	var got []string
	for r := tar.NewReader(&archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, h.Name+"="+string(text))
	}
	if want := []string{".=", "a=long text", "c-shorter=long", "d=long text"}; !slices.Equal(got, want) {
		t.Errorf("packed %q, want %q", got, want)
	}
}

// A large file that changes while it is read fails the archive, unless it only grows.
func TestPackChangingFile(t *testing.T) {
	old := bytes.Repeat([]byte("long text"), 400_000)
	for what, now := range map[string][]byte{
		"shorter": old[:2_000_000], "same size": bytes.ToUpper(old),
		"longer": bytes.Repeat([]byte("other"), 1_000_000), "appended": append(slices.Clone(old), "more"...),
	} {
		name := filepath.Join(t.TempDir(), "log")
		if err := os.WriteFile(name, old, 0o600); err != nil {
			t.Fatal(err)
		}
		var archive bytes.Buffer
		w := tar.NewWriter(&removing{&archive, func() {
			if err := os.WriteFile(name, now, 0o600); err != nil {
				t.Error(err)
			}
		}})
		p := New(Options{})
		err := p.PackSource(t.Context(), w, Source{Path: filepath.Dir(name)})
		if what == "appended" {
			if err != nil || !bytes.HasSuffix(archive.Bytes(), old) {
				t.Errorf("%s: %d bytes, %v", what, archive.Len(), err)
			}
		} else if !errors.Is(err, infile.ErrChanged) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A repo in the folder, and a copy of the key of the one in use, are left out and refused by name.
func TestPrivateIsLeftOut(t *testing.T) {
	dir := t.TempDir()
	inUse, copied, plain := filepath.Join(dir, "repo"), filepath.Join(dir, "notes"), filepath.Join(dir, "plain")
	if err := errors.Join(os.Mkdir(inUse, 0o700), os.WriteFile(filepath.Join(inUse, "key"), []byte("secret"), 0o600),
		os.WriteFile(copied, []byte("secret"), 0o600), os.WriteFile(plain, []byte("public"), 0o600)); err != nil {
		t.Fatal(err)
	}
	private := OpenPrivate(inUse)
	var archive bytes.Buffer
	p := New(Options{Private: private})
	if err := p.PackSource(t.Context(), tar.NewWriter(&archive), Source{Path: dir}); err != nil {
		t.Fatal(err)
	}
	if got := archive.String(); strings.Contains(got, "secret") || !strings.Contains(got, "public") {
		t.Errorf("packed %q", got)
	}
	if runtime.GOOS == "windows" && os.Getenv("WINEPREFIX") != "" {
		t.Skip("Wine has other file IDs in listings")
	}
	if got := p.LeftOut().Names; !slices.Equal(got, []string{copied, inUse}) {
		t.Errorf("left out %v", got)
	}
	for name, refused := range map[string]bool{filepath.Join(inUse, "blocks"): true, copied: true, plain: false} {
		if at, err := private.Enclosing(name); err != nil || (at != "") != refused {
			t.Errorf("%s lies in %q, %v", name, at, err)
		}
	}
}
