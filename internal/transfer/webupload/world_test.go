package webupload

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
)

const (
	sizeMax  = 4 << 20
	filesMax = 20
)

// world is a receiver, and perhaps its host.
type world struct {
	*testing.T
	dir      string
	home     string // of the notes
	receiver *Receiver
	host     *Host
	crash    func()
}

func newWorld(t *testing.T, host *Host) *world {
	w := &world{T: t, dir: filepath.Join(t.TempDir(), "in"), home: t.TempDir(), host: host}
	w.start()
	t.Cleanup(func() { w.crash() })
	return w
}

func (w *world) start() {
	in := must.Get(inbox.Open(w.dir, w.home))
	w.receiver = must.Get(NewReceiver(in, Options{Key: "key", Expires: time.Now().Add(24 * time.Hour), SizeMax: sizeMax, FilesMax: filesMax, Report: func(Event) {}}))
	near, far := net.Pipe()
	w.crash = func() { near.Close(); in.Close() }
	if w.host != nil {
		ready := make(chan struct{})
		go w.host.Carry("key", far)
		go w.receiver.ServeTunnel(w.Context(), near, func() { close(ready) })
		<-ready
	}
}

// bothWays runs a test in virtual time, without a host and with one.
func bothWays(t *testing.T, f func(*world)) {
	for name, host := range map[string]*Host{"local": nil, "hosted": NewHost()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f(newWorld(t, host))
				time.Sleep(2 * stallMax) // for the connections to end
			})
		})
	}
}

// oneConn is a listener with a single client.
type oneConn struct{ conn net.Conn }

func (l *oneConn) Accept() (net.Conn, error) {
	conn := l.conn
	if l.conn = nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}
func (*oneConn) Close() error   { return nil }
func (*oneConn) Addr() net.Addr { return new(net.UnixAddr) }

// do sends a request on a new connection, and expects a status.
func (w *world) do(status int, method, path string, body io.Reader) (text, offset string) {
	w.Helper()
	handler := w.receiver.Handler
	if w.host != nil {
		handler = w.host
	}
	near, far := net.Pipe()
	defer near.Close()
	go http.Serve(&oneConn{far}, handler)
	r := must.Get(http.NewRequest(method, "http://files.test/r/key/"+path, body))
	r.Header.Set("Content-Type", formType)
	go r.Write(near)
	response := must.Get(http.ReadResponse(bufio.NewReader(near), r))
	text = string(must.Get(io.ReadAll(response.Body)))
	if response.StatusCode != status || strings.Contains(text, w.dir) {
		w.Errorf("%s %s: status %d, want %d: %s", method, path, response.StatusCode, status, text)
	}
	return text, response.Header.Get(offsetHeader)
}

func (w *world) put(status int, path, body string) (offset string) {
	w.Helper()
	_, offset = w.do(status, "PUT", path, strings.NewReader(body))
	return offset
}

// files are contents by path.
type files map[string]string

// read returns the files in and beside the folder, and how many parts its stage has.
func (w *world) read() (found files, parts int) {
	found = make(files)
	must.Do(filepath.Walk(filepath.Dir(w.dir), func(at string, info fs.FileInfo, err error) error {
		switch {
		case err != nil || !info.Mode().IsRegular():
		case outfile.IsStage(filepath.Base(filepath.Dir(at))):
			parts += strings.Count(info.Name(), inbox.PartSuffix)
		case info.Mode()&0o111 != 0:
			w.Errorf("%s is executable", at)
		default:
			found[filepath.ToSlash(must.Get(filepath.Rel(w.dir, at)))] = string(must.Get(os.ReadFile(at)))
		}
		return err
	}))
	return found, parts
}

func (w *world) expect(want files, wantParts int) {
	w.Helper()
	if got, parts := w.read(); !maps.Equal(got, want) || parts != wantParts {
		w.Errorf("%.20q and %d parts, want %.20q and %d", got, parts, want, wantParts)
	}
}

const (
	formType = "multipart/form-data; boundary=b"
	formEnd  = "--b--\r\n"
)

func formFile(name, content string) string {
	return fmt.Sprintf("--b\r\nContent-Disposition: form-data; name=file; filename=\"%s\"\r\n\r\n%s\r\n", name, content)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// repeating gives a start, and then a text after each pause, without end.
func repeating(start, text string, pause time.Duration) io.Reader {
	return io.MultiReader(strings.NewReader(start), readerFunc(func(p []byte) (int, error) {
		time.Sleep(pause)
		return copy(p, text), nil
	}))
}

func stalling(start string) io.Reader { return repeating(start, "x", 2*stallMax) }
