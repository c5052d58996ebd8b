package ui_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// TestHandler: the page and its files are served with a policy that loads nothing from elsewhere, and all
// below /api/ is the API's.
func TestHandler(t *testing.T) {
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "api "+r.URL.Path) })
	h, err := ui.New(newNode(t), api, ui.Options{Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/": "<title>p2pnode", "/page.js": `from "./api.js"`, "/api.js": "Authorization", "/style.css": "color-scheme", "/api/v1/status": "api /api/v1/status",
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d, no %q", path, w.Code, want)
		}
		policy := w.Header().Get("Content-Security-Policy")
		if isPage := !strings.HasPrefix(path, "/api/"); isPage != strings.Contains(policy, "default-src 'none'") {
			t.Errorf("%s: policy %q", path, policy)
		}
		if strings.Contains(w.Body.String(), "//cdn") || strings.Contains(w.Body.String(), "https://") {
			t.Errorf("%s names another server", path)
		}
	}
}

func TestRoutesNeedTokenOrKey(t *testing.T) {
	page, err := ui.New(newNode(t), http.NotFoundHandler(), ui.Options{Token: "token"})
	must.Succeed(t, err)
	for _, route := range []string{"POST /ui/save", "POST /ui/describe", "POST /ui/qr", "POST /ui/secrets", "POST /ui/downloads/add", "POST /ui/downloads/ls",
		"POST /ui/downloads/rm", "POST /ui/downloads/retry", "POST /ui/doc/outline", "GET http://localhost/p2pnode/socket", "GET /save/KEY",
		"POST /ui/inbox/start", "POST /ui/inbox/state", "POST /ui/inbox/end", "POST /ui/folders", "POST /ui/free", "POST /ui/ticket", "POST /ui/inbox/clear"} {
		method, path, _ := strings.Cut(route, " ")
		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader("{}")))
		if w.Code != http.StatusUnauthorized && w.Code != http.StatusForbidden {
			t.Errorf("%s: status %d", route, w.Code)
		}
	}
}

func TestKeyWorksOnce(t *testing.T) {
	page, err := ui.New(newNode(t), http.NotFoundHandler(), ui.Options{Token: "secret"})
	must.Succeed(t, err)
	opens := func(link string) bool {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/token", nil)
		r.Header.Set("Authorization", "bearer "+strings.TrimPrefix(link, "/#"))
		page.ServeHTTP(w, r)
		return strings.Contains(w.Body.String(), "secret")
	}
	stale := page.Link()
	for range 100 {
		page.Link()
	}
	a, b := page.Link(), page.Link()
	got := []bool{opens(""), opens(stale), opens(a), opens(a), opens(b)}
	if want := []bool{false, false, true, false, true}; !slices.Equal(got, want) {
		t.Errorf("no key, stale, first, first again, second: %v, want %v", got, want)
	}
}
