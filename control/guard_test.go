package control_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

func request(t *testing.T, h http.Handler, change func(*http.Request)) *http.Response {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/id", nil)
	change(r)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

func TestStrangersAreRefused(t *testing.T) {
	h := control.New(newNode(t), control.Options{Token: "secret"})
	allow := func(r *http.Request) { r.Header.Set("Authorization", "Bearer secret") }
	for _, test := range []struct {
		what   string
		status int
		change func(*http.Request)
	}{
		{"the owner", 200, func(*http.Request) {}},
		{"IPv4", 200, func(r *http.Request) { r.Host = "127.0.0.1:5101" }},
		{"IPv6", 200, func(r *http.Request) { r.Host = "[::1]:5101" }},
		{"another loopback address", 200, func(r *http.Request) { r.Host = "127.0.0.2:5101" }},
		{"capitals", 200, func(r *http.Request) { r.Host = "LOCALHOST:5101" }},
		{"scheme in another case", 200, func(r *http.Request) { r.Header.Set("Authorization", "bEARER  secret") }},
		{"another address", 403, func(r *http.Request) { r.Host = "192.0.2.1:5101" }},
		{"own page", 200, func(r *http.Request) { r.Host = "localhost:1"; r.Header.Set("Origin", "http://localhost:1") }},
		{"no token", 401, func(r *http.Request) { r.Header.Del("Authorization") }},
		{"wrong token", 401, func(r *http.Request) { r.Header.Set("Authorization", "Bearer secre") }},
		{"wrong scheme", 401, func(r *http.Request) { r.Header.Set("Authorization", "Basic secret") }},
		{"rebound name", 403, func(r *http.Request) { r.Host = "evil.example" }},
		{"rebound name with port", 403, func(r *http.Request) { r.Host = "evil.example:5101" }},
		{"look-alike name", 403, func(r *http.Request) { r.Host = "127.0.0.1.evil.example" }},
		{"no name", 403, func(r *http.Request) { r.Host = "" }},
		{"foreign page", 403, func(r *http.Request) { r.Header.Set("Origin", "http://evil.example") }},
		{"page on another port", 403, func(r *http.Request) { r.Header.Set("Origin", "http://localhost:8080") }},
		{"sandboxed page", 403, func(r *http.Request) { r.Header.Set("Origin", "null") }},
		{"cross-site image", 403, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }},
		{"same-site page", 403, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-site") }},
		{"change by GET", 405, func(r *http.Request) { r.URL.Path = "/api/v1/gc" }},
		{"no route", 404, func(r *http.Request) { r.URL.Path = "/api/v1/nothing" }},
	} {
		resp := request(t, h, func(r *http.Request) { allow(r); test.change(r) })
		if resp.StatusCode != test.status {
			t.Errorf("%s: %s, want %d", test.what, resp.Status, test.status)
		}
		if resp.Header.Get("Access-Control-Allow-Origin") != "" || resp.Header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: headers %v", test.what, resp.Header)
		}
	}
}

// A body where none belongs is not read without bound.
func TestBodyIsCapped(t *testing.T) {
	h := control.New(newNode(t), control.Options{})
	body := &counting{}
	request(t, h, func(r *http.Request) {
		r.Method, r.URL.Path, r.Body = http.MethodPost, "/api/v1/gc", io.NopCloser(body)
	})
	if body.n > 64<<10 {
		t.Errorf("read %d bytes", body.n)
	}
}

type counting struct{ n int }

func (c *counting) Read(p []byte) (int, error) {
	c.n += len(p)
	return len(p), nil
}

func TestSocketIsPrivate(t *testing.T) {
	repo := t.TempDir()
	l, err := control.Listen(repo)
	if err != nil {
		t.Fatal(err)
	}
	srv := control.Server(control.New(newNode(t), control.Options{}))
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	defer func() { srv.Close(); <-done }()
	info, err := os.Stat(filepath.Join(repo, "api.sock"))
	if err != nil || outfile.IsExposed(filepath.Join(repo, info.Name())) {
		t.Errorf("socket: %v, %v", info.Mode(), err)
	}
	c, err := control.Dial(t.Context(), repo)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if id, err := c.ID(t.Context()); err != nil || id.ID == "" {
		t.Errorf("id: %v, %v", id, err)
	}
	if _, err := control.Dial(t.Context(), t.TempDir()); !errors.Is(err, control.ErrNoDaemon) {
		t.Errorf("dial nothing: %v", err)
	}
}

// A folder in the socket's place stands for a disk that holds no sockets.
func TestSocketGoesElsewhere(t *testing.T) {
	repo := t.TempDir()
	obstacle, pointer := filepath.Join(repo, "api.sock"), filepath.Join(repo, "api.path")
	if err := os.MkdirAll(filepath.Join(obstacle, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := control.Listen(repo)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(pointer); string(text) != l.Addr().String()+"\n" || outfile.IsExposed(l.Addr().String()) {
		t.Errorf("the repo points to %q, %v; want a private %s", text, err, l.Addr())
	}
	if err := errors.Join(l.Close(), os.RemoveAll(obstacle)); err != nil {
		t.Fatal(err)
	}
	if l, err = control.Listen(repo); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := os.Stat(pointer); err == nil {
		t.Error("the pointer outlives its use")
	}
}

func TestTokenIsPrivate(t *testing.T) {
	repo := t.TempDir()
	token, err := control.Token(repo)
	if err != nil || len(token) != 64 {
		t.Fatalf("token %q, %v", token, err)
	}
	again, err := control.Token(repo)
	if err != nil || again != token {
		t.Errorf("second time %q, %v", again, err)
	}
	info, err := os.Stat(filepath.Join(repo, "api.token"))
	if err != nil || outfile.IsExposed(filepath.Join(repo, info.Name())) {
		t.Errorf("token file: %v, %v", info.Mode(), err)
	}
	if _, err := control.ListenTCP("0.0.0.0:0"); err == nil {
		t.Error("listens for everybody")
	}
}
