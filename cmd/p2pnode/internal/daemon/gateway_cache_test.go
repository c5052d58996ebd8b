package daemon

import (
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

func TestOnlyPrivateAnswersAreKeptFromCaches(t *testing.T) {
	ctx := t.Context()
	n := must.Get(node.Open(ctx, node.Options{Offline: true}))
	defer n.Close()
	f := must.Get(OpenGateway(n, "127.0.0.1:0", nil))
	go f.Server.Serve(f.Listener)
	defer f.Server.Close()

	random := rand.NewChaCha8([32]byte{})
	add := func(size int64, o node.AddOptions) cid.Cid {
		return must.Get(n.Add(ctx, io.LimitReader(random, size), o)).Cid
	}
	put := func(inner codec.Node) cid.Cid {
		b := must.Get(block.New(inner.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
		w := n.NewBlockWriter()
		defer w.Close()
		must.Do(w.Put(ctx, b))
		must.Do(w.Flush(ctx))
		return b.Cid()
	}
	folder := func(entry cid.Cid) cid.Cid {
		return put(codec.Node{Type: codec.TypeDir, Links: []codec.Link{{Name: "f", Cid: entry}}})
	}

	shared := node.AddOptions{Share: &node.ShareOptions{}}
	private, public := add(5000, shared), add(5000, node.AddOptions{})
	mixed := put(codec.Node{Type: codec.TypeFile, HasSize: true, Size: 10_000, BlockSizes: []uint64{5000, 5000},
		Links: []codec.Link{{Cid: public}, {Cid: private}}})
	must.Do(n.PinDirect(ctx, mixed, ""))

	// A private folder around a public file: only the link on the path is private.
	around := codec.Node{Type: codec.TypeDir, Links: []codec.Link{{Name: "g", Cid: public}}}
	hidden := cid.NewCidV1(cid.DagProtobuf, must.Get(n.Add(ctx, strings.NewReader(string(around.Encode())), shared)).Cid.Hash())

	archives := []string{"?format=car", "?format=tar"}
	bodies := append([]string{""}, archives...)
	for name, c := range map[string]struct {
		root    cid.Cid
		rests   []string
		private bool
	}{
		"a small share":    {private, append(bodies, "?format=raw"), true},
		"a large share":    {add(1<<20+1, shared), bodies, true},
		"a later leaf":     {mixed, bodies, true},
		"deep in a folder": {folder(folder(private)), append(archives, "/f/f"), true},
		"a private folder": {hidden, append(bodies, "/", "/g", "/none"), true},
		"on the path":      {folder(hidden), []string{"/f", "/f/g", "/f/g?format=raw", "/f/g?format=car", "/f/none"}, true},
		"pinned":           {public, bodies, false},
		"cached":           {folder(add(1<<20+1, node.AddOptions{NoPin: true})), append(bodies, "/", "/f", "/none"), false},
	} {
		for _, rest := range c.rests {
			for _, method := range []string{http.MethodGet, http.MethodHead} {
				for _, header := range []http.Header{{}, {"Range": {"bytes=1-"}}, {"If-None-Match": {"*"}}} {
					r := must.Get(http.NewRequest(method, "http://"+f.Listener.Addr().String()+"/ipfs/"+c.root.String()+rest, nil))
					r.Header = header
					answer := must.Get(http.DefaultTransport.RoundTrip(r))
					_, err := io.Copy(io.Discard, answer.Body)
					answer.Body.Close()

					control := answer.Header.Get("Cache-Control")
					if err != nil || answer.StatusCode >= 500 || (control == "no-store") != c.private {
						t.Errorf("%s: %s %q with %v: %s, %q, %v", name, method, rest, header, answer.Status, control, err)
					}
				}
			}
		}
	}
}
