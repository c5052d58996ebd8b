package files

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/node"
)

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
		if err := os.WriteFile(name, bytes.Repeat([]byte{version}, 8*env.CopySize), 0o600); err != nil {
			t.Error(err)
		}
	}
	save()
	t.Setenv(env.RepoVar, t.TempDir())
	for _, arg := range []string{name, filepath.Dir(name), "-"} {
		for _, share := range []*control.ShareOptions{nil, {}} {
			stdin, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			b := &env.Backend{Client: control.Local(rewriting{control.New(n, control.Options{}), save})}
			a := &app{&env.Env{Stdin: stdin, Stdout: io.Discard, Stderr: io.Discard}}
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
