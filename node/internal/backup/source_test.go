package backup_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/backup"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// openNode returns an offline node, since a Source and a Target consist of most of its parts.
func openNode(t *testing.T, dir string) *node.Node {
	n := must.Get(node.Open(t.Context(), node.Options{Repo: dir, Offline: true}))
	t.Cleanup(func() { must.Succeed(t, n.Close()) })
	return n
}

// source is a running repo.
type source struct {
	*node.Node
	t   *testing.T
	dir string
}

func newSource(t *testing.T) source {
	dir := t.TempDir()
	return source{openNode(t, dir), t, dir}
}

// pin adds a file of several leaves, of which the first holds the pin's name.
func (s source) pin(name string) cid.Cid {
	o := node.AddOptions{Name: name, Profile: build.V1_2025}
	o.Profile.ChunkSize = 1024
	return must.Get(s.Add(s.t.Context(), strings.NewReader(name+strings.Repeat(name[:1], 2500)), o)).Cid
}

// stream is the files of a tar.
type stream []file

type file struct{ name, data string }

// stream backs up the repo, which may be damaged.
func (s source) stream(have ...backup.Segment) (files stream) {
	var saved []node.SavedSegment
	for _, segment := range have {
		saved = append(saved, node.SavedSegment(segment))
	}
	var buf bytes.Buffer
	if err := s.Backup(s.t.Context(), &buf, saved); !errors.Is(err, backup.ErrDamaged) {
		must.Succeed(s.t, err)
	}
	for in := tar.NewReader(&buf); ; {
		h, err := in.Next()
		if err == io.EOF {
			return files
		}
		must.Succeed(s.t, err)
		files = append(files, file{h.Name, string(must.Get(io.ReadAll(in)))})
	}
}

// with returns a copy in which a file is replaced, or added before the last.
func (s stream) with(name, data string) stream {
	if i := slices.IndexFunc(s, func(f file) bool { return f.name == name }); i >= 0 {
		return slices.Replace(slices.Clone(s), i, i+1, file{name, data})
	}
	return slices.Insert(slices.Clone(s), len(s)-1, file{name, data})
}

func (s stream) tar() []byte {
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, f := range s {
		_ = w.WriteHeader(&tar.Header{Name: f.name, Size: int64(len(f.data))}) // the write fails too
		must.Get(io.WriteString(w, f.data))
	}
	return must.Get(&buf, w.Close()).Bytes()
}

func take(dir string, archive []byte) (backup.Result, error) {
	return must.Get(backup.Open(dir)).Take(bytes.NewReader(archive))
}

// decay damages the first leaf of a pin in a repo or backup, and keeps the segment's time.
func decay(t *testing.T, dir, name string) {
	path := filepath.Join(dir, "blocks", "segments", "00000001.car")
	modified, f := must.Get(os.Stat(path)).ModTime(), must.Get(os.OpenFile(path, os.O_RDWR, 0))
	must.Get(f.WriteAt([]byte{0}, int64(bytes.Index(must.Get(io.ReadAll(f)), []byte(name)))))
	must.Succeed(t, f.Close(), os.Chtimes(path, modified, modified))
}

func filesIn(t *testing.T, dir string) map[string]string {
	files := make(map[string]string)
	must.Succeed(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[name] = string(must.Get(fs.ReadFile(os.DirFS(dir), name)))
		}
		return err
	}))
	return files
}

// pinsOf returns the pins by name, and fails unless each has all its blocks.
func pinsOf(t *testing.T, n *node.Node) map[string]node.Pin {
	t.Helper()
	pins := make(map[string]node.Pin)
	for p, listErr := range n.Pins(t.Context()) {
		_, err := unixfs.Fetch(t.Context(), n.Local(), p.Cid, unixfs.FetchOptions{})
		must.Succeed(t, listErr, err)
		pins[p.Name] = p
	}
	return pins
}

// wantRestored fails unless a backup holds exactly the pins with these sorted names.
func wantRestored(t *testing.T, dir string, want ...string) {
	t.Helper()
	n := openNode(t, "")
	res, err := n.Restore(t.Context(), []string{dir}, node.RestoreOptions{})
	if got := slices.Sorted(maps.Keys(pinsOf(t, n))); err != nil || res.Incomplete > 0 || !slices.Equal(got, want) {
		t.Errorf("restored %v, want %v: %+v, %v", got, want, res, err)
	}
}
