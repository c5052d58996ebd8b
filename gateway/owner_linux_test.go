package gateway_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/gateway"
)

// privateGateway returns a gateway, and the path of a file that only its owner gets.
func privateGateway(t *testing.T, o gateway.Options) (http.Handler, string) {
	d := newDAG(t)
	path := "/ipfs/" + d.block([]byte("private"), cid.Raw).String()
	h, err := gateway.New(always(missing("no peers")), ownersOnly{d.memory()}, o)
	if err != nil {
		t.Fatal(err)
	}
	return h, path
}

// clientOfUser returns a client whose sockets belong to a user.
func clientOfUser(uid int) *http.Client {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		c.Control(func(fd uintptr) { err = syscall.Fchown(int(fd), uid, -1) })
		return err
	}}
	return &http.Client{Transport: &http.Transport{DialContext: d.DialContext}}
}

func TestOwnerIsTheSocketsUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make another user's socket")
	}
	const self, proxy = 0, 33
	for name, c := range map[string]struct {
		options      gateway.Options
		user, status int
	}{
		"owner":       {gateway.Options{}, self, 200},
		"bare proxy":  {gateway.Options{}, proxy, 504},
		"listed":      {gateway.Options{Owners: []int{proxy}}, proxy, 200},
		"not listed":  {gateway.Options{Owners: []int{proxy}}, self, 504},
		"public only": {gateway.Options{PublicOnly: true}, self, 504},
	} {
		h, path := privateGateway(t, c.options)
		for _, server := range []*http.Server{gateway.Server(h), {Handler: h}} {
			s := httptest.NewUnstartedServer(nil)
			s.Config = server
			s.Start()
			res, err := clientOfUser(c.user).Get(s.URL + path)
			if err != nil {
				t.Fatal(err)
			}
			res.Body.Close()
			s.Close()
			if res.StatusCode != c.status {
				t.Errorf("%s: status %d, want %d", name, res.StatusCode, c.status)
			}
		}
	}
}

func TestFailedLookupIsLoggedOncePerConnection(t *testing.T) {
	var log strings.Builder
	h, path := privateGateway(t, gateway.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, loopbackConn().RemoteAddr())
	ctx = gateway.Server(h).ConnContext(ctx, nil)
	for range 2 {
		r := loopbackRequest(path, "127.0.0.1").WithContext(ctx)
		r.RemoteAddr = "127.0.0.1:1"
		if w := respond(h, r); w.Code != http.StatusGatewayTimeout {
			t.Errorf("a client without a socket gets status %d", w.Code)
		}
	}
	if strings.Count(log.String(), "level=WARN") != 1 {
		t.Errorf("want one warning, got:\n%s", &log)
	}
}
