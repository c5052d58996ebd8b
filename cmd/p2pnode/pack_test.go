package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/infile"
	"github.com/p2pnode/p2pnode/node"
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
	var archive, stderr bytes.Buffer
	w := tar.NewWriter(&removing{&archive, func() {
		if err := errors.Join(os.Remove(filepath.Join(dir, names[1])), os.Truncate(filepath.Join(dir, names[2]), 4)); err != nil {
			t.Error(err)
		}
	}})
	started := time.Now().Add(time.Minute)
	if !old {
		started = started.Add(-time.Hour)
	}
	p := &packer{app: &app{stderr: &stderr, started: started}, meter: &meter{}}
	if err := errors.Join(p.pack(t.Context(), w, dir), w.Close()); err != nil {
		t.Fatal(err)
	}
	if got, vanished := p.out(); vanished != old || !slices.Equal(got, []string{filepath.Join(dir, names[1])}) {
		t.Errorf("left out %v; %s", got, stderr.String())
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
		p := &packer{app: &app{stderr: io.Discard}, meter: &meter{}}
		err := p.pack(t.Context(), w, filepath.Dir(name))
		if what == "appended" {
			if err != nil || !bytes.HasSuffix(archive.Bytes(), old) {
				t.Errorf("%s: %d bytes, %v", what, archive.Len(), err)
			}
		} else if !errors.Is(err, infile.ErrChanged) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// rewriting is a server that has a file rewritten when the first bytes of an upload have arrived.
type rewriting struct {
	http.Handler
	rewrite func()
}

func (h rewriting) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := bufio.NewReader(r.Body)
	if _, err := body.Peek(1); err == nil {
		h.rewrite()
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(body)
	h.Handler.ServeHTTP(w, r)
}

// A rewritten file is neither pinned nor shared, however it is named.
func TestAddOfRewrittenFileKeepsNothing(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	name := filepath.Join(t.TempDir(), "film")
	version := byte(0)
	save := func() {
		version++
		if err := os.WriteFile(name, bytes.Repeat([]byte{version}, 8*copySize), 0o600); err != nil {
			t.Error(err)
		}
	}
	save()
	t.Setenv(repoVar, t.TempDir())
	for _, arg := range []string{name, filepath.Dir(name), "-"} {
		for _, share := range []*control.ShareOptions{nil, {}} {
			stdin, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			b := &backend{Client: control.Local(rewriting{control.New(n, control.Options{}), save})}
			a := &app{stdin: stdin, stdout: io.Discard, stderr: io.Discard}
			_, _, err = a.add(t.Context(), b, arg, addOptions{AddOptions: control.AddOptions{Share: share}})
			if closed := errors.Join(b.Client.Close(), stdin.Close()); closed != nil || !errors.Is(err, infile.ErrChanged) {
				t.Errorf("%s: %v, %v", arg, err, closed)
			}
		}
	}
	c := control.Local(control.New(n, control.Options{}))
	defer c.Close()
	for p := range c.Pins(t.Context()) {
		t.Errorf("pinned %v", p)
	}
	for s := range c.Shares(t.Context()) {
		t.Errorf("shared %v", s)
	}
}
