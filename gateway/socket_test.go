package gateway_test

import (
	"net/http"
	"testing"

	"github.com/p2pnode/p2pnode/gateway"
)

// The header and the body leave in one write, whose parts net/http cuts at multiples of 4 KiB. No size may leave a part
// behind, which would delay it or spoil the connection's next response.
func TestEverySizeArrivesWhole(t *testing.T) {
	d := newDAG(t)
	content := noise(13_000)
	paths := map[int]string{}
	for size := 3000; size <= len(content); size += 97 {
		paths[size] = "/ipfs/" + d.file(content[:size], 1<<20, true).Cid().String()
	}

	s := newSite(t, nil, d.memory(), gateway.Options{})
	for size, path := range paths {
		s.get(path).want(t, 200).wantBody(t, content[:size])
		s.do(http.MethodHead, path).want(t, 200).wantBody(t, nil)
		s.get(path, "Range: bytes=1-").want(t, 206).wantBody(t, content[1:size])
		s.get(path+"?format=raw").want(t, 200).wantBody(t, content[:size])
	}
}

// The headers of a small file are remembered, but they do not answer for a block that has gone.
func TestRememberedHeadersServeNoMissingFile(t *testing.T) {
	d := newDAG(t)
	file := d.file(noise(100), 1000, true).Cid()
	local := d.memory()
	s := newSite(t, nil, local, gateway.Options{NoFetch: true})
	s.do(http.MethodHead, "/ipfs/"+file.String()).want(t, 200)

	local.delete(file)
	s.do(http.MethodHead, "/ipfs/"+file.String()).want(t, 404)
}
