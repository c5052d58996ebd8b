package daemon

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func TestGatewayShowsAnOwnPublicationAtOnce(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	f, err := OpenGateway(n, "127.0.0.1:0", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Listener.Close()
	for _, text := range []string{"first", "second"} {
		added, err := n.Add(t.Context(), strings.NewReader(text), node.AddOptions{})
		if err != nil {
			t.Fatal(err)
		}
		r, err := n.PublishName(t.Context(), added.Cid.String(), node.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		w, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ipns/"+r.Name, nil)
		request.Host = "127.0.0.1"
		if f.Server.Handler.ServeHTTP(w, request); w.Body.String() != text {
			t.Errorf("got status %d and %q, want %q", w.Code, w.Body, text)
		}
	}
}
