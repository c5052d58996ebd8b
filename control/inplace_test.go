//go:build unix

package control_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// overSocket returns a client of n through a Unix socket.
func overSocket(t *testing.T, n *node.Node) *control.Client {
	t.Helper()
	dir, err := os.MkdirTemp("", "") // short enough for a socket
	must.Succeed(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	l, err := control.Listen(dir)
	must.Succeed(t, err)
	srv := control.Server(control.New(n, control.Options{}))
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })
	c, err := control.Dial(t.Context(), dir)
	must.Succeed(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func lendOne(t *testing.T, c *control.Client, f *os.File) (control.Item, error) {
	pack := func(_ *tar.Writer, lend control.Lend) error { return lend(&tar.Header{Name: "."}, f) }
	return c.AddFiles(t.Context(), pack, control.AddOptions{InPlace: true}, nil, nil)
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must.Succeed(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestInPlaceAddOfManyFilesNeedsFewDescriptors(t *testing.T) {
	const files, descriptors = 1000, 300
	dir := t.TempDir()
	for i := range files {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), fmt.Append(nil, i), 0o600))
	}
	var limit syscall.Rlimit
	must.Succeed(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	must.Succeed(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptors, Max: limit.Max}))
	for name, c := range map[string]*control.Client{"socket": overSocket(t, newNode(t)), "local": newClient(t)} {
		root, err := c.AddFiles(t.Context(), func(_ *tar.Writer, lend control.Lend) error {
			for i := range files {
				f, err := os.Open(filepath.Join(dir, fmt.Sprint(i)))
				if err == nil {
					err = lend(&tar.Header{Name: fmt.Sprint(i)}, f)
				}
				if err != nil {
					return err
				}
			}
			return nil
		}, control.AddOptions{InPlace: true}, nil, nil)
		must.Succeed(t, err)
		if got, err := c.InPlace(t.Context(), root.Cid); err != nil || got.Files != files || len(got.Problems) > 0 {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestDaemonReadsOnlyWhatTheClientHasOpenForReading(t *testing.T) {
	n, mine, other := newNode(t), writeFile(t, "mine"), writeFile(t, "mine")
	c := overSocket(t, n)
	open := func(path string, flag int, name string) *os.File {
		fd, err := syscall.Open(path, flag|syscall.O_CLOEXEC, 0)
		must.Succeed(t, err)
		return os.NewFile(uintptr(fd), name)
	}
	for name, f := range map[string]*os.File{
		"another file's path": open(mine, syscall.O_RDONLY, other),
		"a missing path":      open(mine, syscall.O_RDONLY, other+"2"),
		"open for writing":    open(other, syscall.O_WRONLY, other),
		"a folder":            open(filepath.Dir(other), syscall.O_RDONLY, filepath.Dir(other)),
	} {
		if _, err := lendOne(t, c, f); err == nil || codeOf(err) == control.CodeUnreachable || n.Stats().InPlace != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The daemon's error must arrive although the client still has files to lend.
func TestInPlaceAddReportsTheDaemonsError(t *testing.T) {
	path := writeFile(t, "text")
	for name, c := range map[string]*control.Client{"socket": overSocket(t, newNode(t)), "local": newClient(t)} {
		_, err := c.AddFiles(t.Context(), func(_ *tar.Writer, lend control.Lend) error {
			for {
				f, err := os.Open(path)
				if err == nil {
					err = lend(&tar.Header{Name: "../outside"}, f)
				}
				if err != nil {
					return err
				}
			}
		}, control.AddOptions{InPlace: true}, nil, nil)
		if err == nil || !strings.Contains(err.Error(), "../outside") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNoPathIsReadOverTCP(t *testing.T) {
	n, path := newNode(t), writeFile(t, "secret")
	srv := httptest.NewServer(control.New(n, control.Options{}))
	defer srv.Close()
	f, err := os.Open(path)
	must.Succeed(t, err)
	defer f.Close()
	if _, err := lendOne(t, control.DialTCP(srv.Listener.Addr().String(), ""), f); codeOf(err) != control.CodeAuth || !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("the client: %v", err)
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must.Succeed(t, w.WriteHeader(&tar.Header{Name: "x", PAXRecords: map[string]string{"P2PNODE.path": path}}))
	must.Succeed(t, w.Close())
	for _, route := range []string{"loan", "add", "add?in-place=true", "add?in-place=true&loan=x"} {
		resp, err := http.Post(srv.URL+"/api/v1/"+route, "application/x-tar", bytes.NewReader(archive.Bytes()))
		must.Succeed(t, err)
		answer, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if !bytes.Contains(answer, []byte(`"type":"error"`)) || n.Stats().Pins > 0 {
			t.Errorf("%s: %s", route, answer)
		}
	}
}

func TestLentFileIsCopiedUnlessInPlace(t *testing.T) {
	n, path := newNode(t), writeFile(t, "text")
	c := overSocket(t, n)
	want, err := c.AddFile(t.Context(), strings.NewReader("text"), control.AddOptions{OnlyHash: true})
	must.Succeed(t, err)
	lend := func(f *os.File) (control.Item, error) {
		pack := func(_ *tar.Writer, lend control.Lend) error { return lend(&tar.Header{Name: "."}, f) }
		return c.AddFiles(t.Context(), pack, control.AddOptions{}, nil, nil)
	}
	f, err := os.Open(path)
	must.Succeed(t, err)
	if got, err := lend(f); err != nil || got.Cid != want.Cid || n.Stats().InPlace != nil {
		t.Errorf("%+v, %v", got, err)
	}
	r, w, err := os.Pipe()
	must.Succeed(t, err)
	defer w.Close()
	if _, err := lend(r); codeOf(err) != control.CodeUsage {
		t.Errorf("a pipe: %v", err)
	}
}
