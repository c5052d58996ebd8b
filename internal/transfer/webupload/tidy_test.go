package webupload

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
)

// eachTidying runs a test with each way in which users clear a folder.
func eachTidying(t *testing.T, f func(w *world, tidy func())) {
	eachEntry := func(dir string, do func(path string) error) {
		for _, e := range must.Get(os.ReadDir(dir)) {
			must.Do(do(filepath.Join(dir, e.Name())))
		}
	}
	ways := map[string]func(dir, away string){
		"emptied": func(dir, _ string) { eachEntry(dir, os.RemoveAll) },
		"deleted": func(dir, _ string) { must.Do(os.RemoveAll(dir)) },
		"moved":   func(dir, away string) { must.Do(os.Rename(dir, filepath.Join(away, "in"))) },
		"replaced": func(dir, away string) {
			must.Do(os.Rename(dir, filepath.Join(away, "in")))
			must.Do(os.Mkdir(dir, 0o700))
		},
		"sorted": func(dir, away string) {
			eachEntry(dir, func(path string) error { return os.Rename(path, filepath.Join(away, filepath.Base(path))) })
		},
	}

	for name, tidy := range ways {
		t.Run(name, func(t *testing.T) {
			w, away := newWorld(t, nil), t.TempDir()
			f(w, func() { tidy(w.dir, away) })

			for _, moved := range []string{away, filepath.Join(away, "in")} {
				if stages := extract.StagesIn(moved); len(stages) > 0 {
					t.Errorf("%s has stayed with the moved files", stages[0].Stage)
				}
			}
		})
	}
}

func TestFolderIsTidiedBetweenUploads(t *testing.T) {
	eachTidying(t, func(w *world, tidy func()) {
		const again = "trip/a?id=1&sender=ann&size=1&offset=0"
		w.put(201, again, "a")
		if entries := must.Get(os.ReadDir(w.dir)); len(entries) != 1 {
			w.Errorf("the folder has %v", entries)
		}

		tidy()
		w.put(201, "b", "b")
		w.put(201, again, "a")
		w.expect(files{"trip/a": "a", "b": "b"}, 0)
	})
}

func skipOnWindows(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows moves no folder with an open file")
	}
}

func TestFolderIsTidiedDuringARequest(t *testing.T) {
	skipOnWindows(t)
	eachTidying(t, func(w *world, tidy func()) {
		half := strings.Repeat("0123456", 1e5)
		meanwhile := readerFunc(func([]byte) (int, error) {
			tidy()
			return 0, io.EOF
		})
		w.do(201, "PUT", "a", io.MultiReader(strings.NewReader(half), meanwhile, strings.NewReader(half)))
		w.expect(files{"a": half + half}, 0)
	})
}

func TestFolderIsTidiedBetweenPieces(t *testing.T) {
	skipOnWindows(t)
	eachTidying(t, func(w *world, tidy func()) {
		const at = "a?id=1&size=4&offset="
		w.put(202, at+"0", "01")
		tidy()
		if offset := w.put(409, at+"2", "23"); offset != "0" {
			w.Errorf("offset %s", offset)
		}
		w.put(201, at+"0", "0123")
		w.expect(files{"a": "0123"}, 0)
	})
}

func TestNameOfARemovedFolderMayBeAnothers(t *testing.T) {
	eachTidying(t, func(w *world, tidy func()) {
		w.put(201, "trip/a?sender=ann", "ann")
		tidy()
		w.put(201, "trip/a?sender=bob", "bob")
		w.put(201, "trip/b?sender=ann", "ann")
		must.Do(os.Remove(filepath.Join(w.dir, "trip (2)", "b")))
		w.put(201, "trip/c?sender=ann", "ann")
		w.expect(files{"trip/a": "bob", "trip (2)/c": "ann"}, 0)
	})
}

func TestFolderIsChosenAgain(t *testing.T) {
	bothWays(t, func(w *world) {
		const rest = "&size=3&offset=0&modified=1000"
		w.put(201, "trip/a?id=1&sender=ann"+rest, "one")
		w.crash()
		w.start()

		w.put(201, "trip/a?id=1&sender=ann"+rest, "") // a question suffices
		w.put(201, "trip/a?id=2&sender=ann"+rest, "one")
		w.put(201, "trip/a?id=2&sender=ann"+rest, "")
		w.expect(files{"trip/a": "one"}, 0)

		w.put(202, "trip/a?id=3&sender=bob"+rest, "")
		w.put(201, "trip/a?id=3&sender=bob"+rest, "one")
		w.put(201, "trip/a?id=4&sender=ann"+rest, "two")
		w.expect(files{"trip/a": "one", "trip/a (2)": "two", "trip (2)/a": "one"}, 0)
	})
}

func TestUploadOfRelease040Resumes(t *testing.T) {
	w := newWorld(t, nil)
	const at = "a?id=1&size=4&offset="
	w.put(202, at+"0", "01")
	w.crash()

	// That release kept the notes beside the parts, in a stage with a fixed name.
	old := filepath.Join(w.dir, outfile.StageName("inbox"))
	part := must.Get(filepath.Glob(filepath.Join(w.dir, "*", "*"+inbox.PartSuffix)))[0]
	note := must.Get(filepath.Glob(filepath.Join(w.home, "*", "*"+noteSuffix)))[0]
	must.Do(os.Rename(filepath.Dir(part), old))
	must.Do(os.Rename(note, filepath.Join(old, filepath.Base(note))))
	must.Do(os.WriteFile(filepath.Join(old, "link.json"), []byte("key"), 0o600))

	w.start()
	w.put(201, at+"2", "23")
	if entries := must.Get(os.ReadDir(w.dir)); len(entries) != 1 {
		t.Errorf("the folder has %v", entries)
	}
	if key := must.Get(w.receiver.inbox.Notes.ReadFile("link.json")); string(key) != "key" {
		t.Errorf("the record is %q", key)
	}
	w.expect(files{"a": "0123"}, 0)
}
