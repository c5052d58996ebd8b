package gateway_test

import (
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
