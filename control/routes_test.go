package control

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"
)

// The handler has no node, so a request that passed the guard would panic or succeed.
func TestEveryRouteNeedsTheToken(t *testing.T) {
	h := New(nil, Options{Token: "secret"})
	for _, r := range new(server).routes() {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(r.method, "http://localhost"+pathPrefix+r.path, nil))
		if w.Code != http.StatusUnauthorized {
			t.Errorf("%s %s: status %d", r.method, r.path, w.Code)
		}
	}
}

func TestNamedRoutesExist(t *testing.T) {
	served := make(map[string]bool)
	for _, r := range new(server).routes() {
		served[r.method+" "+r.path] = true
	}
	manual, err := os.ReadFile("../docs/reference/control-api.md")
	rows := regexp.MustCompile("`((?:GET|POST) [a-z][a-z/-]*)`").FindAllStringSubmatch(string(manual), -1)
	if len(rows) == 0 {
		t.Fatalf("the manual lists no route: %v", err)
	}
	for _, row := range rows {
		if !served[row[1]] {
			t.Errorf("the manual has the unknown route %s", row[1])
		}
	}
}
