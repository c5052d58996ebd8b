package daemon

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// The gateway answers for a private block as it does for one that is not there, whoever asks.
func TestGatewayHidesShares(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	private, err := n.Add(t.Context(), strings.NewReader("private"), node.AddOptions{Share: &node.ShareOptions{}})
	if err != nil {
		t.Fatal(err)
	}
	absent, err := n.Add(t.Context(), strings.NewReader("absent"), node.AddOptions{OnlyHash: true})
	if err != nil {
		t.Fatal(err)
	}
	f, err := OpenGateway(n, "127.0.0.1:0", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	go f.Server.Serve(f.Listener)
	defer f.Server.Close()
	get := func(c string, header http.Header) string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+f.Listener.Addr().String()+"/ipfs/"+c, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header = header
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return resp.Status + " " + strings.ReplaceAll(string(body), c, "CID")
	}
	for _, header := range []http.Header{
		{},
		{"Origin": {"https://stranger.example"}},
		{"X-Forwarded-For": {"198.51.100.7"}},
		{"Cache-Control": {"only-if-cached"}},
	} {
		if got, want := get(private.Cid.String(), header), get(absent.Cid.String(), header); got != want {
			t.Errorf("a request with %v gets %q, and for an absent block %q", header, got, want)
		}
	}
}
