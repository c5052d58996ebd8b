package control_test

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
)

// What the sender cannot read is the sender's error, and nothing is kept.
func TestAddFailsWithItsSource(t *testing.T) {
	c := newClient(t)
	broken := errors.New("disk on fire")
	_, err := c.AddFile(t.Context(), io.MultiReader(strings.NewReader(strings.Repeat("x", 5<<20)), failing{broken}), control.AddOptions{})
	if !errors.Is(err, broken) {
		t.Fatalf("got %v", err)
	}
	for p := range c.Pins(t.Context()) {
		t.Errorf("pinned %s", p.Cid)
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// A server that fails while the client still sends gets its error through.
func TestErrorArrivesDuringUpload(t *testing.T) {
	c := newClient(t)
	pack := func(w *tar.Writer) error {
		if err := w.WriteHeader(&tar.Header{Name: "other", Typeflag: tar.TypeLink, Linkname: "missing"}); err != nil {
			return err
		}
		if err := w.WriteHeader(&tar.Header{Name: "endless", Typeflag: tar.TypeReg, Size: 1 << 40}); err != nil {
			return err
		}
		_, err := io.Copy(w, endless{})
		return err
	}
	_, err := c.AddTree(t.Context(), pack, control.AddOptions{}, nil)
	if codeOf(err) != control.CodeUsage || !strings.Contains(err.Error(), "missing") {
		t.Fatalf("got %v", err)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestCallerGivesUp(t *testing.T) {
	c := newClient(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	enough := errors.New("had enough")
	started := make(chan struct{})
	go func() {
		<-started
		cancel(enough)
	}()
	_, err := c.AddFile(ctx, io.MultiReader(&telling{started: started}, endless{}), control.AddOptions{})
	if !errors.Is(err, enough) {
		t.Fatalf("got %v", err)
	}
}

// telling closes a channel at its first read.
type telling struct{ started chan struct{} }

func (r *telling) Read(p []byte) (int, error) {
	if r.started != nil {
		close(r.started)
		r.started = nil
	}
	return 0, io.EOF
}
