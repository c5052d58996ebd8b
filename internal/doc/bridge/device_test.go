package bridge_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

type object = map[string]any

const token = "secret"

type Note struct {
	Body, Fixed app.Text
	Count       app.Counter
	Ratio       float64
	Files       app.List[app.Blob]
}

// A device is an app with one note, and the server of its pages.
type device struct {
	t       *testing.T
	app     *app.App
	doc     *app.Doc[Note]
	url     string
	handler atomic.Pointer[app.Handler]

	mu      sync.Mutex
	sockets []*faultyConn
}

// newDevice joins the note of another device, or creates one for nil.
func newDevice(t *testing.T, inviter *device) *device {
	ctx := t.Context()
	d := &device{t: t, app: must.Get(app.Open(ctx, "", app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true}))}
	t.Cleanup(func() { d.app.Close() })
	if inviter == nil {
		d.doc = must.Get(app.Create[Note](ctx, d.app, "note"))
	} else {
		d.doc = must.Get(app.Join[Note](ctx, d.app, must.Get(inviter.doc.Invite(ctx, app.Write)), "note"))
	}
	d.restart()
	t.Cleanup(func() { d.handler.Load().Close() })

	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { d.handler.Load().ServeHTTP(w, r) }))
	server.Listener = faultyListener{server.Listener}
	server.Config.ConnState = func(c net.Conn, state http.ConnState) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if state == http.StateHijacked {
			d.sockets = append(d.sockets, c.(*faultyConn))
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	d.url = server.URL
	return d
}

// restart replaces the handler, and so forgets all that a process has in memory about its pages.
func (d *device) restart() {
	if old := d.handler.Load(); old != nil {
		old.Close()
	}
	d.handler.Store(app.NewHandler(app.HandlerOptions[Note]{
		Token: token,
		Files: os.DirFS("testdata/page"),
		Open: func(ctx context.Context, name string) (*app.Doc[Note], error) {
			return app.Load[Note](ctx, d.app, name)
		},
		Texts: []string{"Body"},
		Edits: map[string]app.PageEdit[Note]{"add": app.EditOf(func(n *Note, by app.Counter) error {
			if by < 0 {
				return errors.New("negative")
			}
			n.Count += by
			return nil
		})},
		Attach:            func(n *Note, file app.Blob, _ json.RawMessage) error { n.Files.Append(file); return nil },
		AttachmentSizeMax: 100,
		Calls:             map[string]app.Call{"double": app.CallOf(func(_ context.Context, n int) (int, error) { return 2 * n, nil })},
		Feeds: map[string]app.Feed{"note": app.FeedOf(func(ctx context.Context, _ struct{}) iter.Seq2[app.Snapshot[Note], error] {
			return d.doc.Watch(ctx)
		})},
		Explain: func(err error) string {
			if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge || errors.Is(err, app.ErrUnknown) {
				return "explained: " + err.Error()
			}
			return err.Error()
		},
	}))
}

func (d *device) read() Note { return must.Get(d.doc.Read(d.t.Context())).Value }

func (d *device) splice(pos, count int, text string) {
	must.Get(d.doc.Update(d.t.Context(), func(n *Note) error { return n.Body.Splice(app.UTF16, pos, count, text) }))
}

func (d *device) replace(text string) { d.splice(0, d.read().Body.End().UTF16, text) }

// mute loses all answers on the pages' present connections, while their requests still arrive.
func (d *device) mute() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.sockets {
		c.mute.Store(true)
	}
}

// cut ends the pages' present connections.
func (d *device) cut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.sockets {
		c.Close()
	}
	d.sockets = nil
}

type faultyListener struct{ net.Listener }

func (l faultyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &faultyConn{Conn: c}, err
}

type faultyConn struct {
	net.Conn
	mute atomic.Bool
}

func (c *faultyConn) Write(p []byte) (int, error) {
	if c.mute.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// cutMuted ends only the connections that lose their answers.
func (d *device) cutMuted() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.sockets {
		if c.mute.Load() {
			c.Close()
		}
	}
}
