package extract

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// toStick extracts as if out were on exFAT.
func toStick(t *testing.T, out string, o Options, entries ...entry) Result {
	t.Helper()
	o.volume = naming.VolumeAt(out)
	o.volume.LikeWindows, o.volume.OnlyUTF8, o.volume.NoLinks = always(true), always(true), always(true)
	done, err := FromTar(out, archiveOf(t, entries...), o)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func TestRefusedNamesArriveRenamed(t *testing.T) {
	names := []string{naming.Substitute("a:b", 0), "a:b", "a?b", "a_b", "q*", strings.ToUpper(naming.Substitute("q*", 0)), "dot.", "space ", "...", "CON", "nul.tar.gz",
		"com1 .txt", "tab\t", `..\..\up`, "C:", "caf\xe9", strings.Repeat("語", 200) + ":.txt", "CONSOLE", "d:/in?.txt", "d:/plain"}
	entries := []entry{dirEntry(".")}
	for _, name := range names {
		if name == "d:/in?.txt" {
			entries = append(entries, dirEntry("d:"))
		}
		entries = append(entries, entry{name: name, text: name})
	}
	entries = append(entries, entry{name: "link", link: "a_b"})
	out := filepath.Join(t.TempDir(), "out")
	done := toStick(t, out, Options{Flags: Flags{Symlinks: true}}, entries...)
	if done.Files != len(names) || len(done.LeftOut) > 0 || !slices.Equal(done.Unlinked, []string{"link"}) {
		t.Errorf("done: %+v", done)
	}
	onDisk := map[string]string{"d:/plain": naming.Substitute("d:", 0) + "/plain"}
	for _, name := range []string{names[0], "a_b", "CONSOLE"} {
		onDisk[name] = name
	}
	for _, r := range done.Renamed {
		if base := filepath.Base(r.To); onDisk[r.From] != "" || naming.WindowsRefuses(base) || !utf8.ValidString(base) || len(base) > naming.SizeSafe {
			t.Errorf("renamed %q to %q", r.From, r.To)
		}
		onDisk[r.From] = r.To
	}
	for _, name := range names {
		if text, err := os.ReadFile(filepath.Join(out, onDisk[name])); string(text) != name {
			t.Errorf("%q at %q: %q, %v", name, onDisk[name], text, err)
		}
	}
	before := transfertest.Files(t, filepath.Dir(out))
	again := toStick(t, out, keeping(), entries...)
	done.New, done.Unchanged = 0, done.New
	if after := transfertest.Files(t, filepath.Dir(out)); !reflect.DeepEqual(again, done) || !slices.Equal(before, after) {
		t.Errorf("a repeated get: %+v, and wrote %q", again, after)
	}
}

// Linux takes the names of Windows' devices, but not all 255 characters that Windows allows.
func TestOnlyRefusedNamesChange(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the limits of Linux")
	}
	long, out := strings.Repeat("語", 200)+".txt", t.TempDir()
	done, err := extract(archiveOf(t, dirEntry("."), entry{name: "CON"}, entry{name: "a:b."}, entry{name: long}), out, false)
	if err != nil || len(done.Renamed) != 1 || !strings.HasSuffix(done.Renamed[0].To, ".txt") {
		t.Fatalf("%+v, %v", done, err)
	}
	if got := transfertest.Files(t, out); !slices.Equal(got, []string{"CON", "a:b.", done.Renamed[0].To}) {
		t.Errorf("wrote %q", got)
	}
	if _, err := extract(archiveOf(t, dirEntry(".")), filepath.Join(out, long), false); err == nil || !strings.Contains(err.Error(), "does not allow") {
		t.Errorf("a target that is refused: %v", err)
	}
}

func TestFileIntoFolder(t *testing.T) {
	dir := t.TempDir()
	done := toStick(t, dir+"/new/inbox/", Options{Name: "10:30.txt"}, entry{name: "x", text: "x"})
	if got := transfertest.Files(t, dir); len(done.Renamed) != 1 || !slices.Equal(got, []string{"new/", "new/inbox/", "new/inbox/" + done.Renamed[0].To}) {
		t.Errorf("wrote %q: %+v", got, done)
	}
	if _, err := extract(archiveOf(t, entry{name: "x"}), done.Out+"/", false); !errors.As(err, new(*TargetError)) {
		t.Errorf("a file as the folder: %v", err)
	}
	if err := os.Symlink("../outside", filepath.Join(dir, "new", "base")); err != nil {
		t.Skip(err)
	}
	if _, err := extract(archiveOf(t, entry{name: "x"}), dir+"/new", false); err != nil || slices.Contains(transfertest.Files(t, dir), "outside") {
		t.Errorf("through a link in the folder: %q, %v", transfertest.Files(t, dir), err)
	}
}

// A stage in an unpacked tar would give the sender a journal, which a later get there would trust.
func TestStreamOmitsStages(t *testing.T) {
	stage := outfile.StageName("any")
	shouted := "d/" + strings.ToUpper(stage)
	tree := archiveOf(t, dirEntry("."), dirEntry(stage), entry{name: stage + "/journal", text: "x"}, dirEntry(stage+"/sub"),
		entry{name: stage + "/sub/part", text: "x"}, entry{name: stage + "-notes", text: "kept"},
		dirEntry("d"), entry{name: shouted, link: "."}, entry{name: "d/z", text: "kept"})

	var buf bytes.Buffer
	done, err := Stream(&buf, tree, Options{Flags: Flags{Symlinks: true}}, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for r := tar.NewReader(&buf); ; {
		h, err := r.Next()
		if err != nil {
			break
		}
		names = append(names, h.Name)
	}
	if want := []string{stage + "-notes", "d", "d/z"}; !slices.Equal(names, want) || done.Parts != 2 {
		t.Errorf("the tar has %q and omits %d leftovers, want %q and 2", names, done.Parts, want)
	}
}

func TestStreamFolder(t *testing.T) {
	var buf bytes.Buffer
	proceed := func() error { return nil }
	done, err := Stream(&buf, archiveOf(t, dirEntry("."), dirEntry("d"), entry{name: "d/run", text: "x", mode: 0o6777},
		entry{name: "in", link: "d"}, entry{name: "key", mode: 0o600}, entry{name: "out", link: "../x"}), Options{Flags: Flags{Symlinks: true}}, proceed)
	if err != nil || done.Files != 2 || done.Skipped != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	modes := map[string]int64{}
	for r := tar.NewReader(&buf); ; {
		h, err := r.Next()
		if err != nil {
			break
		}
		modes[h.Name] = h.Mode
	}
	if want := map[string]int64{"d": 0o755, "d/run": 0o755, "in": 0o755, "key": 0o600}; !reflect.DeepEqual(modes, want) {
		t.Errorf("entries %v, want %v", modes, want)
	}
	for _, bad := range [][]entry{{{name: "../x"}}, {{name: "/x"}}, {dirEntry("..")}, {{name: "a", link: "."}, {name: "a/x"}}, {{name: "a", link: "."}, dirEntry("a")}} {
		_, err := Stream(io.Discard, archiveOf(t, append([]entry{dirEntry(".")}, bad...)...), Options{Flags: Flags{Symlinks: true}}, proceed)
		if !errors.As(err, new(*NameError)) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}
