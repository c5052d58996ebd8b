package extract

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// keeping returns the options of a download that began before any file was saved.
func keeping() Options { return Options{Existing: Replace, Began: time.Unix(1, 0)} }

func TestKeep(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs links")
	}
	out := t.TempDir()
	mine := map[string]string{"equal": "text", "longer": "my text", "other": "mine"}
	for name, text := range mine {
		if err := os.WriteFile(filepath.Join(out, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"link for a file", "equal link", "other link"} {
		mine[name] = "mine"
		if err := os.Symlink("other", filepath.Join(out, name)); err != nil {
			t.Fatal(err)
		}
	}
	tree := archiveOf(t, dirEntry("."), entry{name: "equal", text: "text"}, entry{name: "longer", text: "text"},
		entry{name: "other", text: "text"}, entry{name: "link for a file", text: "text"}, entry{name: "new", text: "text"},
		entry{name: "equal link", link: "other"}, entry{name: "other link", link: "new"})
	done, err := FromTar(out, tree, keeping())
	if want := []string{"longer", "other", "link for a file", "other link"}; err != nil || done.Files != 2 || !slices.Equal(done.Kept, want) {
		t.Errorf("%+v, %v", done, err)
	}
	mine["new"] = "text"
	for name, want := range mine {
		if got, err := os.ReadFile(filepath.Join(out, name)); string(got) != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// saving writes a file when the download makes progress.
type saving string

func (name saving) Write(p []byte) (int, error) {
	return len(p), os.WriteFile(string(name), []byte("mine"), 0o600)
}

func TestKeepFileSavedDuringDownload(t *testing.T) {
	for _, entries := range [][]entry{{{name: "base", text: "text"}}, {dirEntry("."), {name: "base", text: "text"}}} {
		out := t.TempDir()
		name := filepath.Join(out, "base")
		done, err := FromTar(out, archiveOf(t, entries...), Options{Name: "base", Existing: Replace, Progress: saving(name)})
		got, failed := os.ReadFile(name)
		if err := errors.Join(err, failed); err != nil || string(got) != "mine" || len(done.Kept) != 1 || !slices.Equal(delivered(t, out), []string{"base", "base" + newTag}) {
			t.Errorf("%q, %+v, %v, %v", got, done, transfertest.Files(t, out), err)
		}
	}
}
