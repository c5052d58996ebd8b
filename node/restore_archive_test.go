package node_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func fileWith(t *testing.T, data []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "archive")
	must.Succeed(t, os.WriteFile(name, data, 0o600))
	return name
}

func gzipped(t *testing.T, data []byte) []byte {
	t.Helper()
	var buf bytes.Buffer
	w := gzip.NewWriter(&buf)
	_, err := w.Write(data)
	must.Succeed(t, err, w.Close())
	return buf.Bytes()
}

func TestRestoreEachForm(t *testing.T) {
	b := newBackedUp(t)
	var id string
	b.with(t, func(n *node.Node) { writeDoc(t, n, "notes", 3); id = n.ID().String() })
	must.Succeed(t, os.WriteFile(filepath.Join(b.repo, "config.toml"), []byte("# mine\n"), 0o600))
	b.run(t, nil)
	stream, _ := streamOf(t, b.repo)
	var packed bytes.Buffer // of the folder above the backup
	above := t.TempDir()
	w := tar.NewWriter(&packed)
	must.Succeed(t, os.CopyFS(filepath.Join(above, "saved"), os.DirFS(b.backup)), w.AddFS(os.DirFS(above)), w.Close())
	for form, path := range map[string]string{
		"folder": b.backup, "tar": fileWith(t, stream), "tar.gz": fileWith(t, gzipped(t, stream)), "packed folder": fileWith(t, packed.Bytes()),
	} {
		t.Run(form, func(t *testing.T) {
			dir := t.TempDir()
			n := mustOpen(t, dir)
			res, err := n.Restore(t.Context(), []string{path}, node.RestoreOptions{Key: true, Settings: true})
			if err != nil || !res.PinsKnown || res.Pins != 1 || res.Docs != 1 || res.BadBytes+int64(res.Private) > 0 {
				t.Fatalf("got %+v, %v", res, err)
			}
			must.Succeed(t, n.Close())
			n = mustOpen(t, dir)
			defer n.Close()
			settings, err := os.ReadFile(filepath.Join(dir, "config.toml"))
			if err != nil || string(settings) != "# mine\n" || n.ID().String() != id || pinsOf(t, n)[b.root].Name != "photos" {
				t.Errorf("settings, key or name are not the old ones: %v", err)
			}
			d, err := docs(t, n).Open(t.Context(), "notes")
			must.Succeed(t, err)
			eventually(t, d, `{"key":"notes2"}`)
			if left, _ := filepath.Glob(filepath.Join(dir, "p2pnode-*")); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

func TestRestoreMergesDocuments(t *testing.T) {
	b := backedUp{repo: t.TempDir(), backup: t.TempDir()}
	b.with(t, func(n *node.Node) { writeDoc(t, n, "notes", 1) })
	n := offline(t)
	own := writeDoc(t, n, "notes", 2)
	restore := func() {
		if res, err := n.Restore(t.Context(), []string{b.repo}, node.RestoreOptions{}); err != nil || res.Docs != 1 {
			t.Fatalf("got %+v, %v", res, err)
		}
	}
	restore()
	b.with(t, func(old *node.Node) {
		d := docs(t, old).Docs()[0]
		for i := range 20 {
			_, err := d.Update(t.Context(), func(tx *crdt.Tx) error { tx.Set("more", int64(i)); return nil })
			must.Succeed(t, err)
		}
		_, err := d.Compact(t.Context())
		if commits, _ := d.Len(t.Context()); err != nil || commits > 20 {
			t.Fatalf("%d commits after compaction: %v", commits, err)
		}
	})
	restore()
	list := docs(t, n).Docs()
	if len(list) != 2 || list[0].ID() != own.ID() {
		t.Fatalf("%d documents, or the name has changed hands", len(list))
	}
	eventually(t, own, `{"key":"notes1"}`)
	eventually(t, list[1], `{"key":"notes0","more":19}`)
}

func TestRestoreFindsNothing(t *testing.T) {
	var escapes bytes.Buffer
	outside := t.TempDir()
	w := tar.NewWriter(&escapes)
	for _, name := range []string{"../../key", filepath.ToSlash(outside) + "/key", "state/..", "notes.txt"} {
		must.Succeed(t, w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg}))
	}
	must.Succeed(t, w.WriteHeader(&tar.Header{Name: "state", Typeflag: tar.TypeSymlink, Linkname: outside}), w.Close())
	empty := t.TempDir()
	must.Succeed(t, mustOpen(t, empty).Close())
	n := offline(t)
	for name, path := range map[string]string{
		"empty file": fileWith(t, nil), "text": fileWith(t, []byte("hello")), "gzip": fileWith(t, gzipped(t, []byte("hello"))),
		"other tar": fileWith(t, escapes.Bytes()), "empty repo": empty,
	} {
		if _, err := n.Restore(t.Context(), []string{path}, node.RestoreOptions{}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if files, _ := os.ReadDir(outside); len(files) > 0 {
		t.Error("the tar has written outside")
	}
}

func TestRestoreWithoutAudience(t *testing.T) {
	b := newBackedUp(t)
	expect := func(path string, wantErr error, name string, private bool) {
		t.Helper()
		n := offline(t)
		_, err := n.Restore(t.Context(), []string{path}, node.RestoreOptions{})
		if pins := pinsOf(t, n); !errors.Is(err, wantErr) || len(pins) != 1 || pins[b.root].Name != name || pins[b.root].Private != private {
			t.Errorf("got %+v, %v", pins, err)
		}
	}
	stream, ends := streamOf(t, b.repo)
	expect(fileWith(t, stream[:ends[3]]), node.ErrArchiveDamaged, "restored", true) // after the segment

	for _, manifest := range must.Get(filepath.Glob(filepath.Join(b.repo, "state", "MANIFEST-*"))) {
		must.Succeed(t, os.WriteFile(manifest, []byte("rust and more rust"), 0o600))
	}
	expect(b.repo, nil, "photos", false) // the mark proves that the tables hold all
	must.Succeed(t, os.Remove(filepath.Join(b.repo, "state.mark")))
	expect(b.repo, nil, "photos", true)

	table := filepath.Join(b.backup, "state", filesWith(t, b.backup, "photos")[0])
	data, err := os.ReadFile(table)
	must.Succeed(t, err, os.WriteFile(table, bytes.Replace(data, []byte(`"count"`), []byte(`"mount"`), 1), 0o600))
	expect(b.backup, nil, "photos", true)
}
