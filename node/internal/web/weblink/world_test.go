package weblink_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const origin = "https://files.test"

func noise(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

// world is a network of nodes in virtual time.
type world struct {
	*testing.T
	fabric *fabric.Fabric
	count  byte
}

func inWorld(t *testing.T, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, fabric: fabric.New(fabric.Options{Latency: func(_, _ netip.Addr) time.Duration { return 5 * time.Millisecond }})}
		t.Cleanup(func() { w.fabric.Close() })
		f(w)
	})
}

type machine struct {
	*node.Node
	w       *world
	host    host.Host
	options node.Options
	addr    netip.Addr
	handler http.Handler

	modified time.Time // of the files that it shares
}

func (w *world) machine(o node.Options) *machine {
	w.count++
	m := &machine{w: w, options: o, addr: netip.AddrFrom4([4]byte{20, w.count, 0, 1})}
	m.start()
	w.Cleanup(func() { m.Close() })
	return m
}

func (m *machine) start() {
	o := m.options
	o.NoMDNS, o.Listen = true, []string{m.w.fabric.Listen(netip.AddrPortFrom(m.addr, 4101))}
	o.Libp2p = []libp2p.Option{m.w.fabric.NIC(m.addr, fabric.Line{}).Transport(), libp2p.DisableIdentifyAddressDiscovery(),
		libp2p.WithFxOption(fx.Invoke(func(h host.Host) { m.host = h }))}
	m.Node = must.Get(node.Open(m.w.Context(), o))
	m.handler = adapter.Of(m.Node).LocalLinks()
}

func (m *machine) hostFor(senders ...peer.ID) *machine {
	m.handler = adapter.Of(m.Node).HostLinks(origin, senders, 0)
	return m
}

// files are contents by path. The path "" is a single file, one with a final slash a folder, and "-> TARGET" is a symlink.
type files map[string]string

func (m *machine) share(o node.ShareOptions, content files) (ticket string) {
	a := m.NewAdd(node.AddOptions{Share: &o, Ticket: func(text string) { ticket = text }})
	for path, data := range content {
		if target, symlink := strings.CutPrefix(data, "-> "); symlink {
			must.Get(a.Symlink(m.w.Context(), path, target, time.Time{}))
		} else if folder, isFolder := strings.CutSuffix(path, "/"); isFolder {
			must.Do(a.Dir(folder, 0, m.modified))
		} else {
			must.Get(a.File(m.w.Context(), path, strings.NewReader(data), 0, m.modified))
		}
	}
	must.Get(a.Commit(m.w.Context(), nil))
	return ticket
}

// link makes a link that server serves, which may be m itself.
func (m *machine) link(server *machine, ticket string) string {
	if server == m {
		return must.Get(adapter.Of(m.Node).AddLocalLink(m.w.Context(), ticket, 1))
	}
	return must.Get(adapter.Of(m.Node).AddHostedLink(m.w.Context(), ticket, server.Addrs()[0]))
}

// bothWays runs a test with the sender as server, and with a host.
func bothWays(t *testing.T, f func(w *world, sender, server *machine)) {
	for _, hosted := range []bool{false, true} {
		t.Run(fmt.Sprint("hosted=", hosted), func(t *testing.T) {
			inWorld(t, func(w *world) {
				sender := w.machine(node.Options{})
				server := sender
				if hosted {
					server = w.machine(node.Options{}).hostFor(sender.ID())
				}
				f(w, sender, server)
			})
		})
	}
}

// get expects a status. headers are names and values in turn.
func (m *machine) get(status int, url string, headers ...string) *httptest.ResponseRecorder {
	m.w.Helper()
	r, answer := httptest.NewRequest(http.MethodGet, url, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	m.handler.ServeHTTP(answer, r)
	h := answer.Header()
	if answer.Code != status || status >= 400 && h.Get("Content-Disposition") != "" || h.Get("Referrer-Policy") != "no-referrer" ||
		h.Get("X-Accel-Buffering") != "no" ||
		h.Get("X-Content-Type-Options") != "nosniff" || !strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox ") {
		m.w.Fatalf("%s %q: status %d, want %d; %v", url, headers, answer.Code, status, h)
	}
	return answer
}

func (m *machine) do(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	m.handler.ServeHTTP(answer, r)
	return answer.Result(), nil
}

// href returns the first address on a page that contains a text, or "".
func (m *machine) href(page, text string, headers ...string) string {
	m.w.Helper()
	found := regexp.MustCompile(`href="([^"]*` + regexp.QuoteMeta(text) + `[^"]*)"`).FindStringSubmatch(m.get(200, page, headers...).Body.String())
	if found == nil {
		return ""
	}
	return found[1]
}

func (m *machine) expect(body string, status int, url string, headers ...string) {
	m.w.Helper()
	if got := m.get(status, url, headers...).Body.String(); got != body {
		m.w.Errorf("%s %q: %d bytes differ from the %d wanted", url, headers, len(got), len(body))
	}
}

// interrupted is a client that does something else after its first bytes.
type interrupted struct {
	*httptest.ResponseRecorder
	meanwhile func()
}

func (i interrupted) Write(p []byte) (int, error) {
	if i.Body.Len() == 0 {
		i.meanwhile()
	}
	return i.ResponseRecorder.Write(p)
}

func (m *machine) getDuring(url string, meanwhile func()) string {
	answer := interrupted{httptest.NewRecorder(), meanwhile}
	m.handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, url, nil))
	return answer.Body.String()
}
