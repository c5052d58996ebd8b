package rpc

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func (f *fixture) statusWith(method string, headers ...string) (int, http.Header) {
	f.t.Helper()
	r := f.request("version")
	r.Method = method
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		f.t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode, resp.Header
}

func TestOnlyAllowedPagesMayCall(t *testing.T) {
	const app = "https://app.example"
	f := serve(t, openNode(t, node.Options{Offline: true}), Options{Origins: []string{app}})
	for _, c := range []struct {
		want    int
		method  string
		headers []string
	}{
		{200, "POST", nil},
		{405, "GET", nil},
		{405, "PUT", nil},
		{204, "OPTIONS", []string{"Origin", app}},
		{200, "POST", []string{"Origin", app, "Referer", app + "/page"}},
		{200, "POST", []string{"Origin", f.url, "User-Agent", "Mozilla/5.0"}},
		{200, "POST", []string{"Origin", "chrome-extension://nibjojkomfdiaoajekhjakgkdhaomnch"}},
		{200, "POST", []string{"User-Agent", "Mozilla/5.0 Electron/30"}},
		{403, "POST", []string{"User-Agent", "Mozilla/5.0"}},
		{403, "POST", []string{"Origin", "null"}},
		{403, "POST", []string{"Origin", "http://localhost:1"}},
		{403, "POST", []string{"Origin", app + ".other.example"}},
		{403, "POST", []string{"Referer", "https://other.example/"}},
		{403, "POST", []string{"Origin", "https://other.example", "Referer", app}},
	} {
		if got, _ := f.statusWith(c.method, c.headers...); got != c.want {
			t.Errorf("%s with %q: status %d, want %d", c.method, c.headers, got, c.want)
		}
	}
	for origin, want := range map[string]string{app: app, "https://other.example": ""} {
		if _, h := f.statusWith("OPTIONS", "Origin", origin); h.Get("Access-Control-Allow-Origin") != want {
			t.Errorf("a preflight from %s allows %q, want %q", origin, h.Get("Access-Control-Allow-Origin"), want)
		}
	}
}

func TestCredentials(t *testing.T) {
	var o Options
	for _, text := range []string{"bearer:token", "basic:ann:pass:word", "basic:Ym9iOnB3"} {
		c, err := ParseCredential(text)
		if err != nil {
			t.Fatal(err)
		}
		o.Credentials = append(o.Credentials, c)
	}
	f := serve(t, openNode(t, node.Options{Offline: true}), o)
	for header, want := range map[string]int{
		"Bearer token": 200, "bearer token": 200, "Basic YW5uOnBhc3M6d29yZA==": 200, "Basic Ym9iOnB3": 200,
		"": 403, "Bearer": 403, "Bearer Token": 403, "Bearer token2": 403, "Basic token": 403, "token": 403,
	} {
		if got, _ := f.statusWith("POST", "Authorization", header); got != want {
			t.Errorf("Authorization %q: status %d, want %d", header, got, want)
		}
	}
	for _, text := range []string{"", "token", "bearer:", "bearer: ", "basic:", "basic:ann", "basic:ann:", "digest:a:b"} {
		if _, err := ParseCredential(text); err == nil {
			t.Errorf("%q is taken for a credential", text)
		}
	}
}

func TestUnixSocket(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the path of a test's folder may be too long for a socket")
	}
	path := filepath.Join(t.TempDir(), "s")
	stale, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	stale.(*net.UnixListener).SetUnlinkOnClose(false)
	stale.Close()
	l, err := Listen("unix:" + path)
	if err != nil || !IsLocal(l.Addr()) {
		t.Fatalf("listen after a crash: %v", err)
	}
	s := NewServer(openNode(t, node.Options{Offline: true}), l.Addr(), Options{})
	go s.Serve(l)
	defer s.Close()
	if _, err := Listen("unix:" + path); err == nil {
		t.Error("a second listener has taken the socket")
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", path) }
	resp, err := (&http.Client{Transport: &http.Transport{DialContext: dial}}).Post("http://ipfs/api/v0/id", "", nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("id: %v, %v", resp, err)
	}
	resp.Body.Close()
}
