package gateway_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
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

	for _, path := range []string{small.Cid().String(), wrapped.Cid().String(), large.Cid().String(), folder.Cid().String() + "/a.pdf"} {
		const want = "Content-Type: application/pdf"
		s.get("/ipfs/"+path, "Range: bytes=1000-").want(t, 206, want).wantBody(t, []byte(page))
		s.get("/ipfs/"+path, "Range: bytes=-28").want(t, 206, want).wantBody(t, []byte(page))
		s.get("/ipfs/"+path, "Range: bytes=-9999").want(t, 206, want).wantBody(t, pdf)
		s.get("/ipfs/"+path, "Range: bytes=0-9").want(t, 206, want)
	}
}

func TestRangeOfAFileWithoutItsStart(t *testing.T) {
	d, data := newDAG(t), noise(15_000)
	n := d.file(data, 5000, true)
	local := d.memory()
	local.delete(n.Links()[0].Cid)
	for _, source := range []block.Getter{missing("no peers"), silent{}} {
		synctest.Test(t, func(t *testing.T) {
			h := must.Get(gateway.New(always(source), local, gateway.Options{}))
			w := respond(h, loopbackRequest("/ipfs/"+n.Cid().String(), "127.0.0.1", "Range: bytes=6000-"))
			if !bytes.Equal(w.Body.Bytes(), data[6000:]) || w.Header().Get("Cache-Control") != "no-store" {
				t.Errorf("status %d, %d bytes, %v; want the range, and no cache to keep its type", w.Code, w.Body.Len(), w.Header())
			}
		})
	}
}
