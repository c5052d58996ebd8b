package gateway_test

import (
	"strings"
	"testing"

	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/rangetest"
)

func TestRanges(t *testing.T) {
	d := newDAG(t)
	data := noise(10_000)
	for _, n := range []ipld.Node{d.file(data, 1000, true), d.file(data, 20_000, true), d.file(data, 3000, false)} {
		s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
		rangetest.Run(t, s.client.Do, s.server.URL+"/ipfs/"+n.Cid().String(), data)
		s.get("/ipfs/"+n.Cid().String()).want(t, 200, `Etag: "`+n.Cid().String()+`"`)
	}
}

func TestTypeIsNotGuessedFromTheMiddleOfAFile(t *testing.T) {
	d := newDAG(t)
	const page = "<html><body>hi</body></html>"
	pdf := []byte("%PDF-1.4\n" + strings.Repeat("x", 991) + page)
	small, large := d.file(pdf, 2000, true), d.file(pdf, 500, true)
	wrapped := d.file(pdf, 2000, false)
	folder := d.directory(map[string]ipld.Node{"a.pdf": large})
	s := newSite(t, nil, d.memory(), gateway.Options{})

	for path, want := range map[string]string{
		small.Cid().String():             "application/pdf",
		wrapped.Cid().String():           "application/pdf",
		large.Cid().String():             "application/octet-stream",
		folder.Cid().String() + "/a.pdf": "application/pdf",
	} {
		s.get("/ipfs/"+path, "Range: bytes=0-9").want(t, 206, "Content-Type: application/pdf")
		s.get("/ipfs/"+path, "Range: bytes=1000-").want(t, 206, "Content-Type: "+want).wantBody(t, []byte(page))
		s.get("/ipfs/"+path, "Range: bytes=-28").want(t, 206, "Content-Type: "+want).wantBody(t, []byte(page))
	}
}
